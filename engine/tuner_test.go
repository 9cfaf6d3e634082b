package engine

import "testing"

// commitAll lets the tuner decide for n groups of a device on which each way takes so long, in nanoseconds. It returns how many
// were written with RWF_DSYNC.
func commitAll(t *syncTuner, n int, dsync, flush int64) (dsyncs int) {
	return commitTo(&walFile{}, t, n, dsync, flush)
}

// commitTo is commitAll for groups in the file w.
func commitTo(w *walFile, t *syncTuner, n int, dsync, flush int64) (dsyncs int) {
	for range n {
		g := &group{file: w, commits: []*commit{nil}, bytes: 4096, flush: true, dsync: t.wantsDsync(4096)}
		took := flush
		if g.dsync {
			dsyncs++
			took = dsync
		}
		t.observe(g, took)
	}
	return dsyncs
}

func TestTheFasterWayToCommitIsFound(t *testing.T) {
	tuner := newSyncTuner()
	if commitAll(&tuner, 2*tunerSamples, 500_000, 100_000); !tuner.useFlush {
		t.Fatal("the first load has not shown that a flush is faster")
	}
	if n := commitAll(&tuner, tunerPeriod, 500_000, 100_000); n > 0 {
		t.Errorf("%d of %d went the slow way before the next look", n, tunerPeriod)
	}
	// A tenth is not worth a change.
	if commitAll(&tuner, 4*tunerPeriod, 90_000, 100_000); !tuner.useFlush {
		t.Error("changed for a tenth")
	}
	if commitAll(&tuner, 2*tunerPeriod, 50_000, 100_000); tuner.useFlush {
		t.Error("the device has changed, the way has not")
	}
	if n := tuner.switches.Load(); n != 2 {
		t.Errorf("%d changes", n)
	}
}

func TestATrialEndsInKeptFilesToo(t *testing.T) {
	tuner := newSyncTuner()
	const n = 8 * tunerPeriod
	if dsyncs := commitTo(&walFile{kept: &keptFile{}}, &tuner, n, 100_000, 500_000); dsyncs < n*9/10 {
		t.Errorf("only %d of %d groups went the fast way", dsyncs, n)
	}
}
