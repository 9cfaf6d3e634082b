package raft

import (
	"io/fs"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"millrace/engine/disk"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
)

// crowdedFS has no descriptor for every other attempt to open a snapshot, while crowded is set.
type crowdedFS struct {
	disk.FS
	crowded atomic.Bool
	refused sync.Map
}

func (c *crowdedFS) OpenFile(name string, flag int, perm fs.FileMode) (disk.File, error) {
	if c.crowded.Load() && strings.HasSuffix(name, ".gbsnap") {
		if _, again := c.refused.LoadAndDelete(name); !again {
			c.refused.Store(name, true)
			return nil, &fs.PathError{Op: "open", Path: name, Err: syscall.EMFILE}
		}
	}
	return c.FS.OpenFile(name, flag, perm)
}

func TestASnapshotWaitsForDescriptors(t *testing.T) {
	files := &crowdedFS{FS: disk.OS()}
	n := openTest(t, Options{Dir: t.TempDir(), FS: files, SnapshotEntries: 20})
	formTest(t, n)
	files.crowded.Store(true)
	for i := range 30 {
		propose(t, n, newTopic(i))
	}
	eventually.True(t, "a snapshot is recorded", func() bool {
		return n.failed.Load() != nil || must.Get(n.log.GetSnapshot(shardID, n.replicaID())).Index > 0
	})
	files.crowded.Store(false)
	propose(t, n, newTopic(30))
}
