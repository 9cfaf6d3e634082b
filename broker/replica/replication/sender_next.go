package replication

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"millrace/engine"
	"millrace/engine/format"
)

// Next returns the next frame to write. If there is none, it returns the latest time of the next call; zero means
// that only a notification requires one. The previous frame must have been released.
func (s *Sender) Next(now time.Time) (f *Frame, again time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.next(now)
}

// TryNext is Next for a thread that must not wait. ok is false if another thread uses the sender.
func (s *Sender) TryNext(now time.Time) (f *Frame, again time.Time, ok bool) {
	if !s.mu.TryLock() {
		return nil, again, false
	}
	defer s.mu.Unlock()
	f, again = s.next(now)
	return f, again, true
}

func (s *Sender) wake() { s.inbox.wake(sleepMarks) }

func (s *Sender) next(now time.Time) (f *Frame, again time.Time) {
	if s.frameOut {
		s.releaseFrame()
	}
	s.now = now
	for s.connected {
		s.takeNews()
		s.rearm = false
		for len(s.waiting) > 0 && !s.waiting[0].due.After(now) {
			s.open(s.waiting[0])
		}
		for s.held.len() > 0 && !s.heldUntil.After(now) {
			s.endHold(s.held.pop())
		}
		if s.messageFrame() || s.markFrame() || s.runsFrame() {
			s.frameOut = true
			s.sentBytes += uint64(s.frame.Size())
			s.sentCount++
			return &s.frame, time.Time{}
		}
		if s.hasWork() {
			continue // it arrived while a log was read
		}
		if how, again := s.idle(); s.inbox.sleep(how) {
			return nil, again
		}
	}
	return nil, time.Time{}
}

// hasWork reports whether Next can fill a frame or must check something.
func (s *Sender) hasWork() bool {
	return s.messages.len() > 0 || s.opening.len() > 0 || s.rearm || s.windows.anyMaySend(s.window())
}

// idle returns how the writer may sleep, and until when.
func (s *Sender) idle() (how uint32, again time.Time) {
	how = sleepDeep
	sooner := func(t time.Time) {
		if again.IsZero() || t.Before(again) {
			again = t
		}
	}
	if len(s.waiting) > 0 {
		sooner(s.waiting[0].due)
	}
	if len(s.marks) > 0 {
		how = sleepMarks
		sooner(s.marksDue)
	}
	if s.held.len() > 0 {
		sooner(s.heldUntil)
	}
	if s.windows.allWait() { // the window is full
		how = sleepFull
		sooner(s.now.Add(markDelay)) // because moved high watermarks do not wake this writer
	}
	return how, again
}

func (s *Sender) releaseFrame() {
	s.frame.Release()
	s.frameOut = false
}

// messageFrame fills the frame with queued messages.
func (s *Sender) messageFrame() bool {
	for n := 0; n < opensAtOnce && s.opening.len() > 0; n++ {
		s.sendOpen(s.opening.pop())
	}
	f := &s.frame
	for s.messages.len() > 0 && len(f.Head) < messagesBytes {
		m := s.messages.pop()
		f.Head = appendMessage(f.Head, &m)
	}
	f.Type = frameToFollower
	return len(f.Head) > 0
}

// markFrame fills the frame with moved high watermarks and log starts, once the first of them has waited for
// markDelay. Busy streams stay in the list for another markDelay: their runs carry both values, and a writer that
// keeps its timer need not be woken when they move.
func (s *Sender) markFrame() bool {
	if len(s.marks) == 0 || s.marksDue.After(s.now) {
		return false
	}
	f := &s.frame
	f.Type = frameToFollower
	s.marksDue = s.now.Add(markDelay)
	s.marks = slices.DeleteFunc(s.marks, func(o *followerStream) bool {
		switch {
		case o.home.Load() != s:
			return true
		case len(f.Head) >= messagesBytes:
			s.marksDue = s.now // the next frame takes the rest
			return false
		case o.busy:
			o.busy = false
			return false
		}
		o.marked = false
		s.addMark(o)
		return true
	})
	return len(f.Head) > 0
}

// addMark adds a stream's high watermark and log start to the frame, unless a run has sent both.
func (s *Sender) addMark(o *followerStream) {
	if o.state != flowing && o.state != draining {
		return
	}
	hw, logStart := o.p.HighWatermark(), o.p.Log().LogStartOffset()
	if hw != o.sentHW || logStart != o.sentLogStart {
		o.sentHW, o.sentLogStart = hw, logStart
		s.frame.Head = appendMessage(s.frame.Head, &message{kind: msgMark, stream: o.stream, hw: hw, logStart: logStart})
	}
}

