package engine

import (
	"testing"

	"millrace/engine/internal/tune"
	"millrace/engine/internal/wal"
)

func TestATrialEndsInKeptFilesToo(t *testing.T) {
	const n = 4096 // eight comparisons
	tuner, file, dsyncs := tune.NewSync(), wal.NewKept(nil, "", 0, &keptFile{}), 0
	for range n {
		g := &group{file: file, commits: []*commit{nil}, bytes: 4096, flush: true, dsync: tuner.WantsDsync(4096)}
		took := int64(500_000)
		if g.dsync {
			dsyncs++
			took = 100_000
		}
		g.reportTo(&tuner, took)
	}
	if dsyncs < n*9/10 {
		t.Errorf("only %d of %d groups went the fast way", dsyncs, n)
	}
}
