package dirs

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"millrace/engine"
	"millrace/internal/disabledrules"
)

// Errors of Move and Wish, beside ErrOffline.
var (
	ErrNoSuchDir = errors.New("no path of log.dirs has this name")
	ErrCordoned  = errors.New("the data directory is cordoned")
	ErrNoRoom    = errors.New("the data directory has too little free space")
)

const (
	copyBytes = 1 << 20 // of one step of a move
	busyTries = 50      // flushes of a busy target that a switch waits for
	wishesMax = 100_000
)

// move is a replica's way to another directory (KIP-113).
type move struct {
	to *Dir
	// log is the future log; nil until the first step. It is written with both locks held.
	log *engine.Log
	// cuts is engine.Log.Cuts of the source at the last step, if stepped is true. Guarded by Dirs.changing.
	cuts    uint64
	stepped bool
}

// wish names a replica that the node does not have yet.
type wish struct {
	topic     string
	partition int32
}

// Target returns the directory at a path, if replicas may be moved there.
func (d *Dirs) Target(path string) (*Dir, error) {
	i := slices.IndexFunc(d.list, func(dir *Dir) bool { return dir.listed && dir.path == path })
	switch {
	case i < 0:
		return nil, ErrNoSuchDir
	case !d.list[i].online():
		return nil, ErrOffline
	case d.list[i].Cordoned():
		return nil, ErrCordoned
	}
	return d.list[i], nil
}

// Wish makes a directory the place of a replica that the node gets later. Wishes are not stored, and too many replace
// each other. It blocks.
func (d *Dirs) Wish(topic string, partition int32, to *Dir) {
	d.changing.Lock()
	defer d.changing.Unlock()
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.wishes) >= wishesMax {
		clear(d.wishes)
	}
	d.wishes[wish{topic, partition}] = to
}

// Move begins to move a replica to a directory, and cancels an earlier move of it to another one. It returns false if the
// node has no such replica, and ErrNoRoom if the replica does not fit beside those that are on their way there. The move
// survives a restart once Tidy has run. It blocks.
func (d *Dirs) Move(k Key, to *Dir) (has bool, err error) {
	d.changing.Lock()
	defer d.changing.Unlock()
	e := d.entry(k)
	if e != nil && e.log != nil && e.dir != to && (e.move == nil || e.move.to != to) {
		if err := to.checkRoom(d.promised(to) + e.log.SizeBytes()); err != nil {
			d.o.Logger.Warn("move to another data directory refused", "topic", e.log.Topic(), "partition", k.Partition, "to", to.path, "reason", err)
			return true, err
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case e == nil:
		return false, nil
	case !e.served():
		return true, ErrOffline
	case e.move != nil && e.move.to == to:
		return true, nil
	}
	d.endMove(k, e)
	if e.dir != to {
		e.move, d.moves, d.dirty = &move{to: to}, append(d.moves, k), true
		e.log.HoldForCopy(true)
	}
	return true, nil
}

// promised returns the bytes that the moves to a directory have left to copy. changing must be held.
func (d *Dirs) promised(to *Dir) (bytes int64) {
	for _, k := range d.moves {
		if e := d.entry(k); e.move.to == to {
			bytes += e.uncopied()
		}
	}
	return bytes
}

func (e *entry) uncopied() int64 {
	if e.move.log == nil {
		return e.log.SizeBytes()
	}
	return max(e.log.SizeBytes()-e.move.log.SizeBytes(), 0)
}

// checkRoom returns ErrNoRoom if the directory is full, or would be with more bytes. It blocks.
func (dir *Dir) checkRoom(bytes int64) error {
	r, err := dir.Room()
	if room := max(r.Free-r.Reserve, 0); err == nil && (bytes > room || dir.Full()) {
		return fmt.Errorf("%w: %d MiB are to be copied, and it has %d MiB above its reserve", ErrNoRoom, bytes>>20, room>>20)
	}
	return nil
}

// Future returns the directory that a replica is being moved to, and its future log there. The log is nil until the copy
// has begun, and both are nil without a move.
func (d *Dirs) Future(k Key) (*Dir, *engine.Log) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	if e := d.entry(k); e != nil && e.move != nil {
		return e.move.to, e.move.log
	}
	return nil, nil
}

// Moving returns the number of replicas that are being moved.
func (d *Dirs) Moving() int {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return len(d.moves)
}

func (d *Dirs) isTarget(dir *Dir) bool {
	return slices.ContainsFunc(d.moves, func(k Key) bool { return d.entry(k).move.to == dir })
}

