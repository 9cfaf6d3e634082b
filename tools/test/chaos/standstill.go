package main

import (
	"context"
	"errors"
	"time"
)

// errStoodStill is returned if the run has no result.
var errStoodStill = errors.New("the processes stood still: what timed out says nothing of the cluster; run it again")

// standstillMin is longer than a busy machine delays this process.
const standstillMin = 5 * time.Second

// watchEvery is the time between two looks at the clock.
const watchEvery = 100 * time.Millisecond

// watchStandstill detects that this process did not run for a while, because it or the whole machine was suspended,
// probably with the nodes. Any timeout may have expired in that time.
func (t *test) watchStandstill(ctx context.Context) {
	for ctx.Err() == nil {
		began := time.Now()
		t.sleep(ctx, watchEvery)
		took := time.Since(began)
		if late := int64(took - watchEvery); late > t.late.Load() {
			t.late.Store(late)
		}
		if took > standstillMin {
			t.stoodStill.Store(true)
			t.o.log.Warn("the processes stood still", "for", took.Round(time.Second))
		}
	}
}

// lateness returns the longest delay of this process since the last call. The nodes' disks were as late, because it serves them.
func (t *test) lateness() time.Duration { return time.Duration(t.late.Swap(0)) }
