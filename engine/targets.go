package engine

import (
	"slices"
	"time"

	"millrace/engine/batch"
	"millrace/engine/disk"
	"millrace/engine/format"
)

// inPlaceLimits decide which logs write in place: it pays where the device is busy with large batches. One small batch after the other is
// durable sooner with a single write.
type inPlaceLimits struct {
	off     bool
	apart   bool          // also if the WAL has a disk of its own: then the segments' disk has as much to do either way
	rate    int64         // bytes a second that a log takes at least
	batch   int64         // mean size of its batches
	period  time.Duration // over which both are measured
	reserve int64         // what a target's file gets of the disk at a time
	segment int64         // a log's later segments have this size, or a quarter of segment.bytes, before another one begins for a target
}

func (p inPlaceLimits) withDefaults() inPlaceLimits {
	if p.reserve == 0 {
		p.rate, p.batch, p.period, p.reserve = 8<<20, 32<<10, 250*time.Millisecond, 64<<20
		p.segment = 64 << 20
	}
	return p
}

// flow measures what a log takes.
type flow struct {
	since          int64 // unix nanoseconds
	bytes, batches int64
	heavy          bool // the last period met the limits
}

// measure ends a period if it is over. It reports whether it was.
func (f *flow) measure(now int64, p *inPlaceLimits) bool {
	if f.since == 0 || now < f.since {
		*f = flow{since: now, heavy: f.heavy}
		return false
	}
	d := now - f.since
	if d < int64(p.period) || d == 0 && f.batches == 0 {
		return false
	}
	f.heavy = f.batches > 0 && f.bytes >= p.batch*f.batches && float64(f.bytes)*float64(time.Second) >= float64(p.rate)*float64(d)
	f.since, f.bytes, f.batches = now, 0, 0
	return true
}

// PauseInPlace keeps logs from beginning to write in place, because a version that cannot read such records may open the
// directory again. It is called with true before the first append, and with false once that version cannot come back.
func (e *Engine) PauseInPlace(paused bool) { e.inPlacePaused.Store(paused) }

// InPlacePaused returns what PauseInPlace was last given.
func (e *Engine) InPlacePaused() bool { return e.inPlacePaused.Load() }

// tendTargets gives files to the logs that should write in place, and takes them from those that should no longer. Only the mover's
// thread calls it, with the logs that had something to move.
func (w *segmentWriter) tendTargets(logs []*Log) error {
	if p := &w.s.e.o.inPlace; p.off || w.s.e.InPlacePaused() || w.s.walDir != w.s.dir && !p.apart {
		return nil
	}
	for _, l := range logs {
		if !l.tended {
			l.tended = true
			w.tended = append(w.tended, l)
		}
	}
	for _, l := range w.tended {
		if err := w.tend(l); err != nil {
			return err
		}
	}
	w.tended = slices.DeleteFunc(w.tended, func(l *Log) bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.tended = l.spare != nil || len(l.targets) > 0
		return !l.tended
	})
	return nil
}

// tend decides what one log needs.
func (w *segmentWriter) tend(l *Log) error {
	p := &w.s.e.o.inPlace
	l.stable.writeMu.Lock()
	measured := l.stable.flow.measure(w.s.e.now().UnixNano(), p)
	heavy := l.stable.flow.heavy
	grown := len(l.stable.segments) < 2
	if g := l.stable.active(); g != nil {
		grown = grown || g.size >= min(p.segment, l.config().SegmentBytes/4)
	}
	if measured && !heavy {
		w.endInPlace(l)
	}
	l.stable.writeMu.Unlock()
	if !heavy {
		return nil
	}
	l.mu.Lock()
	t, spare := l.into, l.spare
	var pos, room int64
	if t != nil {
		pos, room = t.pos, t.room
	}
	takes := !l.dropped && l.quarantine == "" && !l.acksBeforeFlush()
	l.mu.Unlock()
	limit := l.config().SegmentBytes
	switch {
	case t != nil && room-pos < p.reserve/2 && room < limit:
		return w.extend(t, room)
	case spare == nil && takes && (t == nil && grown || pos > limit/4*3):
		return w.prepare(l)
	}
	return nil
}

