package broker_test

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"millrace/broker"
	"millrace/broker/protocol/errcode"
	"millrace/engine"
	"millrace/engine/dirs"
	"millrace/engine/disk"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// stoppedDisk opens no file in one data directory while it is stopped.
type stoppedDisk struct {
	disk.FS
	dir      string
	goesOn   atomic.Pointer[chan struct{}] // nil unless it is stopped
	waiting  atomic.Int32                  // calls
	unlocked atomic.Bool                   // the directory's engine is closed
}

func (d *stoppedDisk) stop() { d.goesOn.Store(new(make(chan struct{}))) }

func (d *stoppedDisk) resume() {
	if c := d.goesOn.Swap(nil); c != nil {
		close(*c)
	}
}

func (d *stoppedDisk) OpenFile(name string, flag int, perm fs.FileMode) (disk.File, error) {
	if c := d.goesOn.Load(); c != nil && strings.HasPrefix(name, d.dir) {
		d.waiting.Add(1)
		<-*c
	}
	return d.FS.OpenFile(name, flag, perm)
}

type closerFunc func() error

func (f closerFunc) Close() error { return f() }

func (d *stoppedDisk) Lock(name string) (io.Closer, error) {
	lock, err := d.FS.Lock(name)
	if err != nil || !strings.HasPrefix(name, d.dir) {
		return lock, err
	}
	d.unlocked.Store(false)
	return closerFunc(func() error { defer d.unlocked.Store(true); return lock.Close() }), nil
}

// twoDisks is a broker whose topic jobs has one partition on each of two disks, with a record that is not in memory.
type twoDisks struct {
	*testcluster.Broker
	stop          func()
	second        *stoppedDisk
	member        *plainMember
	healthy, sick int32
}

func startTwoDisks(t *testing.T) *twoDisks {
	home, second, _ := testcluster.ThreePaths(t)
	w := &twoDisks{second: &stoppedDisk{FS: disk.OS(), dir: second}}
	t.Cleanup(func() { eventually.True(t, "the second directory is closed", w.second.unlocked.Load) })
	start := func() {
		w.Broker, w.stop = testcluster.StartBroker(t, home, testcluster.WithDirs(t, second), func(o *broker.Options) {
			o.Hooks.Engine = func(o *engine.Options) { o.FS = w.second }
		})
	}
	start()
	w.member = earliestMember(t, w.Broker, 2)
	w.member.produce(100_000, 0, 1)
	w.stop()
	start()
	t.Cleanup(w.second.resume)
	if w.healthy, w.sick = 0, 1; !w.DirOf("jobs").IsHome() {
		w.healthy, w.sick = 1, 0
	}
	return w
}

func (w *twoDisks) fetchRequest(partitions ...int32) *kmsg.FetchRequest {
	req := testcluster.FetchRequest(12, "jobs", partitions...)
	req.MaxWaitMillis = int32(time.Hour.Milliseconds())
	return req
}

func (w *twoDisks) searchRequest(timeout time.Duration, partitions ...int32) *kmsg.ListOffsetsRequest {
	req := testcluster.LatestOffsets(partitions...)
	req.Version, req.TimeoutMillis, req.Topics[0].Topic = 10, int32(timeout.Milliseconds()), "jobs"
	for i := range req.Topics[0].Partitions {
		req.Topics[0].Partitions[i].Timestamp = 0
	}
	return req
}

// crowd sends more fetches and searches for the second disk than the broker has workers. It returns a function that checks their responses.
func (w *twoDisks) crowd(t *testing.T) (want func(code int16)) {
	fetch, search := w.fetchRequest(w.sick), w.searchRequest(time.Hour, w.sick)
	var fetchers, searchers []*testcluster.Caller
	for i := range 70 {
		fetchers, searchers = append(fetchers, testcluster.CallerOf(t, w.Broker)), append(searchers, testcluster.CallerOf(t, w.Broker))
		fetchers[i].Send(fetch)
		searchers[i].Send(search)
	}
	eventually.True(t, "the reads are queued", w.Partitions.Get("jobs", w.sick).Dir().Crowded)
	return func(code int16) {
		for i := range fetchers {
			fetched := fetchers[i].Answer(fetch, 1).(*kmsg.FetchResponse).Topics[0].Partitions[0]
			found := searchers[i].Answer(search, 1).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
			if fetched.ErrorCode != code || found.ErrorCode != code || code == errcode.None && (len(fetched.RecordBatches) == 0 || found.Offset != 0) {
				t.Fatalf("a fetch has got error %d and %d bytes, and a search %+v", fetched.ErrorCode, len(fetched.RecordBatches), found)
			}
		}
	}
}

