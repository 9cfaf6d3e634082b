//go:build !broken

package disabledrules

// The switches. If one is set, brokers violate a rule as described.
const (
	// UploadUnstable uploads records of transactions that are still open.
	UploadUnstable = false
	// NoReadBack commits an object without reading its manifest back.
	NoReadBack = false
	// LogWins lets a new leader go on with a log that disagrees with the store.
	LogWins = false
	// SweepAboveEnd deletes unlisted objects even if they can still be committed.
	SweepAboveEnd = false
	// IgnoreMarks uses a store that has marks of another cluster.
	IgnoreMarks = false
	// IgnoreStop goes on although the metadata may be behind the store.
	IgnoreStop = false
	// LeadAfterRecovery lets a log lead after a recovery before it has looked for newer objects.
	LeadAfterRecovery = false
)
