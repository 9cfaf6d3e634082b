package engine

import (
	"sync/atomic"
	"time"

	"millrace/engine/capacity"
	"millrace/engine/internal/gate"
	"millrace/engine/internal/wal"
)

// Load is what a shard has to write, for callers that hold appends back.
type Load struct {
	// Unflushed is the bytes of the appended records whose commits are not done. Flushed counts the others.
	Unflushed int64
	Flushed   uint64
	// Others counts the bytes that consumers, copies and checks have taken from the WAL's device.
	Others uint64
	// Tight means that ring or WAL will soon refuse appends.
	Tight bool
	// Device is equal for the shards whose WALs share a device, and Latency is the time that a commit takes there alone.
	Device  any
	Latency time.Duration
	// Model is what is known of that device. It is nil in a simulation.
	Model *capacity.Model
}

// shardLoad has the counters of Load.
type shardLoad struct {
	gate     *gate.Gate // of the WAL's device; nil in a simulation
	appended atomic.Uint64
	flushed  atomic.Uint64
	tightAt  atomic.Int64 // since when the shard is tight as of the last Poll, in unix nanoseconds; 0 while it is not
	// pressed means that the shard has stayed tight during the current WAL file, so its rate does not show what producers want.
	pressed atomic.Bool
}

// setTight notes whether the shard is tight. Driver only.
func (l *shardLoad) setTight(tight bool, now func() time.Time) {
	switch was := l.tightAt.Load() != 0; {
	case tight && !was:
		l.tightAt.Store(now().UnixNano() | 1)
	case was && !tight:
		l.tightAt.Store(0)
	}
}

// Load returns the present load. It takes no lock.
func (s *Shard) Load() Load {
	flushed, m := s.load.flushed.Load(), s.load.gate.Model()
	l := Load{
		Unflushed: int64(s.load.appended.Load() - flushed), Flushed: flushed, Others: m.Unrelated(),
		Tight: s.load.tightAt.Load() != 0, Device: s.e, Latency: m.Latency(capacity.Commits), Model: m,
	}
	if s.load.gate != nil {
		l.Device = s.load.gate
	}
	return l
}

// tightSlabs is the room in the WAL below which a shard is tight.
const tightSlabs = 2

// walIsShort reports whether the WAL makes a shard tight. It does not with all its free files, however small they are, because the
// checkpointer then makes no further room. Shard.mu must be held.
func walIsShort(s *Shard) bool {
	return len(s.wal.Free()) < wal.FilesReady && !s.walAdmits(tightSlabs*int64(s.ring.SlabBytes()), true)
}

// tightMax is for how long the writes that make room may try to do so within the gate's window.
const tightMax = 100 * time.Millisecond

// writeLane returns the lane of the writes that make room in ring and WAL. They go first while the shard is tight. They are not held at
// all once an append or Close waits for them, or the shard stays tight: bulk producers then wait in the admission, where the engine
// does not see them. Shard.mu must not be held.
func writeLane(s *Shard, g *gate.Gate, usual gate.Class) gate.Lane {
	if g.Lane(usual).Open() {
		return g.Lane(gate.Awaited)
	}
	s.mu.Lock()
	awaited := s.commits.wantRoom || s.large.needs > 0
	s.mu.Unlock()
	switch tightAt := s.load.tightAt.Load(); {
	case tightAt != 0 && hasPassed(s.e.now(), tightAt, int64(tightMax)):
		s.load.pressed.Store(true)
		return g.Lane(gate.Awaited)
	case awaited || s.e.closing.Load():
		return g.Lane(gate.Awaited)
	case tightAt != 0 || s.checkpointer.urgent.Load():
		return g.Lane(gate.Urgent)
	}
	return g.Lane(usual)
}
