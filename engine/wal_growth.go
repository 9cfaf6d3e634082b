package engine

import (
	"time"

	"millrace/engine/internal/wal"
)

// All blocks of a new WAL file must be written first, and commits wait behind those writes. So the WAL grows only while a round that
// frees its oldest file would cost more, or come too late.
const (
	// A WAL of walBytesFew or more grows only while its oldest file holds records of more than roundLogsFew logs.
	walBytesFew  = 256 << 20
	roundLogsFew = 64
	// A smaller one does not grow either for up to roundLogsVeryFew logs that take leisurelyFill for a file.
	roundLogsVeryFew = 8
	leisurelyFill    = 500 * time.Millisecond
)

// walGrowth has walBytesFew and leisurelyFill, which tests replace.
type walGrowth struct {
	bytesFew      int64
	leisurelyFill time.Duration
}

// logsCheaperThanAFile returns the most logs over which a round is better than a new WAL file, or 0 if the WAL should grow in any case.
// files and total describe the recycled files. Shard.mu must be held.
func logsCheaperThanAFile(s *Shard, files int, total int64) int {
	full, cur := s.wal.Full(), s.wal.Current()
	switch {
	case total >= s.e.o.growth.bytesFew:
		return roundLogsFew
	case files <= wal.FilesReady || len(full) == 0 || cur == nil:
		return 0
	case s.kept.busy && s.kept.permitted:
		return roundLogsFew // the next commits go to kept files
	case len(full) == 1 && full[0].Begun() != 0 && time.Duration(cur.Begun()-full[0].Begun()) >= s.e.o.growth.leisurelyFill:
		return roundLogsVeryFew
	}
	return 0
}
