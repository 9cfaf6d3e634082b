package engine

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"time"

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/internal/segments"
	"millrace/engine/internal/window"
)

// A move-out rewrites the segments of an era as ordinary ones, so that its kept files can be deleted. It serves erasure and switching
// off, and the space that punching does not free. One era moves at a time, and only if the disk has room for all of it.

const (
	// An era ends after 1/eraseParts of KeepOptions.EraseAfter, and moves out when eraseMoveParts of them have passed since it began.
	eraseParts     = 16
	eraseMoveParts = 13
	// A move-out that is not urgent reads and writes gentleBytes at a time, so that commits wait little behind it. It is urgent on a
	// low disk, and once eraseUrgentParts have passed.
	gentleBytes      = 128 << 10
	eraseUrgentParts = 14
	// moveOutRetry is how long an era waits after an error that may pass.
	moveOutRetry = 10 * time.Second
)

// moveOut is used by the reclaimer's thread only.
type moveOut struct {
	e    *Engine
	era  *era            // the one that moves, or did last
	born int64           // when that era began
	left []segments.Info // of that era, oldest first
	buf  []byte          // of the segment builder
	last time.Time       // when a segment was last copied
}

var errMoveOutRoom = errors.New("too little free space")

// step moves one segment out. It reports whether to call it again at once.
func (m *moveOut) step() bool {
	e, now := m.e, m.e.now()
	if e.refusal() != nil {
		return false
	}
	if len(m.left) == 0 && !m.choose(now) {
		m.buf = nil
		return false
	}
	g := m.left[0]
	l := e.logOf(g.Segment)
	var damage *CorruptionError
	var reading segments.ReadError
	switch err := lendSpare(&e.o, spareForInodes, func() error { return m.move(l, g.Segment, 0) }); {
	case err == nil, errors.Is(err, fs.ErrNotExist):
		m.left, m.last = m.left[1:], now // a segment that changed meanwhile is chosen again
		if len(m.left) == 0 && len(m.era.stuck) > 0 {
			m.era.Ask(math.MaxUint64) // the files stay, and must not keep the old copies
		}
		return true
	case e.refusal() != nil:
	case errors.As(err, &damage), errors.As(err, &reading) && format.Unreadable(err):
		e.o.Warn("kept WAL files of shard %d cannot be deleted, because %s is damaged; see: millrace log check: %v", l.s.id, l, l.stable.Report(g.Base, g.Next, err))
		m.era.markStuck(g.Segment)
		m.era.Ask(math.MaxUint64)
		m.left = nil
		return true
	case disk.NoSpace(err), errors.Is(err, errMoveOutRoom), errors.As(err, &reading):
		e.o.Warn("kept WAL files of shard %d cannot be deleted yet, because %s cannot be copied: %v", l.s.id, l, err)
		m.era.moveAt, m.left = now.Add(moveOutRetry), nil
	default:
		e.fail(err) // a failed write or flush of this directory
	}
	return false
}

// isFreeing reports whether a move-out is under way, or so recent that its kept files may still be there.
func (m *moveOut) isFreeing(now time.Time) bool {
	return len(m.left) > 0 || now.Sub(m.last).Abs() < moveOutRetry
}

func (r *era) markStuck(g *segments.Segment) {
	if r.stuck == nil {
		r.stuck = make(map[*segments.Segment]bool)
	}
	r.stuck[g] = true
}

// choose takes the next era: one that is due for erasure, or else the one with the most dead bytes. It reports whether there is one.
func (m *moveOut) choose(now time.Time) bool {
	best, tooDead := int64(-1), m.e.tooDead()
	for _, s := range m.e.shards {
		for _, r := range s.kept.listEras() {
			rank := m.rank(s.kept, r, now.UnixMilli(), tooDead)
			if wait := r.moveAt.Sub(now); rank <= best || wait > 0 && wait <= moveOutRetry {
				continue
			}
			left := m.movable(r, rank == math.MaxInt64)
			if rank != math.MaxInt64 && m.e.Filling() && !slices.ContainsFunc(left, m.isOnlyCopy) {
				continue // giveWay drops the era if the disk needs its space
			}
			if len(left) > 0 && m.hasRoom(s, r, left, now) {
				best, m.era, m.born, m.left = rank, r, r.Born.Load(), left
			}
		}
	}
	return best >= 0
}

// rank says how urgently an era should move out, or is -1 if it should not.
func (m *moveOut) rank(k *keptLog, r *era, now int64, tooDead bool) int64 {
	e, x := m.e, k.look(r, now)
	punches, asked := e.reclaimers.puncher.possible(), r.Asked() != 0
	// Short ranges count only if records were deleted. Otherwise they may be padding and small batches.
	leftOver := x.worth(min(x.short, r.Deleted.Load())) || x.halfDead && x.worth(x.short)
	if leftOver || !punches && x.halfDead && (asked || tooDead) {
		k.endOpenEra(r)
	}
	switch {
	case !x.settled:
		return -1
	case segments.Passed(now, r.Born.Load()) >= e.o.Keep.EraseAfter.Milliseconds()/eraseParts*eraseMoveParts && e.TrustsClock():
		return math.MaxInt64
	case e.o.Keep.BatchBytes == 0:
		return x.dead
	case punches && (asked || x.worth(x.unpunched)):
		return -1 // holes come first
	case asked && r.Deleted.Load() == 0 && !x.halfDead && !e.DiskFull() && !e.lowDisk.Load():
		return -1 // only askAgain has asked, and the dead bytes may be padding and small batches: a restart must not copy every era
	case leftOver, e.DiskFull(), x.stale, x.halfDead && tooDead, x.worth(x.dead) && (asked || e.lowDisk.Load()):
		return x.dead
	}
	return -1
}

