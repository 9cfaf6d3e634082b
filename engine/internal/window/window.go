package window

// ID is a crash window.
type ID uint8

// The crash windows. Count is their number.
const (
	Idle ID = iota
	WALWrite
	WALFlush
	SegmentWrite
	SegmentSync
	DirSync
	Checkpoint
	Recycle
	Truncate
	Drop
	Seal
	Unlink
	Recovery
	WALCreate
	Overlap
	Part
	KeptCreate
	Retire
	KeptUnlink
	Punch
	MoveOut
	Compaction
	Count
)

var names = [Count]string{
	"idle", "wal-write", "wal-flush", "segment-write", "segment-sync", "dir-sync", "checkpoint", "recycle",
	"truncate", "drop", "seal", "unlink", "recovery", "wal-create", "overlap", "part",
	"kept-create", "retire", "kept-unlink", "punch", "move-out", "compaction",
}

// String returns the window's name in the documentation.
func (w ID) String() string { return names[w] }