// endMove forgets the move of a replica, if there is one. Tidy drops the log that is left over. changing and mu must be held.
func (d *Dirs) endMove(k Key, e *entry) {
	if e.move == nil {
		return
	}
	if e.log != nil {
		e.log.HoldForCopy(false)
	}
	i := slices.Index(d.moves, k)
	e.move, d.moves, d.dirty, d.untidy = nil, slices.Delete(d.moves, i, i+1), true, true
}

// resumeMove continues a move of the table, during Open. The copy begins again if recovery has met damage.
func (d *Dirs) resumeMove(k Key) {
	e := d.entry(k)
	if e.log == nil || e.move.to.e == nil {
		d.endMove(k, e)
		return
	}
	e.log.HoldForCopy(true)
	if !damaged(e.dir.e.Recovery()) && !damaged(e.move.to.e.Recovery()) {
		e.move.log = e.move.to.e.Log(k.Topic, k.Partition)
	}
}

// cancel ends a move that cannot be completed. changing must be held.
func (d *Dirs) cancel(k Key, why error) {
	e := d.entry(k)
	d.o.Logger.Warn("move to another data directory cancelled: the replica stays where it is", "topic", e.log.Topic(), "partition", k.Partition,
		"from", e.dir.path, "to", e.move.to.path, "reason", why)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.endMove(k, e)
}

// cancelFailedMoves cancels the moves whose directory has failed, and the next move to each directory if it no longer fits.
// Its copy would otherwise fill the disk, and keep the space.
func (d *Dirs) cancelFailedMoves() {
	fits := map[*Dir]bool{}
	for _, k := range slices.Clone(d.moves) {
		e := d.entry(k)
		err := errors.Join(e.dir.e.Failed(), e.move.to.e.Failed())
		if to := e.move.to; err == nil && !fits[to] {
			err = to.checkRoom(e.uncopied())
			fits[to] = err == nil
		}
		if err != nil {
			d.cancel(k, err)
		}
	}
}

// Copy does one step of the oldest move that can go on: it copies about a megabyte of committed records, or budget bytes
// if that is less and not 0, but one batch at least. If the future log then has all of them within the budget, Copy returns
// the source, for Switch. A move waits while one of its directories hangs, and Tidy cancels it if its target is full. It blocks.
func (d *Dirs) Copy(budget int) (bytes int, complete *engine.Log) {
	d.changing.Lock()
	defer d.changing.Unlock()
	i := slices.IndexFunc(d.moves, func(k Key) bool {
		e := d.entry(k)
		return e.dir.online() && e.move.to.online() && !e.move.to.Full()
	})
	if i < 0 {
		return 0, nil
	}
	k, e := d.moves[i], d.entry(d.moves[i])
	upTo := e.log.HighWatermarkHint()
	bytes, err := d.step(e, upTo, min(cmp.Or(budget, copyBytes), copyBytes))
	switch {
	case err == nil && (bytes == 0 || e.move.log.AppendedEnd() >= upTo && (budget == 0 || bytes <= budget)):
		return bytes, e.log
	case err != nil && !passing(err):
		d.cancel(k, err)
	}
	return bytes, nil
}

// errCutMeanwhile means that the source was truncated during a step.
var errCutMeanwhile = errors.New("the log was truncated meanwhile")

// passing reports whether a later step may succeed after err.
func passing(err error) bool {
	return errors.Is(err, ErrOffline) || errors.Is(err, engine.ErrDiskFull) || errors.Is(err, engine.ErrOffsetOutOfRange) ||
		errors.Is(err, engine.ErrNotLocal) || errors.Is(err, engine.ErrBusy) || errors.Is(err, engine.ErrClosed) || errors.Is(err, errCutMeanwhile)
}

// step makes the future log a prefix of its source, and appends the next batches below upTo. changing must be held.
func (d *Dirs) step(e *entry, upTo int64, most int) (bytes int, err error) {
	m, src := e.move, e.log
	if why := src.Quarantined(); why != "" {
		return 0, fmt.Errorf("%w: %s", engine.ErrQuarantined, why)
	}
	if err := d.createFuture(e); err != nil {
		return 0, err
	}
	dst, cuts, start := m.log, src.Cuts(), src.LocalStart()
	first := start // where an empty copy begins
	if start < src.AppendedEnd() {
		first = min(start, src.FirstOffset())
	}
	// After a truncation or a restart, a compacted log may have lost deletions that its epochs do not show.
	doubtful := src.Config().Compact && dst.LastEpoch() >= 0 && (!m.stepped || m.cuts != cuts)
	if doubtful || !isPrefix(dst, src, first, start) {
		if err := m.to.Do(func() error { return dst.ResetLike(src, first) }); err != nil {
			return 0, err
		}
	}
	m.cuts, m.stepped = cuts, true
	from := max(dst.AppendedEnd(), start)
	b, err := Call(e.dir, func() ([]byte, error) { return src.ReadCopy(from, upTo, most) })
	if src.Cuts() != cuts {
		return 0, errCutMeanwhile
	}
	if err != nil {
		return 0, err
	}
	if err := m.to.Do(func() error { return dst.AppendCopy(b) }); err != nil {
		return 0, err
	}
	return len(b), nil
}

