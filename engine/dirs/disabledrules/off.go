//go:build !broken

package disabledrules

// The rules. All are in force.
const (
	// ServeBeforeEntry: a new log is served although the table does not durably name its directory.
	ServeBeforeEntry = false
	// MissingBeginsEmpty: a replica whose directory is missing is created again in another one.
	MissingBeginsEmpty = false
	// AbsenceForgiven: a directory that missed the start after a power cut is trusted when it returns.
	AbsenceForgiven = false
	// RemovedStaysInSync: the replicas of a directory that was given up begin anew without leaving ISR and ELR.
	RemovedStaysInSync = false
	// CopyIgnoresTruncation: a future log keeps records that its source has lost by a truncation.
	CopyIgnoresTruncation = false
	// SwitchWithoutRest: a future log replaces its source without the newest records.
	SwitchWithoutRest = false
	// SwitchBeforeFlush: the table names a future log before its records are flushed.
	SwitchBeforeFlush = false
)
