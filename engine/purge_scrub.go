package engine

import (
	"bytes"
	"cmp"
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/internal/gate"
	"millrace/engine/internal/segments"
	"millrace/engine/internal/window"
)

// The scrubber ends a purge (purge.go). It replaces the segment in which a log starts by a copy without the deleted batches. Then it
// wipes the kept files, newest first: every byte that no stub points to becomes zero. Holes are not enough, because a deleted batch
// shares blocks with its neighbours. Nor are the files of the deleted stubs, because a kept file has the small batches of all logs too.
//
// Invariants:
//   - Those of the puncher hold (kept_punch.go).
//   - A block with live bytes is written only as part of a rewrite (kept_rewrite.go), so a power cut harms no batch.

const (
	// While the WALs take busyRate bytes a second, the scrubber works for 1/scrubShare of the time. Without a deletion on request it
	// works for 1/removalShare.
	scrubShare = 10
	// scrubRestMax bounds one rest.
	scrubRestMax = 5 * time.Minute
	// wipeStride is the unit of the holes that a wipe punches, and the longest stretch of live bytes that one of its reads spans.
	wipeStride = 64 << 10
)

// scrubber is used by the reclaimer's thread only.
type scrubber struct {
	e      *Engine
	restTo time.Time
	copyAt time.Time // no segment is copied before: the last one has failed
	buf    []byte

	// The era that is being wiped.
	k       *keptLog
	version int64 // see keptFile.wipedAt
	needed  *segments.Needed
	left    []*keptFile
}

// waits reports whether a pause that ends at some time still lasts. A longer one than most means that the clock was set back.
func waits(now, end time.Time, most time.Duration) bool {
	return now.Before(end) && end.Sub(now) <= most
}

// step copies one segment or wipes one file. It reports whether there may be more to do.
func (x *scrubber) step() bool {
	e := x.e
	began, written := e.now(), e.written()
	if e.refusal() != nil || waits(began, x.restTo, scrubRestMax) {
		return false
	}
	if !slices.ContainsFunc(e.shards, x.copyHead) && !x.wipeNext(began) {
		x.buf = nil
		return false
	}
	if took := e.now().Sub(began); took > 0 && float64(e.written()-written) >= busyRate*took.Seconds() {
		if !waits(began.Add(-reclaimTick), x.restTo, reclaimTick) {
			x.restTo = began.Add(-reclaimTick) // the thread has slept that long, which counts as rest
		}
		x.restTo = x.restTo.Add(min(x.share()*took, scrubRestMax))
	}
	return true
}

// share returns how many times as long as it has worked the scrubber rests beside a load.
func (x *scrubber) share() time.Duration {
	for _, s := range x.e.shards {
		p := &s.eraser.purge
		p.mu.Lock()
		requested := p.requested
		p.mu.Unlock()
		if requested {
			return scrubShare
		}
	}
	return removalShare
}

