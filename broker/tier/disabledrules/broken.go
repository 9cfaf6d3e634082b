//go:build broken

package disabledrules

// The rules. A test may switch one off before it starts.
var (
	UploadUnstable    bool
	NoReadBack        bool
	LogWins           bool
	SweepAboveEnd     bool
	IgnoreMarks       bool
	IgnoreStop        bool
	LeadAfterRecovery bool
)
