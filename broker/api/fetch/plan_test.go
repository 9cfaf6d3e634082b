package fetch

import (
	"math"
	"testing"

	"millrace/broker/protocol/errcode"
	"millrace/broker/replica"
	"millrace/engine"
	"millrace/internal/testkit/eventually"
)

// keptPartitions exceeds what a plan takes if the memory is small.
const keptPartitions = 20

// keptWorld returns a world whose topic t has a backlog in kept files, and the positions at its start.
func keptWorld(t *testing.T) (*world, []position) {
	w := newWorld(t, 100, func(o *engine.Options) {
		o.Keep, o.RingBytes = engine.KeepOptions{BatchBytes: 8 << 10, BytesPerSecond: 1}, 4<<20
		o.ReadMemory = engine.NewReadMemory(1<<20, 0, nil)
	})
	w.create("t", keptPartitions, self)
	positions := starts(keptPartitions)
	round := func() {
		for i := range int32(keptPartitions) {
			w.beginAppend(w.set.Get("t", i), 100_000, nil)
		}
		for i := range int32(keptPartitions) {
			w.flush(w.set.Get("t", i))
		}
	}
	kept := func(i int) bool {
		_, ok := w.set.Get("t", int32(i)).Log().WantKept(engine.ReadRequest{Offset: positions[i].offset, UpTo: math.MaxInt64})
		return ok
	}
	// A partition's first batches are copied. The last offset that has left the ring shows whether that has ended.
	eventually.True(t, "all partitions have batches in kept files", func() bool {
		round()
		for i := range positions {
			if positions[i].offset = max(w.set.Get("t", int32(i)).AckEnd()-4, 0); !kept(i) {
				return false
			}
		}
		return true
	})
	for i := range positions {
		positions[i].offset += 4
	}
	for range 12 {
		round()
	}
	return w, positions
}

func TestABacklogInKeptFiles(t *testing.T) {
	w, backlog := keptWorld(t)
	w.create("recent", 1, self)
	w.append(w.set.Get("recent", 0), 100, nil)
	at := func(topic string, offset int64) position {
		return position{Place: Place{Topic: topic}, offset: offset, leaderEpoch: replica.NoEpoch, maxBytes: 1 << 20}
	}

	t.Run("partitions with errors are not planned", func(t *testing.T) {
		w.denied = "recent"
		defer func() { w.denied = "" }()
		for topic, want := range map[string]int16{"unknown": errcode.UnknownTopicOrPartition, "recent": errcode.TopicAuthorizationFailed} {
			got := results(w.dial().fetch(newRequest(backlog[0], at(topic, -1))))
			if code := got[Place{Topic: topic}].ErrorCode; code != want || len(got[backlog[0].Place].RecordBatches) == 0 {
				t.Errorf("%s has the error %d, beside %d bytes", topic, code, len(got[backlog[0].Place].RecordBatches))
			}
		}
	})

	// The backlog never ends here, because the client asks for the same offsets again.
	t.Run("a client that keeps its order gets records of each partition", func(t *testing.T) {
		c, positions, served := w.dial(), append(backlog, at("recent", 0)), make(map[Place]bool)
		for range 2 * len(positions) {
			for place, p := range results(c.fetch(newRequest(positions...))) {
				if len(p.RecordBatches) > 0 {
					served[place] = true
				}
			}
		}
		if len(served) != len(positions) {
			t.Errorf("only these have got records: %v", served)
		}
	})
}