// createFuture creates the future log if there is none. It has the settings of its source, but removes no records and
// waits for flushes.
func (d *Dirs) createFuture(e *entry) error {
	m, src := e.move, e.log
	c := src.Config()
	c.Compact, c.Delete, c.Tiered, c.Caching = false, false, false, false
	if m.log != nil {
		if m.log.Config() != c {
			m.log.SetConfig(c)
		}
		return nil
	}
	logs, err := m.to.createLogs([]engine.LogSpec{{TopicID: src.TopicID(), Topic: src.Topic(), Partition: src.Partition(), Config: c}})
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	m.log = logs[0]
	return nil
}

// isPrefix reports whether src continues dst without a gap. src has its first batch at first, and its local start at start.
func isPrefix(dst, src *engine.Log, first, start int64) bool {
	last, end := dst.LastEpoch(), dst.AppendedEnd()
	if last < 0 {
		return end == first && src.LocalRun() == 0
	}
	if end < start || dst.LocalStart() > start || dst.LogStartOffset() > src.LogStartOffset() {
		return false
	}
	epoch, epochEnd := src.EndOffsetForEpoch(last)
	return epoch == last && end <= epochEnd || disabledrules.CopyIgnoresTruncation && end <= src.AppendedEnd()
}

// Switch completes the move of a log that Copy has returned. The caller must have ended all appends to it and truncations
// of it. Afterwards Log returns the future log if the switch has succeeded, and otherwise the same log as before. Only a
// failure of the home is returned. It blocks.
func (d *Dirs) Switch(src *engine.Log) error {
	d.changing.Lock()
	defer d.changing.Unlock()
	k := KeyOf(src)
	e := d.entry(k)
	if e == nil || e.log != src || e.move == nil {
		return nil // the move was cancelled meanwhile
	}
	if err := d.copyRest(e); err != nil {
		if !passing(err) {
			d.cancel(k, err)
		}
		return nil
	}
	// Either log has every record, so both are right whichever of them the table's file names after a crash.
	next := &entry{dir: e.move.to, log: e.move.log, pending: true}
	d.mu.Lock()
	d.put(k, next)
	d.mu.Unlock()
	err := d.flush()
	if noSpace(err) {
		d.mu.Lock()
		d.put(k, &entry{dir: e.dir, log: src, pending: true})
		d.mu.Unlock()
		d.o.Logger.Warn("move to another data directory cancelled: the replica stays where it is", "topic", src.Topic(), "partition", k.Partition, "reason", err)
		return nil
	}
	if err == nil {
		d.o.Logger.Info("replica moved to another data directory", "topic", src.Topic(), "partition", k.Partition, "from", e.dir.path, "to", next.dir.path)
	}
	return err
}

// copyRest makes the future log equal to its source, and flushes both.
func (d *Dirs) copyRest(e *entry) error {
	src := e.log
	if err := e.dir.Do(func() error { return src.Flush(0) }); err != nil {
		return err
	}
	for end, busy := src.AppendedEnd(), 0; ; {
		upTo := end
		if disabledrules.SwitchWithoutRest {
			upTo = src.HighWatermarkHint()
		}
		bytes, err := d.step(e, upTo, copyBytes)
		if errors.Is(err, engine.ErrBusy) && busy < busyTries {
			busy++
			if err = e.move.to.Do(func() error { return e.move.log.Flush(0) }); err == nil { // the disk makes room meanwhile
				continue
			}
		}
		if err != nil {
			return err
		}
		if e.move.log.AppendedEnd() >= upTo {
			break
		}
		if bytes == 0 {
			return fmt.Errorf("the copy ends at offset %d, the log at %d", e.move.log.AppendedEnd(), end)
		}
	}
	dst := e.move.log
	dst.SetHighWatermarkHint(src.HighWatermarkHint())
	if disabledrules.SwitchBeforeFlush {
		return nil
	}
	return e.move.to.Do(func() error { return dst.FlushLike(src) })
}
