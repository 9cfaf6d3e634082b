package tune

import (
	"sync/atomic"
	"time"
)

// Wait decides whether an event loop writes small commits itself and waits for them, or leaves them to the queue.
//
// Waiting saves the wake-ups between the kernel's worker and the loop, and lets requests that arrive meanwhile share
// the next commit and one turn of the loop. The queue lets the loop serve other requests meanwhile. Which way takes
// more records depends on the load and on the free cores, so both are measured under load: a comparison is a series of
// time slices that belong to each way in turn.
//
// While the loop waits it serves no connection. The bounds below keep that short as long as the device answers. After a
// write that took waitHang, the queue writes everything for waitHangPause.
//
// The zero value uses the queue. Only the driver may call its methods, except for Chosen.
type Wait struct {
	waits  atomic.Bool   // the way in use between comparisons: the loop waits
	trying bool          // the current slice belongs to the other way
	until  int64         // end of the slice, or of the pause between two comparisons, unix nanoseconds; 0: none yet
	since  int64         // begin of the slice
	left   int           // slices left in this comparison; 0: pause
	pause  time.Duration // before the next comparison

	records  [2]int64 // acknowledged in this comparison; [1] by the other way
	nanos    [2]int64
	switches atomic.Uint64
}

const (
	waitSlice    = 20 * time.Millisecond
	waitSlices   = 12
	waitPauseMin = time.Second / 2
	waitPauseMax = 16 * time.Second
	// waitGain is by how many per cent the other way must be better to replace the one in use.
	waitGain = 4
	// waitBytesMax and waitFlushMax bound how long the loop waits: the size of a group, and the median time of durable writes.
	waitBytesMax = 256 << 10
	waitFlushMax = time.Millisecond
	// A write that takes waitHang makes the loop leave all writes to the queue for waitHangPause.
	waitHang      = 50 * time.Millisecond
	waitHangPause = 10 * time.Minute
	// waitRecordsMin is the load of a slice, in records, below which a comparison decides nothing.
	waitRecordsMin = 100
)

// Wants reports whether the loop should wait for the next small commit.
func (t *Wait) Wants() bool { return t.waits.Load() != t.trying }

// Chosen reports whether the loop waits between comparisons. Any thread may call it.
func (t *Wait) Chosen() bool { return t.waits.Load() }

// Waited notes that the loop waited for took nanoseconds, until now.
func (t *Wait) Waited(took, now int64) {
	if took < int64(waitHang) {
		return
	}
	if t.waits.CompareAndSwap(true, false) {
		t.switches.Add(1)
	}
	t.trying, t.left, t.pause = false, 0, 0
	t.until = now + int64(waitHangPause)
}

// Observe counts the records of a finished group.
func (t *Wait) Observe(records int, now int64) {
	if t.left > 0 {
		way := 0
		if t.trying {
			way = 1
		}
		t.records[way] += int64(records)
	}
	if now < t.until {
		return
	}
	t.endSlice(now)
}

// endSlice begins the next slice, and decides after the last one.
func (t *Wait) endSlice(now int64) {
	if t.left > 0 {
		way := 0
		if t.trying {
			way = 1
		}
		t.nanos[way] += now - t.since
		t.left--
		if t.left == 0 {
			t.decide()
			t.trying = false
			t.until = now + int64(t.pause)
			return
		}
		t.trying = !t.trying
	} else {
		t.left = waitSlices
		t.records, t.nanos = [2]int64{}, [2]int64{}
	}
	t.since, t.until = now, now+int64(waitSlice)
}

// decide compares the rates of both ways.
func (t *Wait) decide() {
	t.pause = min(max(2*t.pause, waitPauseMin), waitPauseMax)
	if min(t.records[0], t.records[1]) < waitRecordsMin*waitSlices/2 {
		t.pause = waitPauseMin
		return
	}
	used := float64(t.records[0]) / float64(t.nanos[0])
	other := float64(t.records[1]) / float64(t.nanos[1])
	if other*100 > used*(100+waitGain) {
		t.waits.Store(!t.waits.Load())
		t.switches.Add(1)
		t.pause = waitPauseMin
	}
}