// runsFrame fills the frame with batches, one run of each stream in turn.
func (s *Sender) runsFrame() bool {
	f := &s.frame
	turns := s.windows.ready()
	if cap(f.copied) == 0 && turns > 0 {
		f.copied = make([]byte, 0, frameBytes)
	}
	s.runs, s.underCRC = s.runs[:0], s.underCRC[:0]
	bytes := 0
	// A message that is queued during a read ends the frame: it may be the verdict that must precede a stream's first run.
	for ; turns > 0 && bytes < frameBytes && len(s.runs) < maxRuns && s.messages.len() == 0; turns-- {
		w := s.windows.next(s.window())
		if w == nil {
			break
		}
		o := w.pop()
		if o.home.Load() != s || o.queuedIn != w {
			continue // it has moved to the other connection, or to another shard of the follower
		}
		o.queuedIn = nil
		if o.state != flowing {
			continue
		}
		if s.isThrottled(o) {
			s.hold(o)
			continue
		}
		bytes += s.addRun(o, min(s.runBytes(), frameBytes-bytes))
	}
	if len(s.runs) == 0 {
		return false
	}
	f.Type, f.Bulk = frameRuns, true
	f.Head = binary.AppendUvarint(f.Head, uint64(len(s.runs)))
	for i := range s.runs {
		f.Head = appendRunHeader(f.Head, &s.runs[i])
	}
	f.Head = append(f.Head, s.underCRC...)
	if cap(s.underCRC) > 2*frameBytes {
		s.underCRC = nil
	}
	return true
}

// window returns how many bytes may be in flight.
func (s *Sender) window() int {
	if s.kind == KindCatchUp {
		return s.pace.window
	}
	return windowBytes
}

func (s *Sender) runBytes() int {
	if s.kind == KindCatchUp {
		return min(s.pace.window/4, catchUpRunBytes)
	}
	return runBytes
}

// addRun reads the next run of a stream into the frame, and returns its size in bytes.
func (s *Sender) addRun(o *followerStream, most int) int {
	stream, start := o.stream, o.next
	r := s.request(o, most)
	blocking := s.kind == KindCatchUp
	if blocking {
		s.readAhead(o)
	}
	s.mu.Unlock() // so that OnFrame can process acknowledgements during the read
	end := o.p.Log().AppendedEnd()
	spans, info, inMemory, err := readLog(o.p.Log(), r, blocking, s.spans[:0])
	if err == nil && len(spans) == 0 && r.UpTo < end {
		r.UpTo = math.MaxInt64 // the epoch ends in an offset hole
		spans, info, inMemory, err = readLog(o.p.Log(), r, blocking, spans)
	}
	hw, logStart := o.p.HighWatermark(), o.p.Log().LogStartOffset()
	// This is checked after the read: if the broker still leads in the StreamID's epoch, the records are of that
	// epoch's log. Later the log may be truncated and filled by another leader.
	epoch, leading := o.p.LeaderEpoch()
	s.mu.Lock()
	s.spans = spans[:0]
	defer clear(spans)
	if o.home.Load() != s || o.stream != stream || o.state != flowing {
		release(spans)
		return 0
	}
	switch {
	case !leading || epoch != o.streamID.LeaderEpoch:
		release(spans)
		s.close(o)
		s.setState(o, parked) // Lead or Resign follows
		return 0
	case errors.Is(err, engine.ErrWouldBlock):
		s.drain(o)
		return 0
	case err != nil:
		release(spans)
		s.readFailed(o, err)
		return 0
	case len(spans) == 0:
		if s.kind == KindCatchUp {
			s.drain(o) // it has reached the end of the log
		}
		return 0
	}
	h := runHeader{stream: stream, start: start, end: info.NextOffset, logStart: logStart, hw: hw, epoch: o.epoch, length: info.Bytes}
	if info.Bytes > most && info.Bytes >= s.partsFrom {
		if done := s.addPart(o, &h, spans); done {
			s.goOn(o, &h, end, inMemory)
		}
		return h.length
	}
	if o.checked || r.UpTo == math.MaxInt64 {
		h.epoch = epochChecked
	}
	if h.epoch == epochChecked {
		before := len(s.underCRC)
		if s.underCRC, err = take(s.underCRC, spans); err != nil {
			s.underCRC = s.underCRC[:before]
			s.readFailed(o, err)
			return 0
		}
		trimFiller(s.underCRC[before:], start)
	} else {
		s.frame.add(spans)
	}
	s.runs = append(s.runs, h)
	o.next, o.sentHW, o.sentLogStart = h.end, hw, logStart
	s.inFlight(o, h.length)
	s.n.sent(o.p, s.peer, h.length, s.now)
	s.goOn(o, &h, end, inMemory)
	return h.length
}

