package engine

import (
	"time"

	"millrace/engine/disk"
)

// A WAL grows while its first producers write, and each new file is filled with zeros. Written at once, they would delay every commit for
// a large part of a second. So the checkpointer writes them in small pieces, in step with the commits, and completes the file well
// before appends need it. Only the timing of the writes depends on this: the file gets its name when all of them are flushed.

const (
	// zeroPiece is the size of a write of zeros that is on schedule.
	zeroPiece = 128 << 10
	// zeroLagMax is how many zeros may be overdue before they are written in large pieces.
	zeroLagMax = 8 << 20
	// A write that is ahead of its schedule waits in steps of zeroStep, for zeroWaitMax at most.
	zeroStep, zeroWaitMax = time.Millisecond, 20 * time.Millisecond
)

// zeroChunk is what new WAL files are filled with. Read only.
var zeroChunk = disk.AlignedAlloc(writeBytesMax)

func (s *Shard) fillZeros(f disk.File, size int64, p *pace) error {
	// The reservation keeps the extents together; the zeros turn them into written ones.
	if err := f.Fallocate(0, size, false); err != nil && !unsupported(err) {
		return err
	}
	return s.writeZeros(f, 0, size, p.scheduleZeros(size))
}

// writeZeros durably overwrites a range of whole blocks.
func (s *Shard) writeZeros(f disk.File, from, to int64, schedule zeroSchedule) error {
	for off := from; off < to; {
		n := min(schedule.next(off-from), to-off)
		began := s.e.now()
		if _, err := f.WriteAt(zeroChunk[:n], off); err != nil {
			return err
		}
		if n > zeroPiece {
			s.stats.zeroWrites.Record(n, began, s.e.now())
		} else {
			s.stats.zeroWrites.Add(n, s.e.now().Sub(began)) // a small piece would overstate the device's cost for a byte
		}
		off += n
	}
	return f.Fdatasync()
}

// zeroSchedule spreads the zeros of one file over the next commits. Only the checkpointer uses it.
type zeroSchedule struct {
	*pace
	from    uint64  // the shard's WAL bytes when the file was begun
	perByte float64 // zeros that are due for each further one; 0 means that all are due now
	idleAt  uint64  // the WAL bytes before the last full wait; while they stay the same, the shard is idle and no write waits
}

func (p *pace) scheduleZeros(size int64) zeroSchedule {
	z, s := zeroSchedule{pace: p}, p.s
	if s == nil {
		return z
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	var within int64
	switch cur := s.wal.cur; {
	case s.walHasRoom():
		within = size / 3 // the last files of a WAL must gain on the appends
	case cur != nil && len(s.wal.free) > 0:
		within = s.usable(cur.pos, cur.end()) * 5 / 8 // the rest is for the flush, and for commits that are admitted
	}
	if within > 0 {
		z.from, z.perByte = s.stats.walBytes.Load(), float64(size)/float64(within)
	}
	return z
}

// next waits until the write behind so many written bytes is due, and returns its size.
func (z *zeroSchedule) next(written int64) int64 {
	var before uint64
	for waited := time.Duration(0); z.perByte > 0 && !z.s.awaitsCheckpointer(); waited += zeroStep {
		accepted := z.s.stats.walBytes.Load()
		if waited == 0 {
			before = accepted
		}
		behind := int64(float64(accepted-z.from)*z.perByte) - written
		if behind > zeroLagMax {
			break
		}
		if waited >= zeroWaitMax {
			z.idleAt = before
		}
		if behind >= 0 || waited >= zeroWaitMax || accepted == z.idleAt {
			return zeroPiece
		}
		z.sleep(zeroStep)
	}
	z.rest()
	return writeBytesMax
}

// awaitsCheckpointer reports whether an append, a round or Close waits for the checkpointer's thread.
func (s *Shard) awaitsCheckpointer() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, retire := s.kept.retireUpTo()
	return retire || s.commits.wantRoom || s.large.needs > 0 || s.writer.urgent.Load() || s.e.closing.Load()
}
