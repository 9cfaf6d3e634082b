package engine

import (
	"fmt"
	"sync/atomic"
)

// room is how much room the disk has left, which decides what logs accept appends. Reads, deletions, new logs and epochs
// are served in every state.
type room = int32

const (
	roomForAll      room = iota
	roomForInternal      // less than the reserve is free: only logs with LogConfig.Internal, and transaction markers
	roomForNone          // only deletions, checkpoints and the metadata may take what is left
)

// The default reserve is one reserveShare-th of the disk. It is at least reserveMin, which holds what a broker writes
// while producers are refused, and at most reserveMax.
const (
	reserveShare = 8
	reserveMin   = 32 << 20
	reserveMax   = 256 << 20
	// 1/lastShare of the reserve is kept from internal logs too, for deletions, checkpoints and the metadata.
	lastShare = 2
	// On a full disk a compacted log ends its active segment at 1/earlyShare of the reserve; see sealsEarly.
	earlyShare = 256
)

// DiskReserve is the default of Options.DiskReserveBytes for a disk of total bytes. Producers are refused while less is
// free, and served again once a quarter more is free.
func DiskReserve(total int64) int64 { return min(max(total/reserveShare, reserveMin), reserveMax) }

// sizeReserve sets the default reserve if no option gives one.
func (e *Engine) sizeReserve() error {
	if e.o.DiskReserveBytes != 0 {
		return nil
	}
	_, total, err := e.fs.Statfs(e.o.Dir)
	if err != nil {
		return fmt.Errorf("engine: %w", err)
	}
	e.o.DiskReserveBytes = DiskReserve(total)
	return nil
}

// DiskFull reports whether producers are refused for lack of space.
func (e *Engine) DiskFull() bool { return e.room.Load() != roomForAll }

// BytesToFree returns the space that was missing for producers at the last check, or 0 unless DiskFull.
func (e *Engine) BytesToFree() int64 {
	if !e.DiskFull() {
		return 0
	}
	return max(e.missingBytes.Load(), 0)
}

// compactionSlack is how many bytes a compaction of l must leave free on the disk. Internal logs may use half of what
// is kept for the end: they grow while producers are refused, and must be able to shrink then.
func (e *Engine) compactionSlack(l *Log) int64 {
	last := e.o.DiskReserveBytes / lastShare
	if l.config().Internal {
		return last / 2
	}
	return last
}

// sealsEarly reports whether the active segment of a compacted log should end now so that it can be compacted: the disk
// is full, or the segment is larger than the free space. The disk might never have the room for it to reach its size.
func (e *Engine) sealsEarly(l *Log) bool {
	l.mu.Lock()
	size := l.unmoved
	l.mu.Unlock()
	if size += l.stable.Active().Length; e.DiskFull() {
		return size >= max(1, e.o.DiskReserveBytes/earlyShare)
	}
	return size >= e.o.DiskReserveBytes && size >= e.FreeBytes()
}

// hasRoomFor reports whether a log may take an append. Markers may use the reserve too, because they end the
// transactions of internal logs.
func (e *Engine) hasRoomFor(l *Log, control bool) bool {
	r := e.room.Load()
	return r == roomForAll || r == roomForInternal && (control || l.config().Internal)
}

// checkSpace refuses producers before the disk is really full, and admits them again.
func (e *Engine) checkSpace() {
	dir := e.o.Dir
	free, total, err := e.fs.Statfs(dir)
	if err != nil {
		return
	}
	e.diskBytes.Store(total)
	e.lowDisk.Store(free < total/lowShare)
	reserve, moveOut := e.o.DiskReserveBytes, e.moveOutRoom()+e.rateRoom(total)
	if free < again(reserve)+moveOut+e.o.RingBytes*int64(len(e.shards)) {
		free = max(0, free-e.unmoved())
	}
	was := e.room.Load()
	now := roomAt(was, free, reserve)
	if now == roomForAll && roomAt(was, free-moveOut, reserve) != roomForAll {
		now = roomForInternal
	}
	if left, least := e.walSpace(); roomAt(was, left, least) > now {
		dir, free, reserve, moveOut, now = e.WALDir(), left, least, 0, roomAt(was, left, least)
	}
	e.missingBytes.Store(again(reserve) + moveOut - free)
	if now == was || now < was && !e.takesWrites() || !e.room.CompareAndSwap(was, now) { // handleDiskFull has changed it meanwhile and knows better
		return
	}
	users, internal := mebibytes(again(reserve)+moveOut), mebibytes(again(reserve/lastShare))
	switch {
	case now == roomForAll:
		e.o.Warn("the disk of %s has free space again, with %d MiB left: producers are accepted", dir, free>>20)
	case now == roomForNone:
		e.o.Warn("the disk of %s is full, with %d MiB left: consumer groups are refused until %d MiB are free, producers until %d; reads continue; delete topics or records, or lower retention",
			dir, free>>20, internal, users)
	case was == roomForAll:
		e.o.Warn("the disk of %s is almost full, with %d MiB left: producers are refused until %d MiB are free; delete topics or records, or lower retention",
			dir, free>>20, users)
	default:
		e.o.Warn("the disk of %s has some free space again, with %d MiB left: consumer groups are served, producers are not until %d MiB are free",
			dir, free>>20, users)
	}
}

// intake is how fast a shard takes bytes.
type intake struct {
	seen uint64       // WAL bytes at the last measurement; housekeeping only
	peak atomic.Int64 // most bytes between two checks of the space, recently
}

// peakFade makes a peak fall to a third within that many checks.
const peakFade = 100

// measureRate notes what has arrived since the last check of the space. The peak stays while producers are refused:
// they would come back at the same rate.
func (e *Engine) measureRate() {
	for _, s := range e.shards {
		in, now := &s.intake, s.stats.walBytes.Load()
		peak := in.peak.Load()
		if !e.DiskFull() {
			peak -= peak / peakFade
		}
		in.peak.Store(max(peak, int64(now-in.seen)))
		in.seen = now
	}
}

// rateRoom is what producers must leave free beyond the reserve, so that what arrives within two checks stays out of its
// lower half. It is 0 up to 640 MiB/s, and for a disk so small that it has a smaller reserve.
func (e *Engine) rateRoom(total int64) int64 {
	if e.o.DiskReserveBytes < reserveMax {
		return 0
	}
	var peak int64
	for _, s := range e.shards {
		peak += s.intake.peak.Load()
	}
	return min(max(2*peak-e.o.DiskReserveBytes/lastShare, 0), total/rateRoomShare)
}

// rateRoomShare bounds rateRoom to a part of the disk.
const rateRoomShare = 32

// moveOutRoom is what producers must leave free beyond the reserve: a disk that is full of dead bytes needs room to free them.
func (e *Engine) moveOutRoom() (bytes int64) {
	for _, s := range e.shards {
		bytes = max(bytes, s.kept.space().moveOut)
	}
	return bytes
}

// roomAt returns the state for so many free bytes after the state was. A better state comes back only with a quarter
// more free than the bound below which it ended.
func roomAt(was room, free, reserve int64) room {
	last := reserve / lastShare
	switch {
	case free >= again(reserve), was == roomForAll && free >= reserve:
		return roomForAll
	case free >= again(last) && free > 0, was != roomForNone && free >= last && free > 0:
		return roomForInternal
	}
	return roomForNone
}

// again is how much must be free to end a state that began below n.
func again(n int64) int64 { return n + n/4 }

// mebibytes rounds up, so that freeing what a message asks for is enough.
func mebibytes(n int64) int64 { return (n + 1<<20 - 1) >> 20 }