// goOn decides how a stream continues after a run. end is the end of the log before the run was read.
func (s *Sender) goOn(o *followerStream, h *runHeader, end int64, inMemory bool) {
	old := h.end < o.backlog
	if s.kind == KindTail {
		o.pushed = o.pushed && old
		switch {
		case old && !o.pushed && !o.p.InSync(s.peer):
			s.drain(o) // more than one run is missing, which must not delay the streams that producers wait for
		case h.end < end:
			s.makeReady(o)
		}
		return
	}
	o.ahead.sent(h, inMemory)
	if o.since += h.length; o.since >= windowBytes {
		lag := end - h.end
		s.pace.gained(lag < o.lag)
		o.lag, o.since = lag, 0
	}
	switch {
	case old:
	case inMemory:
		o.pushed = true // otherwise a producer of the same speed would keep the stream here for ever
		s.drain(o)
		return
	default:
		o.backlog = end // the records have left the ring already
	}
	s.makeReady(o)
}

// request returns the read request for a stream's next run.
func (s *Sender) request(o *followerStream, most int) engine.ReadRequest {
	r := engine.ReadRequest{Offset: o.next, UpTo: math.MaxInt64, MaxBytes: most, MinOne: true, Checked: s.kind == KindCatchUp}
	if l := o.p.Log(); o.next < l.LogStartOffset() && o.next >= l.FirstOffset() {
		r.Offset = l.LogStartOffset() // the read returns the whole batch
	}
	if o.checked {
		return r
	}
	if o.next >= o.epochEnd {
		s.findEpoch(o)
	}
	if o.epoch != epochChecked {
		r.UpTo = o.epochEnd
	}
	return r
}

// findEpoch determines the leader epoch of the batches from o.next on, and where it ends.
func (s *Sender) findEpoch(o *followerStream) {
	l := o.p.Log()
	o.epoch = l.EpochAt(o.next)
	switch {
	case o.epoch < 0:
		o.epoch, o.epochEnd = epochChecked, o.next+1 // unknown: determined again after one run
	case o.epoch >= o.streamID.LeaderEpoch:
		// The current epoch has no end while the StreamID is valid, which addRun checks after each read. MaxInt64
		// would mean a read without a limit.
		o.epoch, o.epochEnd = o.streamID.LeaderEpoch, math.MaxInt64-1
	default:
		_, o.epochEnd = l.EndOffsetForEpoch(o.epoch)
	}
}

// readLog reads from memory, and from files if blocking is true. inMemory reports that no file was needed.
func readLog(l *engine.Log, r engine.ReadRequest, blocking bool, dst []engine.Span) (spans []engine.Span, info engine.ReadInfo, inMemory bool, err error) {
	r.MayBlock = false
	spans, info, err = l.Read(r, dst)
	if !blocking || !errors.Is(err, engine.ErrWouldBlock) {
		return spans, info, true, err
	}
	r.MayBlock = true
	spans, info, err = l.Read(r, dst)
	return spans, info, false, err
}

func release(spans []engine.Span) {
	for i := range spans {
		spans[i].Owner.Release()
	}
}

// readFailed handles a log that cannot be read. The engine reports damage, and the stream goes on once that is healed.
func (s *Sender) readFailed(o *followerStream, err error) {
	if l, at := o.p.Log(), o.next; format.Unreadable(err) {
		cause := err
		s.n.o.RunBlocking(func() { _ = l.Corrupt(at, cause) }) // the engine has not seen the failed copy of a span
	}
	if errors.Is(err, engine.ErrOffsetOutOfRange) || errors.Is(err, engine.ErrNotLocal) {
		err = fmt.Errorf("the log start has moved past offset %d: %w", o.next, err) // the next handshake finds out
		if s.kind == KindCatchUp {
			s.pace.gained(false) // at the same pace, retention would overtake the stream again and again
		}
	}
	s.backOff(o, err)
}
