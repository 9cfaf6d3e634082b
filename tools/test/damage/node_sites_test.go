package damage

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"millrace/engine/format"
	"millrace/internal/testkit/must"
)

const (
	wal           = "WAL"
	snapshotFiles = "raft/snapshots/*/*/*/*[0-9A-F]/*.gbsnap"
)

// nodeSite is a field in files that all partitions of a node depend on.
type nodeSite struct {
	file, field string
	patterns    []string // the last match of each is damaged
	find        func(t *trial, file string) place
	faults      []fault
}

var (
	checkpoints = []string{"shard-000/checkpoint-*[0-9]"}
	walFiles    = []string{"shard-000/wal-*"}
	keptFiles   = []string{"shard-000/kept/*"}
	journal     = []string{"raft/log/journal"}
)

// Files that do not stand in for each other are damaged together, which saves trials.
var nodeSites = []nodeSite{
	{"checkpoint", "head", checkpoints, atByte(30), blockFaults},
	{"checkpoint", "frame header", checkpoints, behindLast("MILLFRM1", 24), bitFaults},
	{"checkpoint", "entry", checkpoints, behindLast(plain, 1), allFaults},
	{wal, "file header", walFiles, inCommit(func(int64, int64) int64 { return 50 }), blockFaults},
	{wal, "commit header", walFiles, inCommit(func(commit, _ int64) int64 { return commit + 32 }), blockFaults},
	{wal, "row", walFiles, inCommit(func(commit, _ int64) int64 { return commit + 128 + 8 }), bitFaults},
	{wal, "records", walFiles, inCommit(func(_, batch int64) int64 { return batch + 2000 }), allFaults},
	{"kept file", "header", keptFiles, inKeptFile, allFaults},
	{"metadata", "journal header", journal, atByte(20), blockFaults},
	{"metadata", "journal frame", journal, behindLast("max.message.bytes", 1), allFaults},
	{"metadata", "snapshot", []string{snapshotFiles}, inMiddle, allFaults},
	{"metadata", "small files", []string{"raft/addresses.json", "raft/peers", "raft/snapshots/*/*/*/*/snapshot.metadata"}, inMiddle, allFaults},
	{"other files", "meta", []string{"meta"}, inMiddle, allFaults},
	{"other files", "table of directories", []string{"dirs"}, inMiddle, allFaults},
	{"other files", "second copies", []string{"meta.copy", "checkpoint.*.copy", "raft/log/journal.copy", "raft/log/snapshot-*.copy"}, inMiddle, allFaults},
	{"other files", "small files", []string{"unflushed", "registration", "stamps", "spare", "damage", "raft/log/journal.tmp"}, inMiddle, allFaults},
}

func atByte(pos int64) func(*trial, string) place {
	return func(_ *trial, file string) place { return place{file, pos} }
}

func inMiddle(t *trial, file string) place {
	return place{file, int64(len(bytes.TrimRight(t.node[0].content(file), "\x00")) / 2)}
}

func behindLast(text string, distance int) func(*trial, string) place {
	return func(t *trial, file string) place {
		pos := bytes.LastIndex(t.node[0].content(file), []byte(text))
		if pos < 0 {
			t.t.Fatalf("%s does not contain %q", file, text)
		}
		return place{file, int64(pos + distance)}
	}
}

// inCommit finds a place by the positions of a recent batch and of its commit. Further commits follow it.
func inCommit(pos func(commit, batch int64) int64) func(*trial, string) place {
	return func(t *trial, _ string) place {
		batches := t.node[0].inWAL(partition{recent, 0})
		if len(batches) < recentBatches {
			t.t.Fatalf("the WAL has only %v", batches)
		}
		b := batches[1]
		commit := bytes.LastIndex(t.node[0].content(b.file)[:b.from], []byte("MILLCOM1"))
		return place{b.file, pos(int64(commit), b.from)}
	}
}

func inKeptFile(t *trial, _ string) place {
	segments := partitionSite{file: keptBatch}.candidates(kept, t.layouts[0][kept+"-0"])
	if len(segments) == 0 {
		t.t.Fatal("no file was kept")
	}
	b := segments[0][0].kept
	if t.cells[0].fault == cut {
		return place{b.file, b.from + format.BlockSize}
	}
	return place{b.file, 50}
}

// damageNode causes the fault of a cell on node 1.
func (t *trial) damageNode(c *cell, s nodeSite) {
	n := t.node[0]
	for _, pattern := range s.patterns {
		if files := n.glob(pattern); len(files) > 0 && len(n.content(files[len(files)-1])) > 0 {
			t.damage(c, n, s.find(t, files[len(files)-1]))
		}
	}
	if len(c.places) == 0 {
		t.t.Fatalf("no file matches %v", s.patterns)
	}
}

// damageEveryWAL causes the fault of a cell in another recent batch on each victim.
func (t *trial) damageEveryWAL(c *cell) {
	for i, n := range t.victims() {
		batches := n.inWAL(partition{recent, 0})
		if len(batches) < recentBatches {
			t.t.Fatalf("the WAL of node %d has only %v", n.id, batches)
		}
		t.damage(c, n, place{batches[i].file, batches[i].from + 2000})
	}
}

// checkCoverage fails if a data directory has a kind of file that no site damages. A start empties the tier's cache.
func checkCoverage(t *testing.T, dir string) {
	patterns := []string{"logs/*/*.log", "logs/*/*.index", "tier-cache/*"}
	for _, s := range nodeSites {
		patterns = append(patterns, s.patterns...)
	}
	must.OK(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		known := slices.ContainsFunc(patterns, func(pattern string) bool { return must.Get(filepath.Match(pattern, name)) })
		if err == nil && !known && e.Type().IsRegular() && sizeOf(filepath.Join(dir, name)) > 0 {
			t.Errorf("no site damages %s", name)
		}
		return err
	}))
}
