package engine

import (
	"errors"
	"math"
	"runtime"
	"sync"
	"testing"
	"time"

	"millrace/engine/batch"
	"millrace/engine/producer"
	"millrace/internal/testkit/must"
)

const (
	// testProducers is how many producers with one batch fill the limit of a crowdRig.
	testProducers = 400
	testLimit     = testProducers * producerBytes
	testCapacity  = 2 * testLimit / producerBytesMax
)

// The logs of a crowdRig. The first two are partitions of one topic, and each other has its own.
const (
	crowdLog = iota
	crowdLog2
	serviceLog
	otherLog
)

// crowdRig is an engine with a small ProducerMemory.
type crowdRig struct{ *keptRig }

func newCrowdRig(t *testing.T) crowdRig {
	r := crowdRig{newKeptRig(t, 0, func(o *Options) { o.ProducerMemory = NewProducerMemory(testLimit) })}
	must.Get(r.e.CreateLogs([]LogSpec{
		{TopicID: TopicID{1}, Topic: "crowd"},
		{TopicID: TopicID{1}, Topic: "crowd", Partition: 1},
		{TopicID: TopicID{2}, Topic: "service"},
		{TopicID: TopicID{3}, Topic: "other"},
	}))
	return r
}

func producerBatch(offset, id int64, sequence int32, at time.Time) []byte {
	b := batch.NewBuilder(offset, 0)
	b.SetProducer(id, 0, sequence)
	b.Append(at.UnixMilli(), nil, []byte("x"), nil)
	return b.Build()
}

func (r crowdRig) offer(log int, id int64, sequence int32, at time.Time) (AppendResult, error) {
	raw := producerBatch(0, id, sequence, at)
	defer r.workAt(id)
	return r.e.Logs()[log].Append(AppendRequest{Batch: raw, Header: must.Get(batch.ParseHeader(raw))})
}

// workAt keeps the ring from filling.
func (r crowdRig) workAt(id int64) {
	if id%100 == 0 {
		r.work()
	}
}

// produce appends a client's batch, which must end with the error want. It reports whether the batch is a duplicate.
func (r crowdRig) produce(log int, id int64, sequence int32, at time.Time, want error) bool {
	r.t.Helper()
	a, err := r.offer(log, id, sequence, at)
	if !errors.Is(err, want) {
		r.t.Fatalf("log %d, producer %d, sequence %d: %v, want %v", log, id, sequence, err, want)
	}
	return a.Duplicate
}

// fill appends a batch of new producers from an id on until one is refused, and returns how many were not.
func (r crowdRig) fill(log int, from int64, at time.Time) (n int64) {
	r.t.Helper()
	for ; n <= 2*testCapacity; n++ {
		if _, err := r.offer(log, from+n, 0, at); errors.Is(err, ErrTooManyProducers) {
			return n
		} else if err != nil {
			r.t.Fatal(err)
		}
	}
	r.t.Fatal("no producer is refused")
	return 0
}

// follow gives a log a batch of each of n producers from an id on, as its leader would.
func (r crowdRig) follow(log int, from, n int64, sequence int32, at time.Time) {
	l := r.e.Logs()[log]
	for id := from; id < from+n; id++ {
		end := l.AppendedEnd()
		must.OK(r.t, l.AppendAt(end, producerBatch(end, id, sequence, at), end))
		r.workAt(id)
	}
	r.work()
}

// wantKnown checks that n producers from an id on can repeat their newest batch, and send the next.
func (r crowdRig) wantKnown(log int, from, n int64, newest int32, at time.Time) {
	r.t.Helper()
	for id := from; id < from+n; id++ {
		if !r.produce(log, id, newest, at, nil) || r.produce(log, id, newest+1, at, nil) {
			r.t.Fatalf("log %d has forgotten producer %d", log, id)
		}
	}
}

// wantBounded checks the capacity in the heads and the stable states, and the count.
func (r crowdRig) wantBounded(when string, capacity int64) {
	r.t.Helper()
	var head, stable, bytes int64
	for _, l := range r.e.Logs() {
		head, stable = head+countOf(l.producers).beyondFew(), stable+countOf(l.stable.Producers).beyondFew()
		bytes += countOf(l.producers).bytes()
	}
	if u := r.o.ProducerMemory.Usage(); head > capacity || stable > capacity || u.Bytes != bytes {
		r.t.Fatalf("%s: %d entries in the heads, %d in the stable states, a capacity of %d; %d bytes count as %d", when, head, stable, capacity, bytes, u.Bytes)
	}
}

