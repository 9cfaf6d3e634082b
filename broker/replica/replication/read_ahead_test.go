package replication

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"millrace/engine"
	"millrace/engine/disk"
	"millrace/internal/testkit/eventually"
)

// watchedFS calls a function before each read of a file that is open for reading only. Such files have no descriptor,
// so that every byte passes through ReadAt.
type watchedFS struct {
	disk.FS
	read atomic.Pointer[func(name string, from, to int64)]
}

func (w *watchedFS) OpenFile(name string, flag int, perm fs.FileMode) (disk.File, error) {
	f, err := w.FS.OpenFile(name, flag, perm)
	if err != nil || flag != os.O_RDONLY {
		return f, err
	}
	return watchedFile{f, w}, nil
}

type watchedFile struct {
	disk.File
	fs *watchedFS
}

func (watchedFile) Fd() uintptr { return disk.NoFD }

func (f watchedFile) ReadAt(p []byte, at int64) (int, error) {
	if read := f.fs.read.Load(); read != nil {
		(*read)(f.Name(), at, at+int64(len(p)))
	}
	return f.File.ReadAt(p, at)
}

// slowDisk is a page cache over a disk on which each read of a huge page takes 10 ms of simulated time, however many
// are in flight.
type slowDisk struct {
	mu    sync.Mutex
	now   time.Duration            // of the goroutine that reads
	ready map[string]time.Duration // when each page that was asked for is in the cache
	most  int                      // reads that were in flight at once
}

const slowRead = 10 * time.Millisecond

func (d *slowDisk) read(name string, from, to int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for n := from / disk.HugePage; n*disk.HugePage < to; n++ {
		page := fmt.Sprint(name, ":", n)
		if at, asked := d.ready[page]; !asked || at > d.now+slowRead { // goroutines run in turn, so the first to ask may come last
			d.ready[page] = d.now + slowRead
			inFlight := 0
			for _, at := range d.ready {
				if d.now < at && at <= d.now+slowRead {
					inFlight++
				}
			}
			d.most = max(d.most, inFlight)
		}
		d.now = max(d.now, d.ready[page])
	}
}

// aside runs f as another goroutine would: the caller does not wait for its reads.
func (d *slowDisk) aside(f func()) {
	d.mu.Lock()
	began := d.now
	d.mu.Unlock()
	f()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.now = began
}

// TestCatchingUpKeepsSeveralReadsInFlight, with one partition and with many. One read at a time would take slowRead for
// each page.
func TestCatchingUpKeepsSeveralReadsInFlight(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIPPED with -short: it writes several hundred MB")
	}
	const backlog, size = 48 << 20, 32 << 10
	for _, partitions := range []int{1, 16} {
		files, o := &watchedFS{FS: disk.OS()}, smallEngine()
		o.FS, o.CommitBytesMax, o.RingBytes, o.WALFileBytes, o.WALBytes = files, 512<<10, 4<<20, 8<<20, 32<<20
		s := newSim(t, 19, 2, partitions, o, engine.LogConfig{})
		batches := backlog / size / partitions
		for k := range partitions {
			s.lead(key(k), 0)
			mustAppend(t, s.replicaOf(0, key(k)), batches, size)
		}
		d := &slowDisk{ready: map[string]time.Duration{}}
		read := d.read
		files.read.Store(&read)
		s.nodes[0].n.o.RunBlocking = d.aside
		for _, p := range s.nodes[0].parts {
			s.until("the follower has caught up", func() bool { return p.HighWatermark() == int64(batches) })
		}
		files.read.Store(nil)
		serial := time.Duration(len(d.ready)) * slowRead
		t.Logf("%d partitions: %v instead of %v, up to %d reads in flight", partitions, d.now, serial, d.most)
		if len(d.ready) < backlog/disk.HugePage*3/4 || d.now > serial/4 || d.most > 2*aheadReads {
			t.Errorf("%d partitions: %d pages took %v, with up to %d reads in flight", partitions, len(d.ready), d.now, d.most)
		}
		for k, p := range s.nodes[0].parts {
			sameLogs(t, p, s.replicaOf(1, k))
		}
	}
}

// TestReadingAheadGivesWayToSlowCommits, unless the follower loses ground.
func TestReadingAheadGivesWayToSlowCommits(t *testing.T) {
	s := newSender(NewNode(NodeOptions{}), 1, KindCatchUp)
	s.Connected(time.UnixMilli(1e12))
	s.reading.Store(1)
	if fast, slow := s.readsAllowed(slowFlush/2), s.readsAllowed(2*slowFlush); fast != aheadAtOnce || slow != 0 {
		t.Errorf("beside one read, %d more begin with fast commits and %d with slow ones", fast, slow)
	}
	s.pace.gained(false)
	if n := s.readsAllowed(2 * slowFlush); n != aheadAtOnce {
		t.Errorf("%d reads begin for a follower that loses ground", n)
	}
	s.reading.Store(aheadReads)
	if n := s.readsAllowed(0); n != 0 {
		t.Errorf("%d reads begin beyond the bound", n)
	}
}

// TestAHungReadOfTheLeaderStopsNoOtherShard: a follower catches up on two partitions, and the files of the first one
// that is read do not answer.
func TestAHungReadOfTheLeaderStopsNoOtherShard(t *testing.T) {
	t.Parallel()
	const batches = 200
	files, o := &watchedFS{FS: disk.OS()}, smallEngine()
	o.FS = files
	nodes := wire(t, 2, 2, o, engine.LogConfig{}, 2, 1)
	for _, p := range nodes[0].parts {
		if err := p.lead(1, nil); err != nil {
			t.Fatal(err)
		}
		mustAppend(t, p, batches, 16<<10)
	}
	var hung atomic.Pointer[string]
	answers := make(chan struct{})
	answer := sync.OnceFunc(func() { close(answers) })
	defer answer()
	read := func(name string, _, _ int64) {
		dir := filepath.Dir(name)
		if hung.CompareAndSwap(nil, &dir); *hung.Load() == dir {
			<-answers
		}
	}
	files.read.Store(&read)
	for k, p := range nodes[0].parts {
		nodes[0].n.lead(p, k, []int32{1})
	}
	stored := func() int64 { return nodes[1].parts[key(0)].log.AckEnd() + nodes[1].parts[key(1)].log.AckEnd() }
	eventually.True(t, "the other shard has caught up", func() bool { return stored() >= batches })
	if n := stored(); n != batches {
		t.Errorf("the follower has %d records", n)
	}
	answer()
	eventually.True(t, "both have caught up", func() bool { return stored() == 2*batches })
}
