package systemd

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"

	"millrace/engine/format"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/process"
	"millrace/internal/testkit/testcluster"
)

// binary returns MILLRACE_BIN, or builds the broker.
func binary(t *testing.T) string {
	if bin := os.Getenv("MILLRACE_BIN"); bin != "" {
		return bin
	}
	bin := filepath.Join(t.TempDir(), "millrace")
	if out, err := exec.Command("go", "build", "-tags=uring", "-ldflags=-checklinkname=0", "-o", bin, "millrace/tools/millrace").CombinedOutput(); err != nil {
		t.Fatalf("build: %v\n%s", err, out)
	}
	return bin
}

// settings make a broker keep its WAL files at a low rate, and compact at once.
const settings = `millrace.commit.max.bytes=524288
millrace.wal.file.bytes=2097152
millrace.wal.bytes=33554432
millrace.wal.keep.bytes.per.second=65536
log.cleaner.backoff.ms=100
log.retention.check.interval.ms=100
`

// cluster is a standalone broker or several nodes, all of which have every partition.
type cluster struct {
	t     *testing.T
	nodes process.Group
	seeds []string
	stays int // records in the topic of that name
}

func start(t *testing.T, bin string, n int, wrapper []string) *cluster {
	addresses, err := process.FreeAddresses(3 * n)
	must.OK(t, err)
	c := &cluster{t: t, seeds: addresses[:n]}
	for i := range n {
		p := &process.Process{Binary: bin, Wrapper: wrapper, ID: i + 1, Dir: t.TempDir(), Kafka: addresses[i], Admin: addresses[n+i]}
		if p.LogFile = filepath.Join(p.Dir, "log"); n > 1 {
			p.Mode = process.BootstrapArgs(p.ID, addresses[2*n:])
		}
		p.Args = []string{"--config", filepath.Join(p.Dir, "properties")}
		must.OK(t, os.WriteFile(p.Args[1], []byte(settings), 0o600))
		c.nodes = append(c.nodes, p)
	}
	t.Cleanup(func() {
		for _, p := range c.nodes {
			_ = p.Kill()
			log, _ := os.ReadFile(p.LogFile)
			if _, stack, denied := strings.Cut(string(log), "SIGSYS"); denied {
				t.Errorf("%v has made a denied call: SIGSYS%.2500s", p, stack)
			}
		}
	})
	must.OK(t, c.nodes.Start(t.Context()))
	return c
}

func (c *cluster) client(opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(c.seeds...), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0))...)
	must.OK(c.t, err)
	return client
}

// await waits for a condition, and fails at once if a node ends.
func (c *cluster) await(what string, condition func() bool) {
	eventually.True(c.t, what, func() bool {
		must.OK(c.t, c.nodes.Alive())
		return condition()
	})
}

func (c *cluster) createTopic(client *kgo.Client, name string, configs ...string) {
	c.await("the topic "+name, func() bool {
		req := testcluster.CreateRequest(testcluster.NewTopic(name, 1, int16(len(c.nodes)), configs...))
		return testcluster.Ask(c.t, client, req).Topics[0].ErrorCode == 0
	})
}

func (c *cluster) deleteTopic(name string) {
	client := c.client()
	defer client.Close()
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.Topics = []kmsg.DeleteTopicsRequestTopic{{Topic: &name}}
	testcluster.WantCode(c.t, "delete the topic", testcluster.Ask(c.t, client, req).Topics[0].ErrorCode, nil)
}

// produce writes a large record with the same key to each topic.
func (c *cluster) produce(client *kgo.Client, topics ...string) {
	for _, topic := range topics {
		record := &kgo.Record{Topic: topic, Key: []byte("key"), Value: make([]byte, 200<<10)}
		must.OK(c.t, client.ProduceSync(testcluster.Context(c.t), record).FirstErr())
	}
}

// read returns the first n records of a topic.
func (c *cluster) read(topic string, n int) []*kgo.Record {
	client := c.client(kgo.ConsumeTopics(topic), kgo.FetchMaxWait(100*time.Millisecond))
	defer client.Close()
	return testcluster.ConsumeN(c.t, client, n)
}

// fillKeptFiles writes the topics "stays" and "goes" until they share several kept files.
func (c *cluster) fillKeptFiles() {
	client := c.client()
	defer client.Close()
	c.createTopic(client, "stays")
	c.createTopic(client, "goes")
	c.await("kept files", func() bool {
		c.produce(client, "stays", "goes", "goes")
		c.stays++
		return c.keptBytes() >= 12<<20
	})
}

// compact writes a topic until compaction has removed its first record.
func (c *cluster) compact() {
	client := c.client()
	defer client.Close()
	c.createTopic(client, "compacted", "cleanup.policy", "compact", "segment.bytes", "1048576")
	c.produce(client, slices.Repeat([]string{"compacted"}, 12)...)
	c.await("the compaction", func() bool { return c.read("compacted", 1)[0].Offset > 0 })
}

// files returns the regular files below a directory. The broker may remove some meanwhile.
func files(dir string) (paths []string) {
	_ = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			paths = append(paths, path)
		}
		return nil
	})
	return paths
}

// keptBytes returns the size of the kept files that the first node's segments point into.
func (c *cluster) keptBytes() (sum float64) {
	page, err := c.nodes[0].Get("/metrics", eventually.Patience)
	must.OK(c.t, err)
	for line := range strings.Lines(string(page)) {
		if fields := strings.Fields(line); strings.HasPrefix(line, "millrace_shard_kept_bytes{") {
			n, err := strconv.ParseFloat(fields[len(fields)-1], 64)
			must.OK(c.t, err)
			sum += n
		}
	}
	return sum
}

func (c *cluster) dropPageCache() {
	for _, p := range c.nodes {
		for _, path := range files(p.Dir) {
			if f, err := os.Open(path); err == nil {
				must.OK(c.t, errors.Join(f.Sync(), unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED), f.Close()))
			}
		}
	}
}

// mayPunch reports whether the broker punches holes on the file system of the test.
func (c *cluster) mayPunch() bool {
	var st unix.Statfs_t
	must.OK(c.t, unix.Statfs(c.nodes[0].Dir, &st))
	return st.Type == unix.EXT4_SUPER_MAGIC || st.Type == unix.XFS_SUPER_MAGIC
}

func (c *cluster) hasHole() bool {
	return slices.ContainsFunc(files(c.nodes[0].Dir), func(path string) bool {
		var st unix.Stat_t
		_, kept := format.ParseKeptFile(filepath.Base(path))
		return kept && unix.Stat(path, &st) == nil && st.Blocks*512 < st.Size/2
	})
}
