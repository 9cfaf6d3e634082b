package broker

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine"
	"millrace/engine/batch"
	"millrace/engine/dirs"
	"millrace/engine/disk"
	"millrace/raft"
)

// logDir returns the path of the home directory, as answers have it.
func (b *Broker) logDir() string { return b.dirs.List()[0].Path() }

// withDirs gives a small broker further data directories.
func withDirs(t *testing.T, more ...string) func(*Options) {
	return func(o *Options) {
		o.MoreDirs, o.Config = more, fleetConfig(t, "log.dirs", strings.Join(append([]string{o.DataDir}, more...), ","))
	}
}

// dirOf returns the directory of the first partition of a topic.
func (b *Broker) dirOf(topic string) *dirs.Dir {
	return b.dirs.Where(dirs.Key{Topic: b.meta.Image().Topic(topic).ID})
}

// describeDirs returns the answer to DescribeLogDirs as text: each directory's last name, with its error or its partitions.
func describeDirs(t *testing.T, c *kgo.Client) (text string) {
	for _, d := range ask(t, c, kmsg.NewPtrDescribeLogDirsRequest()).Dirs {
		text += filepath.Base(d.Dir) + ":"
		if d.ErrorCode != 0 {
			text += " " + kerr.TypedErrorForCode(d.ErrorCode).Message
		}
		if d.IsCordoned {
			text += " cordoned"
		}
		for _, topic := range d.Topics {
			for _, p := range topic.Partitions {
				if text += fmt.Sprintf(" %s-%d", topic.Topic, p.Partition); p.IsFuture {
					text += "(future)"
				}
			}
		}
		text += "; "
	}
	return text
}

func moveTo(t *testing.T, c *kgo.Client, topic, dir string) int16 {
	req := kmsg.NewPtrAlterReplicaLogDirsRequest()
	req.Dirs = []kmsg.AlterReplicaLogDirsRequestDir{{Dir: dir, Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: topic, Partitions: []int32{0}}}}}
	return ask(t, c, req).Topics[0].Partitions[0].ErrorCode
}

func setOnBroker(t *testing.T, c *kgo.Client, name, value string) {
	t.Helper()
	res, err := kadm.NewClient(c).AlterBrokerConfigs(testContext(t), []kadm.AlterConfig{{Name: name, Value: &value}}, 1)
	if err != nil || res[0].Err != nil {
		t.Fatalf("%s=%s: %v, %v", name, value, res, err)
	}
}

func threePaths(t *testing.T) (a, b, c string) {
	root := t.TempDir()
	return filepath.Join(root, "a"), filepath.Join(root, "b"), filepath.Join(root, "c")
}

func TestDirectoryOfAReleaseGetsMoreDisksAfterTheUpgrade(t *testing.T) {
	home, second, _ := threePaths(t)
	unpack(t, "testdata/format-1.tgz", home)
	b, stop := startBroker(t, home, withDirs(t, second))
	if _, err := os.Stat(second); !os.IsNotExist(err) {
		t.Fatalf("the second path is used before the level is finalized: %v", err)
	}
	if err := b.view.Propose(testContext(t), raft.FinalizeLevel{Level: raft.SeveralDirsLevel}); err != nil {
		t.Fatal(err)
	}
	stop()
	b, _ = startBroker(t, home, withDirs(t, second))
	mustCreate(t, client(t, b), "new", 1)
	if b.dirOf("new").Path() != second || b.dirOf("orders").Path() != home {
		t.Errorf("the directories are %s", describeDirs(t, client(t, b)))
	}
	consumeN(t, client(t, b, kgo.ConsumeTopics("orders")), 1000)
}

func TestMissingMountTakesOnlyItsPartitionsOffline(t *testing.T) {
	home, second, away := threePaths(t)
	b, stop := startBroker(t, home, withDirs(t, second))
	for _, topic := range []string{"x", "y"} {
		produceN(t, client(t, b), topic, 0, 10)
	}
	stop()
	if err := os.Rename(second, away); err != nil {
		t.Fatal(err)
	}
	b, stop = startBroker(t, home, withDirs(t, second))
	c := client(t, b)
	produceN(t, c, "z", 0, 10)
	consumeAll(t, client(t, b, kgo.ConsumeTopics("x")), 10)
	if got := describeDirs(t, c); got != "a: x-0 z-0; b: KAFKA_STORAGE_ERROR; " {
		t.Errorf("the directories are %s", got)
	}
	m, err := kadm.NewClient(c).Metadata(testContext(t), "y")
	if p := m.Topics["y"].Partitions[0]; err != nil || p.Leader != -1 || !slices.Equal(p.OfflineReplicas, []int32{1}) {
		t.Errorf("the metadata has %+v, %v", p, err)
	}
	var metrics strings.Builder
	if b.WriteMetrics(&metrics); !strings.Contains(metrics.String(), "\nmillrace_replicas_offline 1\n") {
		t.Error("the metrics lack the offline replica")
	}
	stop()
	if err := os.Rename(away, second); err != nil {
		t.Fatal(err)
	}
	b, _ = startBroker(t, home, withDirs(t, second))
	consumeAll(t, client(t, b, kgo.ConsumeTopics("y")), 10)
}