func (r crowdRig) restart() {
	r.work()
	r.crash()
	r.open()
}

func (r crowdRig) outwaitRetries() {
	r.e.ApplyRetention()
	r.rest(crowdedMillis * time.Millisecond)
	r.e.ApplyRetention()
}

func TestALeaderRefusesTheCrowdAndKeepsItsProducers(t *testing.T) {
	r := newCrowdRig(t)
	yesterday := r.clock.Add(-24 * time.Hour)
	if n := r.fill(crowdLog, 0, yesterday); n != testProducers {
		t.Fatalf("%d producers fit, not %d", n, testProducers)
	}
	if u, want := r.o.ProducerMemory.Usage(), (ProducerUsage{Bytes: testLimit, Limit: testLimit, Crowd: "crowd", Refused: 1}); u != want {
		t.Errorf("%+v, want %+v", u, want)
	}
	// Each producer grows to its full size, and a second crowd takes what it can.
	r.wantKnown(crowdLog, 0, testProducers, 0, yesterday)
	second := r.fill(otherLog, 1000, yesterday)
	const instances = producersFew + testCapacity/40
	for id := range int64(instances) {
		r.produce(serviceLog, 2000+id, 0, yesterday, nil)
	}
	r.restart()
	r.e.ApplyRetention()
	r.wantBounded("after a restart", testCapacity)
	r.wantKnown(crowdLog, 0, testProducers, 1, yesterday)
	r.wantKnown(otherLog, 1000, second, 0, yesterday)
	r.wantKnown(serviceLog, 2000, instances, 0, yesterday)

	r.produce(crowdLog, 3000, 0, r.clock, ErrTooManyProducers)
	r.o.ProducerMemory.SetLimit(3 * testLimit)
	r.produce(crowdLog, 3000, 0, r.clock, nil)
	r.o.ProducerMemory.SetLimit(testLimit)
	r.produce(crowdLog, 3001, 0, r.clock, ErrTooManyProducers)
	r.outwaitRetries()
	r.produce(crowdLog, 3001, 0, r.clock, nil)

	r.fill(crowdLog, 4000, r.clock)
	if r.crash(); r.o.ProducerMemory.Usage().Bytes != 0 || len(r.o.ProducerMemory.topics) != 0 {
		t.Errorf("a closed engine is still charged: %+v", r.o.ProducerMemory.Usage())
	}
	r.open()
	if r.drop(0, 1); r.o.ProducerMemory.Usage().Bytes != 0 || len(r.o.ProducerMemory.topics) != 0 {
		t.Errorf("a dropped log is still charged: %+v", r.o.ProducerMemory.Usage())
	}
}

func TestACrowdIsRefusedBeforeALargerService(t *testing.T) {
	const instances = testProducers * 2 / 5 // with several batches they take two thirds of the limit
	r := newCrowdRig(t)
	r.follow(serviceLog, 0, instances, 0, r.clock)
	for sequence := range int32(4) {
		r.e.ApplyRetention()
		r.rest(recentHalfMillis * time.Millisecond)
		r.wantKnown(serviceLog, 0, instances, sequence, r.clock)
	}
	if n := r.fill(crowdLog, 1000, r.clock); n >= instances {
		t.Fatalf("the crowd has got %d producers", n)
	}
	for id := range int64(producersFew) {
		r.produce(serviceLog, 2000+id, 0, r.clock, nil)
	}
}

func TestTimestampsEvictNoProducerThatFits(t *testing.T) {
	r := newCrowdRig(t)
	yesterday := r.clock.Add(-24 * time.Hour)
	r.follow(crowdLog, 0, testProducers-1, 0, yesterday)
	r.e.ApplyRetention()
	r.restart()
	r.produce(crowdLog, 1000, 0, yesterday, nil)
	r.wantKnown(crowdLog, 0, testProducers-1, 0, yesterday)
}

