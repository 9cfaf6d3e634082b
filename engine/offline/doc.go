// Package offline examines and repairs a data directory that no process has open: Check, Dump and Repair are the commands
// "millrace log check", "dump" and "repair". Hold locks such a directory for other work.
//
// The package shares package format with the engine and nothing else, so that the check does not repeat a defect of the
// recovery. It reads on where recovery stops. Check and Dump write nothing.
//
// # Repair
//
// Repair brings a damaged directory back to service. What cannot be proved is lost:
//
//  1. Check. Without accept Repair ends here, and the report says what it would do.
//  2. Set aside the files that keep the directory from opening, and replace a damaged or missing meta file
//     (identity.go). Copy the intact parts of damaged segments to new files (repair_segments.go), with the copies of
//     damaged batches that the WAL still has (repair_salvage.go). Write a new checkpoint that names these; it also replaces one that cannot be read to its end, with rebuilt entries (rebuild.go).
//  3. Recovery by the engine (RepairOptions.Recover). The checkpoint then has everything that can be proved, and the WAL
//     is not needed.
//  4. Append the intact batches behind damage in the WAL to their logs (repair_rescue.go).
//     Write a new checkpoint in which no log is quarantined. The note of the repair names the logs that come back to
//     service before that, so that the cluster is informed (format.RepairedName).
//  5. Set aside damaged WAL files, bad indexes and files that no checkpoint names. Check.
//
// Each step can be interrupted and the whole run repeated. The last run reports the losses of all (repair_losses.go).
// Repair deletes no damaged file: it moves them to set-aside/.
//
// Every type of this package belongs to one goroutine.
package offline