// copyHead copies the first segment of one log of a shard. It reports whether the shard had such a log.
func (x *scrubber) copyHead(s *Shard) bool {
	e, p := x.e, &s.eraser.purge
	p.mu.Lock()
	if len(p.heads) == 0 || waits(e.now(), x.copyAt, moveOutRetry) {
		p.mu.Unlock()
		return false
	}
	h := p.heads[0]
	p.mu.Unlock()
	var err error
	g := h.l.stable.Locate(h.start)
	copies := g.Segment != nil && g.Base < h.start
	if copies {
		m := moveOut{e: e, born: e.now().UnixMilli(), buf: x.buffer()}
		err = m.move(h.l, g.Segment, h.l.stableStart())
	}
	var damage *CorruptionError
	var reading segments.ReadError
	again := false
	switch {
	case err == nil:
	case e.refusal() != nil:
		return false
	case errors.Is(err, fs.ErrNotExist):
		now := g.Info()
		again = now.Gone || now.Next != g.Next
	case errors.As(err, &damage), errors.As(err, &reading) && format.Unreadable(err):
		e.o.Warn("deleted records of %s stay in %s, because it is damaged; see: millrace log check: %v", h.l, g.Name(), h.l.stable.Report(g.Base, g.Next, err))
	case disk.NoSpace(err), errors.Is(err, errMoveOutRoom), errors.As(err, &reading):
		if again, x.copyAt = true, e.now().Add(moveOutRetry); !h.warned {
			e.o.Warn("deleted records of %s stay in %s until the rest of it can be copied: %v", h.l, g.Name(), err)
		}
	default:
		e.fail(err) // a failed write or flush of this directory
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	next := p.heads[0] // a later purge may have moved its start
	if p.heads = p.heads[1:]; again || next != h {
		next.warned = !errors.Is(err, fs.ErrNotExist)
		p.heads = append(p.heads, next)
	}
	if copies && err == nil {
		p.swaps++
		p.keptUpTo = max(p.keptUpTo, g.Kept.Last)
	}
	return true
}

func (x *scrubber) buffer() []byte {
	if x.buf == nil {
		x.buf = disk.AlignedAlloc(x.e.o.chunkBytes)
	}
	return x.buf
}

// wipeNext wipes one kept file. It reports whether there was one.
func (x *scrubber) wipeNext(now time.Time) bool {
	if len(x.left) == 0 {
		x.needed = nil
		return slices.ContainsFunc(x.e.shards, func(s *Shard) bool { return x.choose(s, now) })
	}
	f := x.left[len(x.left)-1]
	x.left = x.left[:len(x.left)-1]
	if live := x.needed.Bytes(f.number); x.needed.Waits(f.number) {
		return true
	} else if f.wipedAt == 0 || f.wipedLive != live {
		if !x.wipe(x.k, f.number) {
			return true
		}
		f.wipedLive = live
	}
	f.wipedAt = x.version
	return true
}

// choose begins with the newest era of a shard that has files to wipe, and reports whether it has. Files that must wait keep the purge pending.
func (x *scrubber) choose(s *Shard, now time.Time) bool {
	p := &s.eraser.purge
	p.mu.Lock()
	upTo, runs, settled := p.keptUpTo, p.runs, p.swaps == p.covered
	p.requested = p.requested && (upTo != 0 || len(p.heads) > 0)
	p.mu.Unlock()
	if upTo == 0 || !settled {
		return false
	}
	done := true
	for _, r := range slices.Backward(s.kept.listEras()) {
		version := r.Deleted.Load() + 1
		s.mu.Lock()
		files := slices.DeleteFunc(slices.Clone(r.files), func(f *keptFile) bool { return f.number > upTo || f.wipedAt == version })
		due := len(files) > 0 && len(x.e.report.Unknown) == 0
		files = slices.DeleteFunc(files, func(f *keptFile) bool { return f.inWAL })
		s.mu.Unlock()
		if done = done && !due; !due || len(files) == 0 || waits(now, r.wipeAt, halfDeadMin) {
			continue
		}
		needed, err := r.NeededBytes(x.e.refusal)
		if err != nil {
			return false
		}
		r.wipeAt = now.Add(max(punchPause, pauseTimes*x.e.now().Sub(now)))
		x.k, x.version, x.needed, x.left = s.kept, version, needed, files
		return true
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if done && p.runs == runs {
		p.keptUpTo = 0
	}
	return false
}

// wipe zeroes the dead bytes of a kept file. It reports false if a later pass should try again.
func (x *scrubber) wipe(k *keptLog, number uint64) bool {
	e, path := x.e, k.files.Path(number)
	info, err := e.fs.Stat(path)
	if err != nil || info.Links > 1 {
		return err == nil || isMissing(err)
	}
	k.files.Forget(number) // the deleted records leave the memory too
	dead := x.needed.DeadBytes(number, info.Size)
	if holes, rest := splitHoles(dead); len(holes) > 0 && e.reclaimers.puncher.possible() && e.reclaimers.puncher.punchHoles(path, holes) == nil {
		dead = rest
	}
	f, err := e.openDirect(path, os.O_RDWR)
	if err != nil {
		return isMissing(err)
	}
	defer func() { _ = f.Close() }() // it is flushed
	e.o.onWindow(window.Punch)
	defer e.o.onWindow(window.Idle)
	wrote, whole := false, true
	shared := rewrite{Shard: k.s.id, File: number, Blocks: make(map[int64][]byte)}
	for len(dead) > 0 && whole && e.refusal() == nil {
		var piece []disk.Range
		var changed bool
		piece, dead = nextPiece(dead, int64(len(x.buffer())))
		changed, err = x.zero(f, piece, shared.Blocks)
		wrote = wrote || changed
		if len(dead) == 0 || len(shared.Blocks) >= rewriteBlocksMax {
			err = cmp.Or(shared.apply(e, f), err)
		}
		switch _, reading := errors.AsType[segments.ReadError](err); {
		case err == nil:
		case reading && format.Unreadable(err):
			e.o.Warn("deleted records may stay in %s; see: millrace log check: %v", path, err)
		case reading, disk.NoSpace(err):
			whole = false
		default:
			e.fail(err)
			return false
		}
	}
	if wrote {
		if err := f.Fdatasync(); err != nil {
			e.fail(err)
		}
	}
	return whole && e.refusal() == nil
}

// splitHoles divides dead ranges into the aligned ones that are long enough for holes on any filesystem, and the rest.
func splitHoles(dead []disk.Range) (holes, rest []disk.Range) {
	for _, r := range dead {
		hole := disk.Range{From: (r.From + wipeStride - 1) / wipeStride * wipeStride, To: r.To / wipeStride * wipeStride}
		if hole.From >= hole.To {
			rest = append(rest, r)
			continue
		}
		holes, rest = append(holes, hole), append(rest, disk.Range{From: r.From, To: hole.From}, disk.Range{From: hole.To, To: r.To})
	}
	return holes, slices.DeleteFunc(rest, func(r disk.Range) bool { return r.From == r.To })
}

// nextPiece takes the first ranges that one read of at most so many bytes covers. It changes dead.
func nextPiece(dead []disk.Range, most int64) (piece, rest []disk.Range) {
	limit := disk.AlignDown(dead[0].From) + most
	if r := dead[0]; r.To > limit {
		dead[0].From = limit
		return []disk.Range{{From: r.From, To: limit}}, dead
	}
	n := 1
	for n < len(dead) && dead[n].To <= limit && dead[n].From-dead[n-1].To <= wipeStride {
		n++
	}
	return dead[:n], dead[n:]
}

// zero reads the blocks of some ranges, and changes those in which a range has other bytes than zeros. So it fills no hole. It writes
// the blocks that are wholly dead, and adds the others to shared.
func (x *scrubber) zero(f disk.File, piece []disk.Range, shared map[int64][]byte) (wrote bool, err error) {
	from := disk.AlignDown(piece[0].From)
	b := x.buffer()[:disk.AlignUp(int(piece[len(piece)-1].To-from))]
	lane := x.e.device.gate.Lane(gate.Copy)
	pass := lane.Enter(len(b))
	err = format.ReadFull(f, b, from)
	if pass.Leave(); err != nil {
		return false, segments.ReadError{Err: err}
	}
	copy(b, shared[from])    // the last piece may have ended in this block
	var changed []disk.Range // whole blocks of b
	for _, r := range piece {
		for at := r.From - from; at < r.To-from; {
			block := disk.AlignDown(at)
			part := b[at:min(r.To-from, block+format.BlockSize)]
			if at += int64(len(part)); bytes.Equal(part, zeroChunk[:len(part)]) {
				continue
			}
			if clear(part); len(part) < format.BlockSize {
				shared[from+block] = bytes.Clone(b[block : block+format.BlockSize])
				continue
			}
			if len(changed) == 0 || changed[len(changed)-1].To < block {
				changed = append(changed, disk.Range{From: block})
			}
			changed[len(changed)-1].To = block + format.BlockSize
		}
	}
	for _, r := range changed {
		pass := lane.Enter(int(r.To - r.From))
		_, err = f.WriteAt(b[r.From:r.To], from+r.From)
		if pass.Leave(); err != nil {
			break
		}
	}
	return len(changed) > 0, err
}
