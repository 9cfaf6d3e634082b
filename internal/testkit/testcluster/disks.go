package testcluster

import (
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"millrace/broker"
	"millrace/engine/disk"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// WithDirs gives a small broker further data directories.
func WithDirs(t *testing.T, more ...string) func(*broker.Options) {
	return func(o *broker.Options) {
		o.MoreDirs, o.Config = more, SmallConfig(t, "log.dirs", strings.Join(append([]string{o.DataDir}, more...), ","))
	}
}

// ThreePaths returns three paths for data directories that do not exist yet.
func ThreePaths(t *testing.T) (a, b, c string) {
	root := t.TempDir()
	return filepath.Join(root, "a"), filepath.Join(root, "b"), filepath.Join(root, "c")
}

// MoveReplica asks for the move of a topic's first partition to a directory, and returns the error code.
func MoveReplica(t *testing.T, c *kgo.Client, topic, dir string) int16 {
	req := kmsg.NewPtrAlterReplicaLogDirsRequest()
	req.Dirs = []kmsg.AlterReplicaLogDirsRequestDir{{Dir: dir, Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: topic, Partitions: []int32{0}}}}}
	return Ask(t, c, req).Topics[0].Partitions[0].ErrorCode
}

// LimitedDisk is a disk that says how much it has free.
type LimitedDisk struct {
	disk.FS
	Free *atomic.Int64
}

// Statfs implements disk.FS.
func (d LimitedDisk) Statfs(string) (free, total int64, err error) {
	return d.Free.Load(), 100 << 30, nil
}

// DiskReserve is a value of engine.Options.DiskReserveBytes that fits a LimitedDisk.
const DiskReserve = 8 << 30

// SilentQueue is a device that accepts writes but reports no completions while Silent is set.
type SilentQueue struct {
	disk.Queue
	Silent *atomic.Bool
}

// Reap implements disk.Queue.
func (q SilentQueue) Reap(dst []disk.Completion) []disk.Completion {
	if q.Silent.Load() {
		return dst
	}
	return q.Queue.Reap(dst)
}
