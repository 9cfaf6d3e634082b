package engine

import (
	"sync/atomic"
	"time"

	"millrace/engine/internal/gate"
)

// Load is what a shard has to write, for callers that hold appends back.
type Load struct {
	// Unflushed is the bytes of the appended records whose commits are not done. Flushed counts the others.
	Unflushed int64
	Flushed   uint64
	// Others counts the bytes that consumers, copies and checks have taken from the WAL's device beside frequent commits.
	Others uint64
	// Tight means that ring or WAL will soon refuse appends.
	Tight bool
	// Device is equal for the shards whose WALs share a device, and Latency is the time that a small commit takes there alone.
	Device  any
	Latency time.Duration
}

// shardLoad has the counters of Load.
type shardLoad struct {
	gate     *gate.Gate // of the WAL's device; nil in a simulation
	appended atomic.Uint64
	flushed  atomic.Uint64
	tight    atomic.Bool // as of the last Poll
}

// Load returns the present load. It takes no lock.
func (s *Shard) Load() Load {
	flushed := s.load.flushed.Load()
	l := Load{Unflushed: int64(s.load.appended.Load() - flushed), Flushed: flushed, Tight: s.load.tight.Load(), Device: s.e, Latency: s.load.gate.Latency()}
	if s.load.gate != nil {
		l.Device, l.Others = s.load.gate, s.load.gate.Others()
	}
	return l
}

// tightSlabs is the room in the WAL below which a shard is tight.
const tightSlabs = 2

// writeLane returns the lane of the writes that make room in ring and WAL. They go first while the shard is tight, and pass no gate
// once an append or Close waits for them. Shard.mu must not be held.
func writeLane(s *Shard, g *gate.Gate, usual gate.Class) gate.Lane {
	if g.Lane(usual).Open() {
		return gate.Lane{}
	}
	s.mu.Lock()
	awaited := s.commits.wantRoom || s.large.needs > 0
	s.mu.Unlock()
	switch {
	case awaited || s.e.closing.Load():
		return gate.Lane{}
	case s.load.tight.Load() || s.checkpointer.urgent.Load():
		return g.Lane(gate.Urgent)
	}
	return g.Lane(usual)
}