// movable returns the segments of an era that should move, oldest first. A damaged segment keeps the files of its range. Those that
// need no other file are copied only for erasure, and only if holes can then erase the old copies.
func (m *moveOut) movable(r *era, erases bool) []segments.Info {
	list := slices.DeleteFunc(r.Segments(), func(g segments.Info) bool { return g.Gone })
	var held []format.KeptRange
	list = slices.DeleteFunc(list, func(g segments.Info) bool {
		if l := m.e.logOf(g.Segment); l != nil && l.Quarantined() != "" {
			r.markStuck(g.Segment)
		}
		if r.stuck[g.Segment] {
			held = append(held, g.Kept)
		}
		return r.stuck[g.Segment]
	})
	if erases && m.e.reclaimers.puncher.possible() {
		return list
	}
	return slices.DeleteFunc(list, func(g segments.Info) bool {
		return slices.ContainsFunc(held, func(h format.KeptRange) bool { return h.First <= g.Kept.First && g.Kept.Last <= h.Last })
	})
}

// hasRoom reports whether the disk has room for the copies of some segments. Their files are freed only after the last one, so half of
// a move-out would only take space. Each segment's own file is freed with the next checkpoint.
func (m *moveOut) hasRoom(s *Shard, r *era, left []segments.Info, now time.Time) bool {
	var need, own int64
	for _, g := range left {
		if !m.e.Filling() || m.isOnlyCopy(g) { // the others are dropped instead
			need, own = need+g.Kept.Bytes, max(own, g.Length)
		}
	}
	need += own + m.e.o.DiskReserveBytes/lastShare
	free := m.e.FreeBytes()
	if free >= need {
		return true
	}
	if r.moveAt = now.Add(moveOutRetry); !r.warned {
		r.warned = true
		m.e.o.Warn("kept WAL files of shard %d cannot be deleted yet, because copying their records needs %d MiB, and %d MiB are free", s.id, mebibytes(need), free>>20)
	}
	return false
}

// isOnlyCopy reports whether a segment has records that must stay here, because the store does not have them.
func (m *moveOut) isOnlyCopy(g segments.Info) bool {
	l := m.e.logOf(g.Segment)
	return l != nil && !l.isUploaded(g)
}

// move replaces a segment of l, which may be nil, by a copy without stubs, and without the batches that end at or below the offset from.
// If from lies in the segment's first batch, it copies nothing. It returns fs.ErrNotExist if the segment has changed meanwhile.
func (m *moveOut) move(l *Log, g *segments.Segment, from int64) error {
	if l == nil {
		return fs.ErrNotExist
	}
	e := m.e
	l.dropInsteadOfMoveOut(g.Info())
	old, err := sealForCopy(l, g)
	if err != nil {
		return err
	}
	r, err := g.Open()
	if err != nil {
		return segments.ReadError{Err: err}
	}
	defer r.Close()
	if g.Info().Length != old.Length {
		return fs.ErrNotExist
	}
	pos, kept := int64(0), old
	if from > old.Base {
		if pos, kept.Base, err = r.Locate(from); err != nil {
			return segments.ReadError{Err: err}
		}
		if kept.Base = min(kept.Base, from); pos == 0 {
			return nil
		}
	}
	if need, free := old.Bytes-pos+e.compactionSlack(l), e.FreeBytes(); free < need {
		return fmt.Errorf("%w: %d bytes free, %d wanted", errMoveOutRoom, free, need)
	}
	if m.buf == nil {
		m.buf = disk.AlignedAlloc(e.o.chunkBytes)
	}
	w, err := l.stable.NewBuilder([]segments.Info{kept}, m.buf[:m.pieceBytes()], window.MoveOut)
	if err != nil {
		return err
	}
	if err = w.Copy(r, pos, e.refusal); err == nil {
		err = w.Finish(old.Next, 0)
	}
	if err == nil {
		err = swapCopy(l, old, w)
	}
	if err != nil {
		w.Discard()
	}
	return err
}

// pieceBytes returns how much the move-out reads and writes at a time.
func (m *moveOut) pieceBytes() int {
	e := m.e
	if e.DiskFull() || e.lowDisk.Load() || segments.Passed(e.now().UnixMilli(), m.born) >= e.o.Keep.EraseAfter.Milliseconds()/eraseParts*eraseUrgentParts {
		return len(m.buf)
	}
	return min(len(m.buf), gentleBytes)
}

// sealForCopy seals a segment of l, and returns its state then.
func sealForCopy(l *Log, g *segments.Segment) (now segments.Info, err error) {
	l.stable.Lock()
	defer l.stable.Unlock()
	switch now = g.Info(); {
	case now.Gone:
		err = fs.ErrNotExist
	case l.stable.Quarantine != "":
		err = &CorruptionError{File: g.Path(), Pos: -1, Reason: "its log is quarantined"}
	case !now.Sealed:
		err = newMover(l.s).out.Seal(l.stable)
	}
	return g.Info(), err
}

// swapCopy puts what w has built in the place of old, unless that is gone or was cut meanwhile.
func swapCopy(l *Log, old segments.Info, w *segments.Builder) error {
	l.stable.Lock()
	defer l.stable.Unlock()
	if !w.Replace([]segments.Info{old}, 1, func() bool { return true }) {
		return fs.ErrNotExist
	}
	l.askForCheckpoint()
	return nil
}
