package engine

import (
	"errors"
	"strings"
	"testing"
	"time"

	"millrace/engine/batch"
	"millrace/tools/testkit/must"
)

const testProducers = 80

func newCrowdRig(t *testing.T) *keptRig {
	return newKeptRig(t, 2, func(o *Options) { o.ProducerMemory = NewProducerMemory(testProducers * producerBytes) })
}

func producerBatch(offset, id int64, sequence int32, at time.Time) []byte {
	b := batch.NewBuilder(offset, 0)
	b.SetProducer(id, 0, sequence)
	b.Append(at.UnixMilli(), nil, []byte("x"), nil)
	return b.Build()
}

// produce appends a client's batch, which must end with the error want. It reports whether the batch is a duplicate.
func (r *keptRig) produce(partition int, id int64, sequence int32, at time.Time, want error) bool {
	r.t.Helper()
	raw := producerBatch(0, id, sequence, at)
	a, err := r.e.Logs()[partition].Append(AppendRequest{Batch: raw, Header: must.Get(batch.ParseHeader(raw))})
	if !errors.Is(err, want) {
		r.t.Fatalf("producer %d, sequence %d: %v, want %v", id, sequence, err, want)
	}
	return a.Duplicate
}

// followCrowd gives the first log a batch of each of n producers, as its leader would.
func (r *keptRig) followCrowd(n int64, at time.Time) {
	for id := range n {
		must.OK(r.t, r.e.Logs()[0].AppendAt(id, producerBatch(id, id, 0, at), id))
	}
	r.work()
}

func (r *keptRig) outwaitRetries() {
	r.e.ApplyRetention()
	r.rest(crowdedMillis * time.Millisecond)
	r.e.ApplyRetention()
}

func TestALeaderRefusesProducersBeyondItsMemory(t *testing.T) {
	r := newCrowdRig(t)
	at := r.clock
	for id := range int64(testProducers) {
		r.produce(0, id, 0, at, nil)
	}
	r.produce(0, 1000, 0, at, ErrTooManyProducers)
	r.produce(1, 1000, 0, at, nil)
	r.work()
	r.crash()
	r.open()
	warnings := r.recordWarnings()
	r.produce(0, 1000, 0, at, ErrTooManyProducers)
	for id := range int64(testProducers) {
		if !r.produce(0, id, 0, at, nil) || r.produce(0, id, 1, at, nil) {
			t.Fatalf("producer %d is forgotten", id)
		}
	}
	r.outwaitRetries()
	r.produce(0, 1000, 0, at, nil)
	if len(*warnings) != 1 || !strings.Contains((*warnings)[0], "millrace.producer.memory.bytes") {
		t.Errorf("warnings: %q", *warnings)
	}
	if r.drop(0, 1); r.o.ProducerMemory.entries.Load() != 0 {
		t.Errorf("%d entries stay charged without a log", r.o.ProducerMemory.entries.Load())
	}
}

func TestAFollowerAndItsRestartsFitACrowd(t *testing.T) {
	r := newCrowdRig(t)
	wantEntries := func(when string, want int) {
		t.Helper()
		l := r.e.Logs()[0]
		if l.producers.Len() != want || r.o.ProducerMemory.entries.Load() != int64(want) || l.stable.Producers != nil && l.stable.Producers.Len() > want {
			t.Fatalf("%s: the head has %d entries instead of %d, or the count or the stable state differs", when, l.producers.Len(), want)
		}
		if r.produce(0, 0, 0, r.clock, ErrTooManyProducers); !r.produce(0, 499, 0, r.clock, nil) {
			t.Fatalf("%s: the newest producer is forgotten", when)
		}
	}
	r.followCrowd(500, r.clock)
	wantEntries("after following", testProducers*5/4)
	r.crash()
	r.open()
	wantEntries("after a replay", testProducers*5/4)
	r.work()
	must.Get(r.e.shards[0].writer.round(^uint64(0)))
	wantEntries("after a checkpoint", testProducers*5/4)
	r.crash()
	r.o.ProducerMemory = NewProducerMemory(testProducers / 2 * producerBytes)
	r.open()
	wantEntries("with half of the memory", testProducers*5/8)
}

func TestCopiedHistoryLeavesRoomAndIsNotStoredTwice(t *testing.T) {
	r := newCrowdRig(t)
	then := r.clock.Add(-time.Hour)
	r.followCrowd(500, then)
	r.produce(0, 0, 0, then, ErrTooManyProducers) // a retry of an evicted producer
	r.produce(0, 1, 1, r.clock, nil)
	r.produce(0, 1000, 0, then, nil)
	r.outwaitRetries()
	r.produce(0, 0, 1, then, nil)
}
