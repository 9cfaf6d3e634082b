package engine

import (
	"testing"
	"time"

	"millrace/engine/capacity"
	"millrace/engine/internal/tune"
	"millrace/engine/internal/wal"
)

func TestATrialEndsInKeptFilesToo(t *testing.T) {
	const n = 4096 // eight comparisons
	s, file, dsyncs := &Shard{tuner: tune.NewSync()}, wal.NewKept(nil, "", 0, &keptFile{}), 0
	for range n {
		g := &group{file: file, commits: []*commit{nil}, bytes: 4096, dsync: s.tuner.WantsDsync(4096)}
		took := int64(500_000)
		if g.dsync {
			dsyncs++
			took = 100_000
		}
		g.reportTo(s, took)
	}
	if dsyncs < n*9/10 {
		t.Errorf("only %d of %d groups went the fast way", dsyncs, n)
	}
}

func TestGroupsAreSmallOnlyWhileTheAdmissionHolds(t *testing.T) {
	q, file := newCommits(&Options{writeBytes: writeBytesMax}), wal.NewKept(nil, "", 0, &keptFile{})
	model := capacity.New(func() time.Duration { return 0 })
	share := func() int {
		q.divide(file, 1<<20, model.Limited(capacity.Commits))
		return q.share
	}
	before := share()
	model.Probe(capacity.Commits, 0)
	held := share()
	model.Abandon(capacity.Commits)
	if after := share(); before != 1<<20 || held != 256<<10 || after != before {
		t.Errorf("groups have %d bytes before the admission holds, %d meanwhile, and %d afterwards", before, held, after)
	}
}
