// Package mend keeps the local copies of records whose object in the store is damaged or missing, and uploads the object again.
//
// A broker that finds such an object tells all replicas of the partition. Each replica that has some of the unreadable records
// holds its local start, notes the object in a file, and tries to write it anew under the same key (repair.go). So neither the
// pointer nor a manifest changes. One replica of each partition also reads the objects before local retention drops their records
// (expired.go).
//
// # Invariants
//
//   - A hold begins before the object is looked at. It ends only when the object is intact, is no longer needed, or has no
//     unreadable record that this replica has.
//   - An object is replaced only by one with the same batches. Its own checksums prove that, or else its size and greatest
//     timestamp in the manifest, and a log that no unclean election has overtaken.
//   - A broker writes only while the store belongs to its cluster.
//
// # Threads
//
// A Mender is safe for concurrent use. The methods of replica.CopyGuard do not block. Mender.mu is a leaf lock.
package mend
