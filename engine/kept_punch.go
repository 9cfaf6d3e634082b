package engine

import (
	"os"
	"slices"
	"time"

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/internal/gate"
	"millrace/engine/internal/segments"
	"millrace/engine/internal/window"
	"millrace/internal/disabledrules"
)

// The puncher frees the dead blocks of retired kept files. A pass lists the retired files of one era, then reads all stubs of its
// segments (segments.Needed), and punches one file in each step.
//
// Invariants:
//   - Only retired files are punched: recovery reads every commit of the others, and they may get more stubs.
//   - A file with a second name is not punched. That may be the name of a damaged WAL file, or one that an operator has made.
//   - Nothing is punched beside the folder of an unknown log, whose stubs are not known.
//   - A file keeps its size and both headers. Nothing reads a retired file but through stubs, so no release notices a hole, and it
//     does not matter whether a crash undoes one.
//
// XFS makes inodes only of aligned ranges of 16 KiB, and looks for 48 KiB to find one (xfs_ialloc_ag_alloc). New files use up the long
// ranges first. With many shorter holes it would then create no file, however much is free. So short ranges are left to the move-out
// there, unless that cannot free them (takesShort).

const (
	// punchPause is the least time between two passes over an era. After a slow search for stubs it is pauseTimes as long as that took.
	punchPause = 2 * time.Second
	pauseTimes = 4
	// The pause ends early when 1/hurryShare of the disk has been deleted from the era since the last pass.
	hurryShare = 128
	// holeBytesMinXFS is the shortest hole of which XFS can make inodes.
	holeBytesMinXFS = 48 << 10
)

// puncher is used by the reclaimer's thread only.
type puncher struct {
	e           *Engine
	unsupported bool  // the filesystem frees nothing by holes
	shortest    int64 // dead ranges below this length are short

	// The pass that is under way.
	k     *keptLog
	era   *era
	asked uint64 // what the pass has taken of Pins.Ask
	// guesses means that only askAgain has asked. Single dead blocks are then the heads and the padding of commits. A hole for each of them
	// would free little, and make readers take the file in hundreds of requests.
	guesses bool
	needed  *segments.Needed
	left    []*keptFile
}

// possible reports whether holes may be punched in this directory.
func (p *puncher) possible() bool { return !p.unsupported && len(p.e.report.Unknown) == 0 }

// step punches one file. It reports whether there may be more to do.
func (p *puncher) step() bool {
	if p.e.refusal() != nil || !p.possible() || len(p.left) == 0 && !p.choose(p.e.now()) {
		return false
	}
	if len(p.left) > 0 {
		f := p.left[0]
		p.left = p.left[1:]
		if !p.punch(f) && f.number <= p.asked {
			p.era.Ask(p.asked)
		}
	}
	if len(p.left) == 0 {
		p.needed = nil
	}
	return true
}

// choose begins a pass over the era that has the most to free, if one is due.
func (p *puncher) choose(now time.Time) bool {
	pressed, best := p.e.Filling() || p.e.tooDead(), int64(0)
	p.era = nil
	for _, s := range p.e.shards {
		for _, r := range s.kept.listEras() {
			if p.pauses(r, now) {
				continue
			}
			x := s.kept.look(r, now.UnixMilli())
			due := r.Asked() != 0 || (pressed || x.stale) && x.worth(x.unpunched) || x.short > 0 && p.takesShort(r, now)
			if due && (p.era == nil || x.unpunched > best) {
				p.k, p.era, best = s.kept, r, x.unpunched
			}
		}
	}
	return p.era != nil && p.begin(now, pressed)
}

// takesShort reports whether the short ranges of an era get holes too. They do if damage keeps its files, where only holes can erase. They
// also do until the disk has room for a move-out. That bounds these holes to less than the room which producers must leave free.
func (p *puncher) takesShort(r *era, now time.Time) bool {
	e := p.e
	return len(r.stuck) > 0 || !e.reclaimers.moveOut.isFreeing(now) && e.FreeBytes() < e.moveOutRoom()+e.o.DiskReserveBytes/lastShare
}

