package tune

import "testing"

// commitAll lets the tuner decide for n groups of a device on which each way takes so long, in nanoseconds. It returns how many
// were written with RWF_DSYNC.
func commitAll(t *Sync, n int, dsync, flush int64) (dsyncs int) {
	for range n {
		took, durable := flush, t.WantsDsync(4096)
		if durable {
			dsyncs++
			took = dsync
		}
		t.Observe(4096, durable, took)
	}
	return dsyncs
}

func TestTheFasterWayToCommitIsFound(t *testing.T) {
	tuner := NewSync()
	if commitAll(&tuner, 2*syncSamples, 500_000, 100_000); !tuner.useFlush {
		t.Fatal("the first load has not shown that a flush is faster")
	}
	if n := commitAll(&tuner, syncPeriod, 500_000, 100_000); n > 0 {
		t.Errorf("%d of %d went the slow way before the next look", n, syncPeriod)
	}
	// A tenth is not worth a change.
	if commitAll(&tuner, 4*syncPeriod, 90_000, 100_000); !tuner.useFlush {
		t.Error("changed for a tenth")
	}
	if commitAll(&tuner, 2*syncPeriod, 50_000, 100_000); tuner.useFlush {
		t.Error("the device has changed, the way has not")
	}
	if n := tuner.switches.Load(); n != 2 {
		t.Errorf("%d changes", n)
	}
}
