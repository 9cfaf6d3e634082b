package delivery

import (
	"testing"
	"time"

	"millrace/broker/config"
	"millrace/broker/coordinator/group/record"
	"millrace/broker/coordinator/share"
	"millrace/broker/protocol/errcode"
	"millrace/broker/replica"
	"millrace/internal/testkit/eventually"
)

// The tests with partitions are in package broker.

// loadedQueue returns a queue with a state, in a set whose clock is *now.
func loadedQueue(now *time.Time, o Options, state record.ShareState) (*Shares, *Queue) {
	o.Now = func() time.Time { return *now }
	o.Settings = func(string) config.ShareGroup {
		return config.ShareGroup{MaxDeliveries: 5, MaxLocks: 100, DeadLetterTopic: "dead"}
	}
	s := New(o)
	q := &Queue{of: s, o: &s.o, usedAt: *now}
	s.queues[q.key], s.order = q, append(s.order, q)
	q.loaded(&state)
	s.Tick()
	return s, q
}

func TestTickLeavesAnIdleQueueAloneUntilItIsDropped(t *testing.T) {
	now := time.Unix(1000, 0)
	s, q := loadedQueue(&now, Options{}, record.ShareState{})
	q.mu.Lock()
	done := make(chan struct{}, 1)
	go func() { s.Tick(); done <- struct{}{} }()
	eventually.True(t, "the tick ends without the queue's lock", func() bool { return len(done) > 0 })
	<-done // len does not order the tick's read of now before the write below
	q.mu.Unlock()
	now = now.Add(idleTime + time.Second)
	if s.Tick(); len(s.queues) > 0 {
		t.Error("the queue is kept")
	}
}

func TestTickVisitsAQueueUntilItsStateIsSaved(t *testing.T) {
	now := time.Unix(1000, 0)
	var buried func(int64)
	var writes []func(Answer)
	s, _ := loadedQueue(&now, Options{
		WriteDead: func(_ string, _ *replica.Partition, _ []share.Dead, done func(int64)) { buried = done },
		Ask:       func(_ *Question, done func(Answer)) { writes = append(writes, done) },
	}, record.ShareState{Runs: []record.ShareRun{{State: int8(share.Archiving)}}})
	if buried == nil {
		t.Fatal("the dead letter of the loaded state is not written")
	}
	buried(1)
	writes[0](Answer{Code: errcode.CoordinatorNotAvailable})
	if s.Tick(); len(writes) != 2 {
		t.Fatalf("%d writes: the failed one is not repeated", len(writes))
	}
	writes[1](Answer{})
	if s.Tick(); len(s.busy) > 0 {
		t.Error("the idle queue is still visited")
	}
}