func TestAFollowerAndItsRestartsFitACrowd(t *testing.T) {
	const crowd, instances = 3 * testCapacity, 3 * producersFew
	r := newCrowdRig(t)
	at, yesterday := r.clock, r.clock.Add(-24*time.Hour)
	check := func(when string, capacity int64) {
		t.Helper()
		r.work()
		r.wantBounded(when, capacity)
		for _, log := range []int{crowdLog, crowdLog2} {
			r.produce(log, 0, 0, at, ErrTooManyProducers)
			if !r.produce(log, crowd-capacity/4, 0, at, nil) {
				t.Fatalf("%s: log %d has forgotten one of its newest producers", when, log)
			}
		}
		for id := range int64(instances) {
			if !r.produce(serviceLog, id, 0, yesterday, nil) {
				t.Fatalf("%s: producer %d of the service is forgotten", when, id)
			}
		}
	}
	// The second partition and the service find the capacity used up by a log that gets no more batches.
	r.follow(crowdLog, 0, crowd, 0, at)
	r.follow(crowdLog2, 0, crowd, 0, at)
	r.follow(serviceLog, 0, instances, 0, yesterday)
	for id := range int64(2 * producersFew) {
		r.produce(otherLog, id, 0, at, nil)
	}
	check("after following", testCapacity)
	r.restart()
	check("after a replay", testCapacity)
	must.Get(r.e.shards[0].checkpointer.round(^uint64(0)))
	check("after a checkpoint", testCapacity)
	r.crash()
	r.o.ProducerMemory = NewProducerMemory(testLimit / 2)
	r.open()
	check("with half of the memory", testCapacity/2)
}

func TestCopiedHistoryLeavesRoomAndIsNotStoredTwice(t *testing.T) {
	const crowd = 3 * testCapacity
	r := newCrowdRig(t)
	then := r.clock.Add(-time.Hour)
	r.follow(crowdLog, 0, crowd, 0, then)
	r.produce(crowdLog, 0, 0, then, ErrTooManyProducers) // a retry of an evicted producer
	r.produce(crowdLog, 1, 1, then, nil)                 // its next batch
	r.produce(crowdLog, 2, 0, r.clock, nil)
	r.produce(crowdLog, crowd, 0, then, nil)
	r.outwaitRetries()
	r.produce(crowdLog, 0, 0, then, nil)
}

// Each directory evicts from the logs of the other while that one appends.
func TestDirectoriesShareTheMemoryForProducers(t *testing.T) {
	m := NewProducerMemory(testLimit)
	rigs := []crowdRig{newCrowdRig(t), newCrowdRig(t)}
	var following sync.WaitGroup
	for _, r := range rigs {
		r.o.ProducerMemory = m
		r.restart()
		following.Go(func() { r.follow(crowdLog, 0, 3*testCapacity, 0, r.clock) })
	}
	following.Wait()
	rigs[0].e.ApplyRetention()
	var entries int64
	for _, r := range rigs {
		entries += countOf(r.e.Logs()[crowdLog].producers).beyondFew()
		if !r.produce(crowdLog, 3*testCapacity-testCapacity/4, 0, r.clock, nil) {
			t.Error("a directory has forgotten one of its newest producers")
		}
	}
	if entries != m.entries || entries > testCapacity {
		t.Errorf("%d entries count as %d, and the capacity is %d", entries, m.entries, testCapacity)
	}
}

// The heap of two states is measured at several sizes, because a map doubles.
func TestProducersTakeNoMoreThanTheyAreCharged(t *testing.T) {
	heap := func() int64 {
		var s runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&s)
		return int64(s.HeapAlloc)
	}
	for batches, charged := range map[int32]int64{1: producerBytes, 7: producerBytesMax} {
		least, most := int64(math.MaxInt64), int64(0)
		for _, n := range []int64{40_000, 50_000, 62_000} {
			before, states := heap(), [2]*producer.State{producer.New(), producer.New()}
			for _, s := range states {
				for i := range n * int64(batches) {
					s.Apply(batch.Header{BaseOffset: i, ProducerID: i % n, BaseSequence: int32(i / n), NumRecords: 1})
				}
			}
			each := (heap() - before) / n
			least, most = min(least, each), max(most, each)
			if got := countOf(states[0].Clone()).bytes(); got != n*charged {
				t.Errorf("%d producers with %d batches are charged %d bytes", n, batches, got)
			}
			runtime.KeepAlive(states)
		}
		t.Logf("a producer with %d batch(es) takes %d to %d bytes", batches, least, most)
		if most > charged {
			t.Errorf("it is charged only %d", charged)
		}
	}
}