func TestReplicaMovesAwayFromACordonedDirectoryWhileItTakesRecords(t *testing.T) {
	home, second, _ := threePaths(t)
	b, _ := startBroker(t, home, withDirs(t, second))
	c := client(t, b, kgo.MetadataMinAge(10*time.Millisecond))
	produceN(t, c, "x", 0, 100)
	setOnBroker(t, c, "cordoned.log.dirs", home)
	setOnBroker(t, c, "replica.alter.log.dirs.io.max.bytes.per.second", "1")
	wantCode(t, "to a cordoned directory", moveTo(t, c, "x", home), kerr.InvalidReplicaAssignment)
	wantCode(t, "move", moveTo(t, c, "x", second), nil)
	if got := describeDirs(t, c); got != "a: cordoned x-0; b: x-0(future); " {
		t.Errorf("the directories are %s", got)
	}
	setOnBroker(t, c, "replica.alter.log.dirs.io.max.bytes.per.second", "100000000")
	n := 100
	for ; b.dirOf("x").Path() != second; n += 10 {
		produceN(t, c, "x", n, 10)
	}
	produceN(t, c, "x", n, 10)
	consumeAll(t, client(t, b, kgo.ConsumeTopics("x")), n+10)

	setOnBroker(t, c, "cordoned.log.dirs", "*")
	eventually(t, "the broker is cordoned", func() bool { return b.meta.Image().Broker(1).Cordoned })
	if _, err := kadm.NewClient(c).CreateTopic(testContext(t), 1, 1, nil, "y"); err != kerr.InvalidReplicationFactor {
		t.Errorf("a topic on a cordoned broker: %v", err)
	}
}

// TestProducerWithoutRetriesSeesNoErrorWhenMovesEnd sends plain Produce requests on several connections, which nothing repeats.
func TestProducerWithoutRetriesSeesNoErrorWhenMovesEnd(t *testing.T) {
	home, second, _ := threePaths(t)
	b, _ := startBroker(t, home, withDirs(t, second))
	c := client(t, b)
	produceN(t, c, "x", 0, 1)
	var producers sync.WaitGroup
	var stop atomic.Bool
	defer producers.Wait()
	defer stop.Store(true)
	for range 4 {
		broker := client(t, b).Broker(1)
		producers.Go(func() {
			for !stop.Load() {
				records := batch.NewBuilder(0, -1)
				records.Append(time.Now().UnixMilli(), nil, []byte("v"), nil)
				req := kmsg.NewPtrProduceRequest()
				req.Topics = []kmsg.ProduceRequestTopic{{
					Topic: "x", TopicID: b.meta.Image().Topic("x").ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records.Build()}},
				}}
				resp, err := req.RequestWith(testContext(t), broker)
				if err == nil {
					err = kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
				}
				if err != nil {
					t.Errorf("Produce: %v", err)
					return
				}
			}
		})
	}
	for _, to := range []string{second, home, second, home} {
		wantCode(t, "move", moveTo(t, c, "x", to), nil)
		eventually(t, "the replica has moved and leads", func() bool { return b.dirOf("x").Path() == to && b.partitions.Get("x", 0).CheckLeads() == nil })
	}
}

// failingQueue refuses the writes of WAL files below a path, once that is set.
type failingQueue struct {
	disk.Queue
	below *atomic.Pointer[string]
}

func (q failingQueue) Write(f disk.File, p []byte, off int64, dsync bool, id uint64) error {
	if below := q.below.Load(); below != nil && strings.HasPrefix(f.Name(), *below) {
		return syscall.EIO
	}
	return q.Queue.Write(f, p, off, dsync, id)
}

