package engine

import (
	"bytes"
	"errors"
	"path/filepath"
	"slices"

	"millrace/engine/format"
	"millrace/internal/disabledrules"
)

// simFetch is a consumer of all logs, whose reads of kept files are planned. The engine goes on while those reads are in flight, so that
// retention, compaction, the move-out and holes take their files away.
type simFetch struct {
	reading bool
	busy    int // reads of kept files during which the engine has gone on

	// The last response stays unsent until the next fetch.
	spans []Span
	sent  []byte
}

// noteDirectRead is called before each direct read.
func (s *sim) noteDirectRead(name string) {
	f := &s.fetch
	if _, kept := format.ParseKeptFile(filepath.Base(name)); !kept || !f.reading || s.cache.rng.IntN(2) > 0 {
		return
	}
	f.reading, f.busy = false, f.busy+1
	defer func() { f.reading = true }()
	s.log("( during a read of %s", name)
	defer s.log(")")
	for _, sh := range s.e.shards {
		for n := range sh.kept.next { // another read would wait for this one, which is on the same goroutine
			sh.kept.files.Forget(n)
		}
	}
	reclaim := []func(){
		s.setStart, s.compact, s.step,
		func() { s.shard().moves.step() },
		func() { s.shard().checkpointer.step() },
		func() { s.shard().kept.step() },
		func() { s.shard().Poll() },
	}
	for range s.cache.rng.IntN(24) {
		if s.disk.PowerIsOut() || s.e.Failed() != nil {
			return
		}
		reclaim[s.cache.rng.IntN(len(reclaim))]()
		s.stepKept()
	}
}

// stepFetch now and then fetches from the logs of a shard.
func (s *sim) stepFetch() {
	rng, f := s.cache.rng, &s.fetch
	if !s.keeps || disabledrules.Any && !disabledrules.ReuseHeldSlab || rng.IntN(5) > 0 {
		return
	}
	sh := s.e.shards[rng.IntN(len(s.e.shards))]
	var models []*modelLog
	var logs []*Log
	var reads []WantedRead
	for _, m := range s.logs {
		l, st := s.e.Log(m.id, m.partition), m.latest()
		if l == nil || l.s != sh || st.end <= st.start {
			continue
		}
		if w, ok := l.WantKept(ReadRequest{Offset: st.start + rng.Int64N(st.end-st.start)/2, UpTo: st.end, MaxBytes: 1 + rng.IntN(40_000)}); ok {
			models, logs, reads = append(models, m), append(logs, l), append(reads, w)
		}
	}
	if len(reads) == 0 {
		return
	}
	f.reading = true
	defer func() { f.reading = false }()
	defer sh.LoadKept(reads, 1+rng.IntN(60_000), rng.IntN(60_000)).Release()
	var response []Span
	for i, w := range reads {
		response = s.readPlanned(models[i], logs[i], w, response)
	}
	s.endFetch()
	for _, span := range response {
		if span.Budgeted {
			f.spans, f.sent = append(f.spans, span), append(f.sent, span.Mem...)
		} else {
			span.Owner.Release()
		}
	}
}

// readPlanned appends the spans of a planned read. They must be batches that the log has had before the read or after it.
func (s *sim) readPlanned(m *modelLog, l *Log, w WantedRead, dst []Span) []Span {
	before, first := m.latest(), len(dst)
	dst, _, err := l.Read(ReadRequest{Offset: w.Offset, UpTo: w.UpTo, MaxBytes: w.MaxBytes, MinOne: true, MayBlock: true, Planned: true, Verified: true}, dst)
	if err != nil && !errors.Is(err, ErrOffsetOutOfRange) && !s.disk.PowerIsOut() && !s.eio {
		s.fatal("%s: planned read at %d: %v", m.name, w.Offset, err)
	}
	var got []byte
	for _, span := range dst[first:] {
		got = append(got, span.Mem...)
	}
	if !s.disk.PowerIsOut() && s.e.Failed() == nil && before.exists && !before.beginsWith(w.Offset, got) && !m.latest().beginsWith(w.Offset, got) {
		s.fatal("%s: the planned read at %d has returned other bytes than the model has", m.name, w.Offset)
	}
	return dst
}

// beginsWith reports whether some bytes are the batches from an offset on.
func (st modelState) beginsWith(offset int64, b []byte) bool {
	for _, x := range st.batches {
		if x.next > offset && len(b) > 0 {
			var ok bool
			if b, ok = bytes.CutPrefix(b, x.raw); !ok {
				return false
			}
		}
	}
	return len(b) == 0
}

// endFetch sends the last response.
func (s *sim) endFetch() {
	f := &s.fetch
	spans, want := f.spans, f.sent
	if f.spans, f.sent = nil, nil; !slices.Equal(spanBytes(s.t, spans), want) {
		s.fatal("the bytes of a response have changed while it waited")
	}
}
