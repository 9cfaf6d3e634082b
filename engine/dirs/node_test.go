package dirs

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"millrace/engine"
	"millrace/engine/batch"
	"millrace/engine/disk"
	"millrace/engine/disk/simdisk"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/teardown"
)

// node is a machine with simulated disks, by their mount points. A path without one is an empty folder.
type node struct {
	*Dirs
	t        *testing.T
	disks    map[string]*simdisk.Disk
	paths    []string
	cordoned []string
	wrap     func(path string, fsys disk.FS) disk.FS // if set, Open gives up on disks that hang
	random   *rand.ChaCha8
	passed   time.Duration // on the engines' clock
}

var nodes byte

func newNode(t *testing.T, paths ...string) *node {
	nodes++
	n := &node{t: t, disks: map[string]*simdisk.Disk{}, paths: paths, random: rand.NewChaCha8([32]byte{nodes})}
	teardown.Add(t, n.kill)
	return n
}

func (n *node) disk(path string) *simdisk.Disk {
	if n.disks[path] == nil {
		n.disks[path] = simdisk.New(n.random.Uint64())
	}
	return n.disks[path]
}

func (n *node) open() (err error) {
	n.kill()
	n.Dirs, err = Open(Options{
		Paths: n.paths, Cordoned: func() []string { return n.cordoned }, impatient: n.wrap != nil,
		Simulation: &engine.Simulation{Random: func(b []byte) { _, _ = n.random.Read(b) }, ChunkBytes: 16 << 10},
		Engine: func(path string) engine.Options {
			d := n.disk(path)
			var fsys disk.FS = d
			if n.wrap != nil {
				fsys = n.wrap(path, d)
			}
			return engine.Options{
				FS: fsys, NodeID: 1, NewQueue: func(disk.Mode, int) (disk.Queue, string, error) { return d.NewQueue(64), "", nil },
				CommitBytesMax: 16 << 10, RingBytes: 128 << 10, WALFileBytes: 64 << 10, WALBytes: 256 << 10, DiskReserveBytes: 1,
				Now: func() time.Time { return time.Unix(1e9, 0).Add(n.passed) },
			}
		},
	})
	return err
}

// start does what a broker does up to its registration, and returns what that reports.
func (n *node) start() Losses {
	n.t.Helper()
	must.OK(n.t, n.open())
	must.OK(n.t, n.Grow(true))
	losses, err := n.Losses()
	must.OK(n.t, err)
	must.OK(n.t, n.Registered())
	must.OK(n.t, n.Tidy())
	return losses
}

func (n *node) kill() {
	for _, d := range n.disks {
		if d != nil {
			d.Kill()
		}
	}
	if n.Dirs != nil {
		for _, dir := range n.opened() {
			dir.e.Abandon()
		}
	}
	n.Dirs = nil
}

func (n *node) stop() {
	n.t.Helper()
	must.OK(n.t, n.Close(context.Background()))
	n.Dirs = nil
}

func key(topic byte, partition int) Key { return Key{engine.TopicID{topic}, int32(partition)} }

func specs(topic byte, partitions int) (list []engine.LogSpec) {
	for i := range partitions {
		list = append(list, engine.LogSpec{TopicID: engine.TopicID{topic}, Topic: fmt.Sprint("t", topic), Partition: int32(i)})
	}
	return list
}

func (n *node) log(k Key) *engine.Log { return n.Log(k.Topic, k.Partition) }

// write appends committed and flushed batches of one record each.
func (n *node) write(k Key, epoch int32, batches, size int) {
	n.t.Helper()
	l := n.log(k)
	for range batches {
		b := batch.NewBuilder(l.AppendedEnd(), epoch)
		b.Append(1, nil, fmt.Appendf(nil, "%*d", size, l.AppendedEnd()), nil)
		for err := l.AppendCopy(b.Build()); err != nil; err = l.AppendCopy(b.Build()) {
			if !errors.Is(err, engine.ErrBusy) {
				n.t.Fatal(err)
			}
			must.OK(n.t, l.WaitRoom())
		}
	}
	l.SetHighWatermarkHint(l.AppendedEnd())
	must.OK(n.t, l.Flush(0))
}

func (n *node) content(k Key) (all string) {
	n.t.Helper()
	l := n.log(k)
	for at := l.LogStartOffset(); at < l.AppendedEnd(); at++ {
		b, err := l.ReadCopy(at, l.AppendedEnd(), 1)
		must.OK(n.t, err)
		all += string(b)
	}
	return all
}

// copies counts the logs of a partition in all directories.
func (n *node) copies(k Key) (count int) {
	for _, dir := range n.opened() {
		if dir.e.Log(k.Topic, k.Partition) != nil {
			count++
		}
	}
	return count
}

// layout returns the conditions and the replicas of the directories.
func (n *node) layout() (text string) {
	for _, dir := range n.List() {
		s := dir.Status()
		text += fmt.Sprintf("%s %s %d; ", s.Path, s.Condition, s.Replicas)
	}
	return text
}

func (n *node) wantLayout(want string) {
	n.t.Helper()
	if got := n.layout(); got != want {
		n.t.Fatalf("the directories are %q, want %q", got, want)
	}
}
