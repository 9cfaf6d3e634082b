package format

import "fmt"

// CorruptionError means that bytes on disk are not what was written. A caller must not pass over the damage in silence.
type CorruptionError struct {
	File   string
	Pos    int64 // -1: the file as a whole
	Reason string
}

func (e *CorruptionError) Error() string {
	if e.Pos < 0 {
		return fmt.Sprintf("engine: corrupt: %s: %s", e.File, e.Reason)
	}
	return fmt.Sprintf("engine: corrupt: %s at byte %d: %s", e.File, e.Pos, e.Reason)
}
