package engine

import (
	"errors"
	"slices"
	"testing"

	"millrace/engine/disk/simdisk"
	"millrace/internal/testkit/teardown"
)

// handDriven returns a log of an engine that works only when the test calls it, and that is at rest.
func handDriven(t *testing.T) *Log {
	t.Helper()
	o := byHand(t, simdisk.New(1))
	o.RingBytes = 4 * int64(o.CommitBytesMax)
	e, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	teardown.Add(t, e.Abandon)
	l := mustCreate(t, e, "t", 1)[0]
	for range 10 {
		e.StepBackground() // makes the WAL's files
	}
	for e.Step() {
	}
	if err := l.s.moves.mover.moveLog(l); err != nil { // applies the log's creation
		t.Fatal(err)
	}
	return l
}

// The driver wakes the mover whenever the ring is short of slabs. If the mover woke the driver whatever it had done, both
// would spin for as long as the device takes.
func TestTheMoverWakesTheDriverOnlyAfterProgress(t *testing.T) {
	l := handDriven(t)
	s := l.s
	wakes := func() bool {
		before, _ := s.Kicks()
		s.moves.step()
		after, _ := s.Kicks()
		return after != before
	}
	raw, h := testBatch(1, string(make([]byte, s.ring.SlabBytes()/4)), 1)
	for {
		_, err := l.Append(AppendRequest{Batch: raw, Header: h})
		if errors.Is(err, ErrBusy) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if s.ring.NumFree() > 0 {
		t.Fatal("the WAL was full before the ring")
	}
	if wakes() {
		t.Error("no batch is durable, and the mover woke the driver for a full ring")
	}
	s.moves.want(l)
	if wakes() {
		t.Error("no batch is durable, and the mover woke the driver for a queued log")
	}
	for s.e.Step() {
	}
	if !wakes() {
		t.Error("the mover has moved batches and did not wake the driver")
	}
}

func TestWorkedTellsProgressFromAnIdlePoll(t *testing.T) {
	l := handDriven(t)
	s := l.s
	s.Worked()
	if s.Poll(); s.Worked() {
		t.Error("a Poll of an idle shard counts as work")
	}
	raw, h := testBatch(1, "v", 1)
	appendOne(t, l, raw, h)
	if s.Poll(); !s.Worked() {
		t.Error("the submission of a group does not count as work")
	}
	for s.e.Step() {
	}
	if !s.Worked() {
		t.Error("the completion of a group does not count as work")
	}
	if s.Poll(); s.Worked() {
		t.Error("work counts twice")
	}
}

func TestAnnounceKicksOnceForBatchesThatAreWorthAGroup(t *testing.T) {
	l := handDriven(t)
	s := l.s
	raw, h := testBatch(1, "v", 1)
	kicks := func(what string, want uint64, appends int, always bool) {
		t.Helper()
		before, _ := s.Kicks()
		for range appends {
			if _, err := l.Append(AppendRequest{Batch: raw, Header: h, NoKick: true}); err != nil {
				t.Fatal(err)
			}
		}
		s.Announce(always)
		if after, _ := s.Kicks(); after-before != want {
			t.Errorf("%s: %d kicks, want %d", what, after-before, want)
		}
	}
	kicks("nothing was appended", 0, 0, false)
	kicks("the device is idle", 1, 10, false)
	kicks("the driver has not polled since", 0, 10, false)
	s.Poll()
	kicks("a larger group is in flight", 0, 1, false)
	kicks("followers wait for the batch", 1, 1, true)
	for s.e.Step() {
	}
	if l.AckEnd() != 22 {
		t.Errorf("%d of 22 records are acknowledged", l.AckEnd())
	}
}

// progressLog records the calls of an observer and of hooks.
type progressLog []string

func (p *progressLog) Progress(*Log) { *p = append(*p, "progress") }
func (p *progressLog) Deleted(*Log)  {}
func (p *progressLog) Notified()     { *p = append(*p, "notified") }
func (p *progressLog) Polled()       {}

func TestNotifiedFollowsTheObserversOfAGroup(t *testing.T) {
	first := handDriven(t)
	var calls progressLog
	raw, h := testBatch(1, "v", 1)
	logs := []*Log{first, mustCreate(t, first.e, "u", 1)[0]}
	first.s.SetHooks(&calls)
	for _, l := range logs {
		l.SetObserver(&calls)
		appendOne(t, l, raw, h)
	}
	for first.e.Step() {
	}
	if !slices.Equal(calls, progressLog{"progress", "progress", "notified"}) {
		t.Errorf("calls: %v", calls)
	}
}
