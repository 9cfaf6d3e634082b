package inflight

import (
	"math"
	"testing"
	"time"

	"millrace/broker/protocol/errcode"
	"millrace/engine/batch"
	"millrace/engine/producer"
)

const (
	stored    = errcode.None
	gap       = errcode.OutOfOrderSequenceNumber
	notLeader = errcode.NotLeaderOrFollower
)

// leader is one connection to the leader of a partition. Each batch has one record.
type leader struct {
	t         *testing.T
	memory    Memory
	state     *producer.State
	now       time.Time
	epoch     int32
	followers []int32
}

func newLeader(t *testing.T) *leader {
	return &leader{t: t, state: producer.New(), now: time.Unix(1, 0)}
}

func (l *leader) TakesOnTrust(h *batch.Header) bool { return !l.state.Knows(h.ProducerID) }
func (l *leader) LeaderEpoch() (int32, bool)        { return l.epoch, true }
func (l *leader) Followers() (others, isr []int32)  { return l.followers, nil }

// refuse gives a batch an error that does not depend on its sequence.
func (l *leader) refuse(code int16, sequence int32) {
	l.memory.After(Key{}, &batch.Header{BaseSequence: sequence}, code, l, l.now)
}

// expect sends batches, and checks the error of each.
func (l *leader) expect(want int16, sequences ...int32) {
	l.t.Helper()
	for _, s := range sequences {
		if got := l.append(batch.Header{BaseSequence: s}); got != want {
			l.t.Fatalf("sequence %d: error %d, want %d", s, got, want)
		}
	}
}

func (l *leader) before(h batch.Header) int16 {
	if !l.memory.Any() {
		return errcode.None
	}
	return l.memory.Before(Key{}, &h, l, func() time.Time { return l.now })
}

// fill refuses batches in other partitions until the memory is full.
func (l *leader) fill() {
	for i := range int32(entriesMax) {
		l.memory.After(Key{Partition: i + 1}, &batch.Header{}, notLeader, nil, l.now)
	}
}

func (l *leader) append(h batch.Header) int16 {
	if code := l.before(h); code != errcode.None {
		return code
	}
	v, err := l.state.Check(h, l.epoch, nil)
	if err != nil {
		return l.memory.After(Key{}, &h, gap, l, l.now)
	}
	if !v.Duplicate {
		l.state.Apply(h)
	}
	return stored
}

func TestBatchesBehindARefusedOneGetItsError(t *testing.T) {
	for _, code := range []int16{notLeader, errcode.NotEnoughReplicas, errcode.KafkaStorageError, errcode.UnknownTopicOrPartition} {
		l := newLeader(t)
		l.expect(stored, math.MaxInt32-1)
		l.refuse(code, math.MaxInt32)
		l.now = l.now.Add(10 * keptFor)
		l.expect(code, 0, 1)
		l.expect(stored, math.MaxInt32-1, math.MaxInt32, 0, 1)
		if l.memory.Any() {
			t.Error("the refusal is kept after the producer has resumed")
		}
	}
}

func TestRealGapIsReported(t *testing.T) {
	l := newLeader(t)
	l.expect(stored, 0)
	l.expect(gap, 2)
	l.refuse(errcode.MessageTooLarge, 1)
	l.expect(gap, 2)
	l.refuse(notLeader, 1)
	l.expect(notLeader, 2, 3)
	l.expect(gap, 2, 3)
}

func TestProducerReturnsFromAnotherLeader(t *testing.T) {
	l := newLeader(t)
	l.refuse(notLeader, 0)
	l.state.Apply(batch.Header{})
	l.expect(stored, 1, 2)
	if l.memory.Any() {
		t.Error("the refusal is kept")
	}
}

func TestUnknownProducerIsHeldBackForALimitedTime(t *testing.T) {
	l := newLeader(t)
	l.refuse(notLeader, math.MaxInt32)
	l.now = l.now.Add(keptFor - 1)
	l.expect(notLeader, 1, 0, 0)
	l.now = l.now.Add(1)
	l.expect(stored, 0)
}

func TestFirstGapAfterTwoElectionsIsRetriable(t *testing.T) {
	l := newLeader(t)
	l.expect(stored, 0)
	l.epoch = 2
	l.expect(gap, 2) // the only replica never truncates
	l.followers = []int32{2}
	for range 2 {
		l.expect(notLeader, 2, 3)
		l.expect(gap, 2, 3)
		l.epoch++
	}
}

func TestFullMemoryReportsNoGapForALimitedTime(t *testing.T) {
	l := newLeader(t)
	l.expect(stored, 0)
	l.fill()
	l.refuse(notLeader, 1)
	if len(l.memory.runs) != entriesMax {
		t.Errorf("%d refusals are kept", len(l.memory.runs))
	}
	l.now = l.now.Add(keptFor - 1)
	l.expect(notLeader, 2)
	l.now = l.now.Add(1)
	l.expect(gap, 2)
}

func TestFirstBatchIsNotOvertakenInAFullMemory(t *testing.T) {
	for _, code := range []int16{notLeader, errcode.NotEnoughReplicas, errcode.KafkaStorageError, errcode.CorruptMessage} {
		l := newLeader(t)
		l.fill()
		l.refuse(code, 0)
		l.expect(tryAgain, 1, 2)
		clear(l.memory.runs) // the other partitions have resumed
		l.expect(tryAgain, 3)
		if got := l.before(batch.Header{ProducerID: batch.NoProducerID, BaseSequence: batch.NoSequence, ProducerEpoch: -1}); got != stored {
			t.Errorf("a batch without a producer gets the error %d", got)
		}
		l.expect(stored, 0, 1, 2, 3)
		l.now = l.now.Add(keptFor)
		if l.expect(stored, 4, 5); l.memory.Any() {
			t.Error("the overflow is remembered for ever")
		}
	}
}

// The log has let the producer expire, so its oldest batch does not have the sequence 0.
func TestExpiredProducerResumesAfterAnOverflow(t *testing.T) {
	l := newLeader(t)
	l.fill()
	l.refuse(notLeader, 7)
	l.now = l.now.Add(keptFor - 1)
	l.expect(tryAgain, 8, 7)
	l.now = l.now.Add(tidyPause) // the first overflow is over, and the other runs have expired
	l.expect(tryAgain, 8)
	if got := l.before(batch.Header{BaseSequence: 7}); got != stored { // the request then waits, for example for room
		t.Fatalf("the oldest batch gets the error %d", got)
	}
	l.expect(stored, 7, 8)
}

func TestRunThatMakesRoomIsNotOvertaken(t *testing.T) {
	l := newLeader(t)
	l.refuse(notLeader, 0)
	l.now = l.now.Add(keptFor)
	l.fill()
	l.expect(tryAgain, 1)
	l.expect(stored, 0, 1)
}

func TestTruncatedFirstBatchIsNotOvertaken(t *testing.T) {
	l := newLeader(t)
	l.expect(stored, 0)
	l.memory.FailedAfterAppend()
	l.state = producer.New()
	l.expect(tryAgain, 1, 2)
	l.expect(stored, 0, 1, 2)
}

func TestBatchesBehindOneThatMayBeSentAgainAreRefusedOnce(t *testing.T) {
	for _, code := range []int16{errcode.MessageTooLarge, errcode.CorruptMessage} {
		for _, again := range [][]int32{{0, 1, 2, 3}, {2, 3}} { // the client splits the batch, or gives it up
			l := newLeader(t)
			l.memory.After(Key{}, &batch.Header{LastOffsetDelta: 1}, code, l, l.now)
			l.expect(tryAgain, 2, 3)
			l.expect(stored, again...)
		}
	}
}
