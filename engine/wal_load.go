package engine

import (
	"sync/atomic"
	"time"
)

const (
	// busyRate is the bytes a second from which on a WAL is busy. Background work that would compete with commits then holds back.
	busyRate = 1 << 20
	// busyWindow is the time over which that rate is measured.
	busyWindow = 10 * time.Second
)

// walPoint is how many bytes a WAL has taken at some time.
type walPoint struct {
	at    time.Time
	bytes uint64
}

func (s *Shard) walPoint() walPoint { return walPoint{s.e.now(), s.stats.walBytes.Load()} }

// walLoad tells a busy shard from a quiet one. Only the checkpointer's thread measures.
type walLoad struct {
	busy  atomic.Bool // the last window has reached busyRate, or the present one has the bytes for that already
	began walPoint    // of the present window
}

func (w *walLoad) measure(now walPoint) {
	passed := now.at.Sub(w.began.at).Abs()
	busy := float64(now.bytes-w.began.bytes) >= busyRate*max(passed, busyWindow).Seconds()
	if busy || passed >= busyWindow {
		w.busy.Store(busy)
	}
	if passed >= busyWindow {
		w.began = now
	}
}