// holesOf returns those of some dead ranges that get holes, their bytes, and the bytes of the others.
func (p *puncher) holesOf(dead []disk.Range) (holes []disk.Range, bytes, short int64) {
	all := p.takesShort(p.era, p.e.now())
	for _, hole := range dead {
		switch n := hole.To - hole.From; {
		case !all && n < p.shortest:
			short += n
		case all || !p.guesses || n > format.BlockSize:
			holes, bytes = append(holes, hole), bytes+n
		}
	}
	return holes, bytes, short
}

// pauses reports whether the last pass over an era is too recent for another. A very long wait means that the clock was set back.
func (p *puncher) pauses(r *era, now time.Time) bool {
	wait := r.punchAt.Sub(now)
	return wait > 0 && wait < halfDeadMin && r.Deleted.Load()-r.deletedAtPass < p.e.diskBytes.Load()/hurryShare+1
}

// begin finds the files of the pass and their dead blocks. It asks the shard to retire the other files that have dead bytes.
func (p *puncher) begin(now time.Time, pressed bool) bool {
	k, r := p.k, p.era
	p.asked, r.deletedAtPass = r.TakeAsked(), r.Deleted.Load()
	p.guesses = p.asked != 0 && r.deletedAtPass == 0 && !pressed
	k.s.mu.Lock()
	files := slices.DeleteFunc(slices.Clone(r.files), func(f *keptFile) bool {
		if f.inWAL && (pressed && k.s.wal.Current() != nil && f != keptOf(k.s.wal.Current()) || f.number <= p.asked) {
			k.wantedUpTo = max(k.wantedUpTo, f.number)
		}
		later := f.inWAL && !disabledrules.PunchUnretired || f.size < 0
		if later && f.number <= p.asked {
			r.Ask(p.asked)
		}
		return later
	})
	k.s.mu.Unlock()
	needed, err := r.Needed(p.e.refusal)
	if err != nil {
		return false
	}
	r.punchAt = now.Add(max(punchPause, pauseTimes*p.e.now().Sub(now)))
	p.needed, p.left = needed, files
	return true
}

// punch frees the dead blocks of a file. It reports false if a later pass should try again.
func (p *puncher) punch(f *keptFile) bool {
	e, path, live := p.e, p.k.files.Path(f.number), p.needed.Bytes(f.number)
	if p.needed.Waits(f.number) {
		return false
	}
	info, err := e.fs.Stat(path)
	if err != nil {
		return isMissing(err) // the keeper has deleted it
	}
	dead, bytes, short := p.holesOf(p.needed.Dead(f.number, info.Size))
	if (bytes > f.punched || bytes > 0 && short > 0) && (info.Links == 1 || disabledrules.PunchUnretired) {
		switch err = lendSpare(&e.o, spareForDeletion, func() error { return p.punchHoles(path, dead) }); {
		case err == nil:
			f.punched = bytes
		case unsupported(err):
			p.unsupported, p.left = true, nil
			return false
		case disk.NoSpace(err), isMissing(err):
		default:
			e.o.Warn("the space of deleted records in %s cannot be freed; see: millrace log check: %v", path, err)
			err = nil // the move-out takes over
		}
		if after, err := e.fs.Stat(path); err == nil {
			info = after
		}
	}
	p.k.s.mu.Lock()
	defer p.k.s.mu.Unlock()
	if !f.deleted {
		residue := f.residue
		if err == nil {
			residue = max(0, info.Taken()-live)
			short = min(short, residue) // an earlier pass may have punched them
			f.era.short, f.short = f.era.short+short-f.short, short
		}
		f.era.bytes, f.era.residue = f.era.bytes+info.Taken()-f.size, f.era.residue+residue-f.residue
		f.size, f.residue = info.Taken(), residue
	}
	return err == nil
}

// punchHoles flushes the holes too, because ext4 frees their blocks only with its next commit.
func (p *puncher) punchHoles(path string, holes []disk.Range) error {
	e := p.e
	e.o.onWindow(window.Punch)
	defer e.o.onWindow(window.Idle)
	f, err := e.fs.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // no record depends on it
	var lane gate.Lane
	if !e.Filling() {
		lane = e.device.gate.Lane(gate.Free)
	}
	var pass gate.Pass
	defer func() { pass.Leave() }()
	turn := func() {
		pass.Leave()
		pass = lane.Enter(gate.Whole)
	}
	if err := f.PunchHoles(holes, turn); err != nil {
		return err
	}
	return f.Fdatasync()
}