func TestLeadersLeaveAFailedDiskAndItsNodeGoesOn(t *testing.T) {
	f, second := newFleet(t, 1, 2, 3), t.TempDir()
	var failed atomic.Pointer[string]
	f.start(func(o *Options) {
		if bootstrap(o); o.NodeID != 1 {
			return
		}
		o.MoreDirs, o.IO = []string{second}, "pwrite"
		o.engine = func(e *engine.Options) {
			e.NewQueue = func(mode disk.Mode, depth int) (disk.Queue, string, error) {
				q, warning, err := disk.NewQueue(mode, depth)
				return failingQueue{q, &failed}, warning, err
			}
		}
	}, 1, 2, 3)
	f.create(1, on("healthy", 1, 2, 3))
	f.create(1, on("failing", 1, 2, 3))
	c := f.client(2, kgo.MetadataMinAge(10*time.Millisecond))
	produceN(t, c, "failing", 0, 10)
	failed.Store(&second)
	produceN(t, c, "failing", 10, 10)
	produceN(t, c, "healthy", 0, 10)
	consumeAll(t, f.client(2, kgo.ConsumeTopics("failing")), 20)
	img := f.agree(1, 2, 3)
	if p := img.Partition("failing", 0); p.Leader == 1 || !slices.Equal(p.Offline, []int32{1}) || img.Partition("healthy", 0).Leader != 1 {
		t.Errorf("the partitions are %+v and %+v", p, img.Partition("healthy", 0))
	}
	s, err := f.b(2).Operator().Status(testContext(t))
	if n, _ := s.Node(1); err != nil || len(n.Dirs) != 2 || n.Dirs[1].Condition != dirs.Failed || !strings.Contains(n.Dirs[1].Advice, "millrace disk remove") {
		t.Errorf("status %+v, %v", n, err)
	}
}

// fullBelow is a file system that is full below one path, once that is set.
type fullBelow struct {
	disk.FS
	below *atomic.Pointer[string]
}

func (d fullBelow) Statfs(dir string) (free, total int64, err error) {
	if below := d.below.Load(); below != nil && strings.HasPrefix(dir, *below) {
		return fleetReserve * 3 / 4, 100 << 30, nil
	}
	return 50 << 30, 100 << 30, nil
}

func TestNodeRetreatsFromItsFullDiskOnly(t *testing.T) {
	f, second := newFleet(t, 1, 2, 3), t.TempDir()
	var full atomic.Pointer[string]
	f.start(func(o *Options) {
		if bootstrap(o); o.NodeID == 1 {
			o.MoreDirs = []string{second}
			o.engine = func(e *engine.Options) { e.FS, e.DiskReserveBytes = fullBelow{e.FS, &full}, fleetReserve }
		}
	}, 1, 2, 3)
	f.create(1, on("roomy", 1, 2, 3))
	f.create(1, on("full", 2, 1, 3))
	full.Store(&second)
	eventually(t, "the node leaves one ISR", func() bool { return f.inSync(1) == 1 })
	for _, topic := range []string{"roomy", "full"} {
		produceN(t, f.client(2), topic, 0, 10)
	}
	if img := f.agree(1, 2, 3); img.Partition("roomy", 0).Leader != 1 || slices.Contains(img.Partition("full", 0).ISR, 1) {
		t.Errorf("the partitions are %+v and %+v", img.Partition("roomy", 0), img.Partition("full", 0))
	}
}

// TestSeveralDirectoriesAreServed: testdata/several-dirs.tgz is what a broker with three directories left that was killed while it
// moved a replica. It is never made again.
func TestSeveralDirectoriesAreServed(t *testing.T) {
	home, second, third := threePaths(t)
	unpack(t, "testdata/several-dirs.tgz", filepath.Dir(home))
	b, _ := startBroker(t, home, withDirs(t, third, second))
	if err := b.view.Propose(testContext(t), raft.AlterConfigs{Resources: []raft.ConfigChange{{
		Resource: raft.ConfigResource{Type: raft.ConfigBroker, Name: "1"}, Replace: true, // ends the throttle
	}}}); err != nil {
		t.Fatal(err)
	}
	c := client(t, b)
	eventually(t, "the move ends", func() bool { return describeDirs(t, c) == "a: x-0; b:; c: y-0 z-0; " })
	for _, topic := range []string{"x", "y", "z"} {
		consumeAll(t, client(t, b, kgo.ConsumeTopics(topic)), 100)
	}
}
