package engine

import (
	"errors"
	"io/fs"
	"slices"

	"millrace/engine/internal/segments"
)

// The calls here find damage in a log's segments, and read around it. They block on files, and work on quarantined logs too.

type (
	// Damage is a run of offsets within one segment that cannot be read as they were written.
	Damage = segments.Damage
	// Verified is the result of Log.Verify.
	Verified = segments.Verified
)

// DamageAtOpening returns the segments that lacked a file, or the end of one, when the directory was opened, and that are not healed yet.
// Some of their batches may be intact. A batch that was damaged in the WAL is such a segment.
func (l *Log) DamageAtOpening() []Damage { return l.stable.Incomplete() }

// LeaveWAL asks for a checkpoint of the log, because Verify reads only segments. The function that it returns reports whether that
// has happened for all records that the log has now, and asks again otherwise. Neither blocks.
func (l *Log) LeaveWAL() (done func() bool) {
	l.mu.Lock()
	newest := uint64(0)
	if live := l.tail.Live(); len(live) > 0 {
		newest = live[len(live)-1].LSN
	}
	newest = max(newest, l.s.durableLSN.Load()) // batches that have left the ring were durable
	l.mu.Unlock()
	done = func() bool {
		l.mu.Lock()
		covered := l.dirtyLSN == 0 || l.dirtyLSN > newest || l.dropped
		l.mu.Unlock()
		if covered {
			return true
		}
		l.askForCheckpoint()
		return false
	}
	done()
	return done
}

// CompactedBelow returns the end of the newest segment that compaction has written here, or 0. The log may lack records below that
// offset, whatever its settings are now. It reads the index files from the newest on.
func (l *Log) CompactedBelow() int64 {
	for _, g := range slices.Backward(l.stable.View().Segments) {
		if g.Cleaned() != 0 {
			return g.Next
		}
	}
	return 0
}

// Verify reads about maxBytes of the batches in [from, to) from the device, and goes on behind damage. Next is to when no segment has more
// of them. Damage may reach beyond both offsets, but not below the local start.
func (l *Log) Verify(from, to int64, maxBytes int) (Verified, error) {
	for {
		l.mu.Lock()
		start, end := l.LocalStart(), min(to, l.segmentLimit(), l.stable.LastNext())
		l.mu.Unlock()
		from = max(from, start)
		g := l.stable.Locate(from)
		if g.Segment == nil || max(from, g.Base) >= end {
			return Verified{Next: to}, nil
		}
		v, err := g.Verify(from, end, maxBytes)
		if errors.Is(err, fs.ErrNotExist) && g.Info().Gone {
			continue
		}
		if err != nil {
			return Verified{Next: from}, err
		}
		if len(v.Damage) > 0 {
			v.Damage[0].From = max(v.Damage[0].From, start)
		}
		if v.Next >= end {
			v.Next = to
		}
		return v, nil
	}
}

// ReadIntact appends about maxBytes of verified batches to dst, from the one at an offset on and below to. It ends before damage, and fails if
// the first batch is damaged or the log does not have the offset. No bytes mean that the log has no batch in the range.
func (l *Log) ReadIntact(dst []byte, from, to int64, maxBytes int) ([]byte, error) {
	if from >= l.AppendedEnd() {
		return dst, ErrOffsetOutOfRange
	}
	b, err := l.ReadCopy(from, to, maxBytes)
	if errors.As(err, new(*CorruptionError)) { // the bad batch may not be the first, or only the page cache may have it
		b, _, err = l.stable.ReadIntact(&ReadRequest{Offset: from, UpTo: to, MaxBytes: maxBytes, MinOne: true}, nil)
	}
	if err != nil {
		return dst, err
	}
	return append(dst, b...), nil
}