// extend gives the file of a target more of the disk, from room on.
func (w *segmentWriter) extend(t *target, room int64) error {
	l := t.g.log
	l.stable.writeMu.Lock() // endTarget comes before or after
	defer l.stable.writeMu.Unlock()
	l.mu.Lock()
	ended := l.into != t
	l.mu.Unlock()
	if ended {
		return nil
	}
	if err := t.file.Fallocate(room, w.s.e.o.inPlace.reserve, true); err != nil {
		return ignoreFull(err)
	}
	l.mu.Lock()
	t.room += w.s.e.o.inPlace.reserve
	l.mu.Unlock()
	return nil
}

// endInPlace ends in-place batches of a log. writeMu must be held.
func (w *segmentWriter) endInPlace(l *Log) {
	l.mu.Lock()
	l.leaveTarget()
	spare := l.spare
	l.spare = nil
	l.mu.Unlock()
	if spare != nil {
		w.endTarget(spare)
	}
}

// ignoreFull returns nil for errors after which the log goes on as without a target.
func ignoreFull(err error) error {
	if err == nil || noSpace(err) || unsupported(err) {
		return nil
	}
	return err
}

// prepare makes a target for a log. Its name is durable before a batch goes there: a record must not point to a file that a power cut takes.
func (w *segmentWriter) prepare(l *Log) error {
	e := w.s.e
	if w.targets.Load() >= targetsMax || e.room.Load() != roomForAll || e.refusal() != nil {
		return nil
	}
	if !l.dirDurable.Load() {
		l.checkpointDue.Store(true)
		w.urgent.Store(true)
		w.poke()
		return nil
	}
	e.o.onWindow(winPrepare)
	defer e.o.onWindow(winIdle)
	l.stable.writeMu.Lock()
	g := &segment{log: l, base: l.AppendedEnd(), generation: l.nextGeneration(), maxTime: -1, maxBase: -1, indexed: -1}
	l.stable.writeMu.Unlock()
	f, err := e.files.acquire(g, true, true)
	if err != nil {
		return ignoreFull(err)
	}
	g.hasFile = true
	t := &target{g: g, file: f, room: e.o.inPlace.reserve, kept: make([]byte, 0, format.BlockSize)}
	w.targets.Add(1)
	if err = f.Fallocate(0, t.room, true); err == nil {
		// The lock ends with the last write in flight, as that of a WAL file: see mover.open.
		if err = f.TryLock(); err == nil {
			err = e.syncDir(l.dir())
		}
	}
	l.mu.Lock()
	usable := err == nil && !l.dropped
	if usable {
		l.spare = t
	}
	l.mu.Unlock()
	if usable {
		return nil
	}
	l.stable.writeMu.Lock()
	w.endTarget(t)
	l.stable.writeMu.Unlock()
	return ignoreFull(err)
}

// endTarget closes a target that gets no more writes. A file that no segment has is deleted after the next checkpoint. writeMu must be held.
func (w *segmentWriter) endTarget(t *target) {
	l := t.g.log
	if t.installed {
		if size, err := t.file.Size(); err == nil {
			_ = t.file.Truncate(size) // gives back what is reserved behind the end; if it fails, the segment's deletion does
		}
	} else {
		t.g.gone = true
		l.stable.obsolete = append(l.stable.obsolete, t.g)
		l.checkpointDue.Store(true)
	}
	t.file.Release()
	w.targets.Add(-1)
}

// endedTargets removes the targets from l.targets that are no longer needed: their batches are moved, and all groups that write there are
// done. mu must be held.
func (l *Log) endedTargets(durable uint64) []*target {
	n := 0
	for _, t := range l.targets {
		if u := l.tail.unmoved(); !t.left || t.lastLSN > durable || len(u) > 0 && u[0].seq <= t.lastSeq {
			break
		}
		n++
	}
	ended := l.targets[:n:n]
	if l.targets = l.targets[n:]; len(l.targets) == 0 {
		l.targets = nil
	}
	return ended
}

