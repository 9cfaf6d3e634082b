package engine

import (
	"context"
	"errors"
	"testing"
	"time"

	"millrace/engine/disk/simdisk"
	"millrace/engine/format"
	"millrace/engine/internal/window"
)

// closeInTime stops an engine whose stop may take as long as it wants, but not for ever.
func closeInTime(t *testing.T, e *Engine) {
	t.Helper()
	closed := make(chan error, 1)
	go func() { closed <- e.Close(context.Background()) }()
	select {
	case err := <-closed:
		if err != nil {
			t.Fatal(err)
		}
	case <-time.After(20 * time.Second):
		t.Fatal("the stop never ends")
	}
}

// TestCloseOnAFullDisk: with ring and WAL full and no room for segments a clean stop ends all the same, and everything comes back.
func TestCloseOnAFullDisk(t *testing.T) {
	sim := simdisk.New(1)
	o := byHand(t, sim)
	o.RingBytes, o.WALFileBytes, o.WALBytes, o.chunkBytes = 64<<10, 64<<10, 192<<10, 16<<10
	e, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	logs, err := e.CreateLogs([]LogSpec{{TopicID: TopicID{1}, Topic: "t"}})
	if err != nil {
		t.Fatal(err)
	}
	l, s := logs[0], e.shards[0]
	free, total, _ := sim.Statfs("/")
	sim.SetCapacity(total - free)
	raw, h := testBatch(1, string(make([]byte, 9000)), 1)
	want := make(map[int64][]byte)
	for refused := 0; refused < 100; {
		r, err := l.Append(AppendRequest{Batch: raw, Header: h})
		switch {
		case errors.Is(err, ErrBusy), errors.Is(err, ErrDiskFull):
			refused++
		case err != nil:
			t.Fatal(err)
		default:
			want[r.BaseOffset] = raw
		}
		s.Poll()
		s.moves.step()
	}
	// Records other than batches have the last of the room.
	for epoch, refused := int32(1), 0; refused < 100; {
		if err := l.BeginEpoch(epoch); err == nil {
			epoch++
		} else if refused++; !errors.Is(err, ErrBusy) {
			t.Fatal(err)
		}
		s.Poll()
		s.moves.step()
	}
	closeInTime(t, e)
	sim.Crash(simdisk.Policy{})
	sim.SetCapacity(1 << 40)
	if e, err = Open(o); err != nil {
		t.Fatal(err)
	}
	defer e.release()
	checkDense(t, e.Logs()[0], want)
}

// TestNotIdleBeforeEverybodyKnows: a stop that took the shard for idle while its last commit was being told would leave a commit that is
// written and not flushed as it is, and then wait for a Mark that never covers it.
func TestNotIdleBeforeEverybodyKnows(t *testing.T) {
	t.Parallel()
	e := mustOpen(t, testOptions(t))
	defer mustClose(t, e)
	l := mustCreate(t, e, "t", 1)[0]
	s := e.shards[0]
	told := make(chan bool, 1)
	l.SetObserver(observerFunc(func(*Log) {
		s.mu.Lock()
		defer s.mu.Unlock()
		select {
		case told <- s.commits.idle():
		default:
		}
	}))
	raw, h := testBatch(1, "v", 1)
	appendOne(t, l, raw, h)
	if <-told {
		t.Error("idle, and a log is only just hearing of its records")
	}
}

// TestStopDoesNotWaitForRetention: retention may have its record on the device when the stop begins. The threads that would bring the segments up to
// that end with it.
func TestStopDoesNotWaitForRetention(t *testing.T) {
	e := mustOpen(t, testOptions(t))
	l := mustCreate(t, e, "t", 1)[0]
	raw, h := testBatch(1, "v", 1)
	appendOne(t, l, raw, h)
	durable, stable, answer := newWaiter(), newWaiter(), make(chan error, 1)
	op := logOp{kind: format.RecordStartOffset, base: 1, done: stable}
	if _, err := l.tryChange(op, durable, func() (bool, error) { return true, nil }); err != nil {
		t.Fatal(err)
	}
	e.background(func(quit <-chan struct{}) {
		<-quit
		answer <- errors.Join(e.await(durable), e.await(stable))
	})
	closeInTime(t, e)
	if err := <-answer; err != nil && !errors.Is(err, ErrClosed) {
		t.Fatal(err)
	}
}

// TestLastRoundEndsInTime: moving thousands of logs takes longer than a stop may. What is left over is in the WAL.
func TestLastRoundEndsInTime(t *testing.T) {
	e, logs, step := smallDisk(t, 1<<40, 3*roundLogsMax)
	raw, h := testBatch(1, "v", 1)
	for _, l := range logs {
		if _, err := l.Append(AppendRequest{Batch: raw, Header: h}); err != nil {
			t.Fatal(err)
		}
		step()
	}
	for logs[len(logs)-1].DurableEnd() == 0 {
		step()
	}
	ctx, timeIsOver := context.WithCancel(t.Context())
	e.o.onWindow = func(window.ID) { timeIsOver() }
	w := e.shards[0].checkpointer
	if err := w.finalRound(ctx); err != nil {
		t.Fatal(err)
	}
	left := 0
	for _, l := range logs {
		if l.dirtyLSN != 0 {
			left++
		}
	}
	if left == 0 || left == len(logs) {
		t.Errorf("%d of %d logs are left for the next start", left, len(logs))
	}
	o := e.o
	e.Abandon()
	e, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	defer e.Abandon()
	for _, l := range e.Logs() {
		if l.DurableEnd() != 1 {
			t.Fatalf("%v ends at %d", l.id, l.DurableEnd())
		}
	}
}