func TestRequestsThatWaitForADiskHoldUpNoOthers(t *testing.T) {
	t.Parallel()
	w := startTwoDisks(t)
	w.second.stop()
	want := w.crowd(t)
	a := testcluster.CallerOf(t, w.Broker)
	a.Call(kmsg.NewPtrMetadataRequest())
	both := a.Call(w.fetchRequest(w.sick, w.healthy)).(*kmsg.FetchResponse).Topics[0].Partitions
	if both[0].ErrorCode != errcode.None || len(both[0].RecordBatches) > 0 || len(both[1].RecordBatches) == 0 {
		t.Errorf("a fetch of both disks has got error %d and %d bytes, and %d bytes", both[0].ErrorCode, len(both[0].RecordBatches), len(both[1].RecordBatches))
	}
	found := a.Call(w.searchRequest(time.Second, w.sick, w.healthy)).(*kmsg.ListOffsetsResponse).Topics[0].Partitions
	if found[0].ErrorCode != errcode.RequestTimedOut || found[1].ErrorCode != errcode.None || found[1].Offset != 0 {
		t.Errorf("a search of both disks has got %+v", found)
	}
	w.second.resume()
	want(errcode.None)
}

func TestAShareFetchGoesOnBesideADiskThatWaits(t *testing.T) {
	t.Parallel()
	w := startTwoDisks(t)
	m := w.member
	m.cl = testcluster.Client(t, w.Broker)
	m.join()
	acquires := func(partition int32) func() bool {
		return func() bool {
			req := m.request(time.Second)
			req.Topics[0].Partitions = []kmsg.ShareFetchRequestTopicPartition{{Partition: w.sick}, {Partition: w.healthy}}
			for _, topic := range testcluster.Ask(t, m.cl, req).Topics {
				for _, p := range topic.Partitions {
					if p.ErrorCode != errcode.None {
						t.Fatalf("partition %d has error %d", p.Partition, p.ErrorCode)
					}
					if p.Partition == partition && len(p.AcquiredRecords) > 0 {
						return true
					}
				}
			}
			return false
		}
	}
	w.second.dir += fmt.Sprintf("/logs/jobs-%d", w.sick) // the group's state may be on the same disk
	w.second.stop()
	eventually.True(t, "the record of the healthy disk is acquired", acquires(w.healthy))
	eventually.True(t, "the other one is being read", func() bool { return !acquires(w.sick)() && w.second.waiting.Load() > 0 })
	w.second.resume()
	eventually.True(t, "it is acquired too", acquires(w.sick))
}

// No producer writes, so only the reads can show that the disk hangs.
func TestAHangingDiskEndsTheWaitsForItAndAllowsACleanStop(t *testing.T) {
	if testing.Short() {
		t.Skip("a disk hangs only after ten seconds")
	}
	t.Parallel()
	w := startTwoDisks(t)
	w.second.stop()
	want, log := w.crowd(t), w.Partitions.Get("jobs", w.sick).Log()
	if _, _, err := log.Read(engine.ReadRequest{UpTo: 1, MinOne: true, MayBlock: true}, nil); !errors.Is(err, dirs.ErrOffline) {
		t.Errorf("the read for a follower has ended with %v", err)
	}
	want(errcode.KafkaStorageError)
	if got := w.second.waiting.Load(); got > 32 {
		t.Errorf("%d threads wait for the disk", got)
	}
	w.stop()
}