// targetOf returns the target that has the record seq, nil if there is none, and the last record of which that is true. mu must be held.
func (l *Log) targetOf(seq uint64) (t *target, last uint64) {
	for _, t := range l.targets {
		switch {
		case t.firstSeq == 0 || t.lastSeq < seq:
		case t.firstSeq <= seq:
			return t, t.lastSeq
		default:
			return nil, t.firstSeq - 1
		}
	}
	return nil, ^uint64(0)
}

// adopt makes the collected batches, which are in t's file, part of the stable state. writeMu must be held.
func (m *mover) adopt(l *Log, t *target) error {
	st := &l.stable
	if !t.installed {
		if err := m.install(l, t); err != nil {
			return err
		}
	}
	if st.active() != t.g || t.broken {
		// The segment was ended before these batches came: they are written again, to another one.
		t.broken = true
		l.mu.Lock()
		if l.into == t {
			l.leaveTarget()
		}
		l.mu.Unlock()
		return m.writeRun(l)
	}
	m.begin(l)
	defer m.end()
	for i := range m.entries {
		e := &m.entries[i]
		h, err := batch.ParseHeader(e.slab.mem[e.pos : e.pos+e.size])
		if err != nil {
			panic("BUG: no batch in the ring: " + err.Error())
		}
		m.placed = append(m.placed, placedBatch{h: h, pos: m.pos, e: *e})
		m.pos += int64(e.size)
	}
	last := &m.entries[len(m.entries)-1]
	end, over := int(last.pos+last.size), int(m.pos&(format.BlockSize-1))
	m.written = m.pos - int64(over)
	m.chunk.begin(last.slab.mem[end-over : end])
	m.publish()
	return nil
}

// install makes the target's segment the active one. The file gets the name that belongs to its first batch. writeMu must be held.
func (m *mover) install(l *Log, t *target) error {
	if err := m.sealActive(l); err != nil {
		return err
	}
	first := &m.entries[0]
	g, st := t.g, &l.stable
	if g.base != first.base {
		from := g.path()
		old := g.base
		g.base = first.base
		if err := m.s.e.fs.Rename(from, g.path()); err != nil {
			g.base = old
			return err
		}
		g.dirDirty = true
	}
	g.next, g.created, g.index = g.base, t.created, format.NewSegmentIndex(g.base)
	t.installed = true
	st.mu.Lock()
	if empty := st.active(); empty != nil { // a full disk had kept out its first batch
		st.abandon([]*segment{empty})
		st.segments = st.segments[:len(st.segments)-1]
	}
	st.segments = append(st.segments, g)
	st.written, st.tail = 0, nil
	st.mu.Unlock()
	return nil
}

// settled reports whether no group writes to g any more, so that the segment can be sealed, and ends in-place batches there.
func (l *Log) settled(g *segment) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.into != nil && l.into.g == g {
		l.leaveTarget()
	}
	return g.lastLSN.Load() <= l.s.durableLSN.Load()
}

// padFilled completes the last block with what the file has behind it, which in-place records may still need. It reports whether that
// was necessary.
func (m *mover) padFilled() (bool, error) {
	over := m.chunk.size & (format.BlockSize - 1)
	if over == 0 || m.seg.filled.Load() <= m.written || m.s.e.o.sabotage.padInPlace {
		return false, nil
	}
	if err := m.open(); err != nil {
		return true, err
	}
	b := disk.AlignedAlloc(format.BlockSize)
	if err := format.ReadFull(m.file, b, m.written); err != nil {
		return true, err
	}
	m.chunk.add(b[over:])
	return true, nil
}

// leaveTargets ends in-place batches of all logs, for a clean stop.
func (s *Shard) leaveTargets() {
	for _, l := range s.e.logsOf(s) {
		l.stable.writeMu.Lock()
		s.writer.endInPlace(l)
		l.stable.writeMu.Unlock()
	}
}

// closeTargets closes the files of a log whose engine has ended.
func (l *Log) closeTargets() {
	if l.spare != nil {
		l.spare.file.Release()
	}
	for _, t := range l.targets {
		t.file.Release()
	}
	l.spare, l.into, l.targets = nil, nil, nil
}
