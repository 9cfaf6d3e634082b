package damage

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/internal/testkit/badblocks"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/process"
)

// shape describes a cluster. A fourth node has no replicas until a trial gives it some.
type shape struct {
	nodes      int
	partitions int32 // of each topic
	allFiles   bool  // the nodes have a second data directory and a snapshot of the metadata
}

// partition names a partition.
type partition struct {
	topic string
	index int32
}

func (p partition) String() string { return fmt.Sprintf("%s-%d", p.topic, p.index) }

// node is a broker's process.
type node struct {
	process.Process
	id    int32
	dir   string           // the home directory, as the test reads and damages it
	dirs  string           // the value of --data-dir
	mount *badblocks.Mount // nil unless the node can get unreadable blocks
}

// cluster is a standalone broker or a cluster, with a client. One goroutine uses it.
type cluster struct {
	shape
	t        *testing.T
	root     string
	node     []*node
	replicas []int32
	all      []partition
	client   *kgo.Client
	admin    *kadm.Client
}

// settings make all files small. Only the batches of the topic "kept" are large enough to stay in kept files.
const settings = `millrace.shards=1
num.network.threads=1
millrace.commit.max.bytes=131072
millrace.wal.file.bytes=524288
millrace.wal.bytes=4194304
millrace.tail.ring.bytes=4194304
millrace.tail.cache.bytes=2097152
millrace.wal.keep.batch.bytes=8192
millrace.wal.keep.bytes.per.second=1024
millrace.tier.upload.ms=500
millrace.balance.mode=off
log.retention.check.interval.ms=500
log.cleaner.backoff.ms=500
log.cleaner.dedupe.buffer.size=1048576
offsets.topic.segment.bytes=32768
transaction.state.log.segment.bytes=32768
offsets.topic.num.partitions=%[1]d
transaction.state.log.num.partitions=%[1]d
`

const nodesMax = 4

// spareAddresses has the addresses of trials that have ended. Those of a template never get here, because its clones remember them.
var spareAddresses = make(chan []string, 64)

func takeAddresses() []string {
	select {
	case addresses := <-spareAddresses:
		return addresses
	default:
		return newAddresses()
	}
}

func newAddresses() []string { return must.Get(process.FreeAddresses(3 * nodesMax)) }

// newCluster returns stopped nodes with their data in root. The first few of them, as many as mounted says, see it through FUSE.
func newCluster(t *testing.T, s shape, root string, addresses []string, mounted int) *cluster {
	c := &cluster{shape: s, t: t, root: root, replicas: []int32{1, 2, 3}[:min(3, s.nodes)]}
	for i := range s.nodes {
		c.addNode(i, addresses, i < mounted)
	}
	for _, k := range kinds {
		c.all = append(c.all, c.partitionsOf(k.topic)...)
	}
	c.all = append(c.all, c.partitionsOf(recent)...)
	c.client = c.connect()
	c.admin = kadm.NewClient(c.client)
	return c
}

func (c *cluster) addNode(i int, addresses []string, mounted bool) {
	dir := filepath.Join(c.root, fmt.Sprint("node-", i+1))
	n := &node{id: int32(i + 1), dir: dir, dirs: dir}
	if mounted {
		n.dirs = dir + "-mounted"
		var err error
		if n.mount, err = badblocks.New(dir, n.dirs); err != nil {
			c.t.Skipf("SKIPPED: unreadable blocks need root and FUSE: %v", err)
		}
		c.t.Cleanup(func() { must.OK(c.t, n.mount.Close()) })
	}
	text := fmt.Sprintf(settings, c.partitions)
	if c.allFiles {
		n.dirs += "," + dir + "-empty"
		text += "cordoned.log.dirs=" + dir + "-empty\n"
	}
	if i == 0 {
		text += "log.cleaner.min.compaction.lag.ms=" + never + "\n" // see the topic "diverged"
	}
	must.OK(c.t, os.WriteFile(dir+".properties", []byte(text), 0o600))
	n.Kafka, n.Admin, n.LogFile, n.Patience = addresses[nodesMax+i], addresses[2*nodesMax+i], dir+".log", *patience
	n.Binary, n.ID, n.DataDirs = *binary, i+1, strings.Split(n.dirs, ",")
	n.AddArgs("--config", dir+".properties", "--tier", "file://"+filepath.Join(c.root, "store"))
	if c.nodes > 1 {
		n.Mode = process.BootstrapArgs(i+1, addresses[:c.nodes])
	}
	c.t.Cleanup(func() { must.OK(c.t, n.Kill()) })
	c.node = append(c.node, n)
}

func (c *cluster) partitionsOf(topics ...string) (all []partition) {
	for _, topic := range topics {
		for i := range c.partitions {
			all = append(all, partition{topic, i})
		}
	}
	return all
}

func (c *cluster) connect(more ...kgo.Opt) *kgo.Client {
	var seeds []string
	for _, n := range c.node {
		seeds = append(seeds, n.Kafka)
	}
	client := must.Get(kgo.NewClient(append(more,
		kgo.SeedBrokers(seeds...), kgo.MetadataMinAge(20*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ManualFlushing(),
		kgo.UnknownTopicRetries(-1), kgo.DisableClientMetrics(),
	)...))
	c.t.Cleanup(client.Close)
	return client
}

// startAll starts nodes that have no damage.
func (c *cluster) startAll() {
	for _, n := range c.node {
		must.OK(c.t, n.Launch())
	}
	for _, n := range c.node {
		must.OK(c.t, n.AwaitReady(c.t.Context()))
	}
	c.require("a healthy cluster", c.healthy)
}

// stop stops nodes gracefully, all at once.
func (c *cluster) stop(nodes ...*node) {
	errs := make([]error, len(nodes))
	var stops sync.WaitGroup
	for i, n := range nodes {
		stops.Go(func() { _, errs[i] = n.Terminate() })
	}
	stops.Wait()
	for _, err := range errs {
		must.OK(c.t, err)
	}
}

// millrace runs a command and returns its standard output. The error has the standard error.
func millrace(ctx context.Context, args ...string) ([]byte, error) {
	var complaints bytes.Buffer
	cmd := exec.CommandContext(ctx, *binary, args...)
	cmd.Stderr = &complaints
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("millrace %s %s: %w: %.1000s", args[0], args[1], err, &complaints)
	}
	return out, err
}

// healthy returns an error if monitoring would raise an alarm.
func (c *cluster) healthy(ctx context.Context) error {
	if c.nodes > 1 {
		_, err := millrace(ctx, "cluster", "status", "--check", "--admin-addr", c.node[0].Admin)
		return err
	}
	resp, err := http.DefaultClient.Do(must.Get(http.NewRequestWithContext(ctx, http.MethodGet, "http://"+c.node[0].Admin+"/metrics", nil)))
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	page, err := io.ReadAll(resp.Body)
	if err == nil && !bytes.Contains(page, []byte("\nmillrace_partitions_damaged 0\n")) {
		return errors.New("millrace_partitions_damaged is not 0")
	}
	return err
}

// retry repeats an attempt until it succeeds or the patience ends. Unlike package eventually it returns the last error, so that
// the other cells of a trial still get their outcomes. It ends the trial if a node has ended by itself.
func (c *cluster) retry(attempt func(context.Context) error) error {
	deadline := time.Now().Add(*patience)
	for pause := 25 * time.Millisecond; ; pause = min(pause+pause/2, time.Second) {
		last := time.Now().After(deadline)
		ctx, cancel := context.WithTimeout(c.t.Context(), *patience)
		err := attempt(ctx)
		cancel()
		for _, n := range c.node {
			must.OK(c.t, n.Alive())
		}
		if err == nil || last {
			return err
		}
		time.Sleep(pause)
	}
}

// require ends the trial if retry fails.
func (c *cluster) require(what string, attempt func(context.Context) error) {
	c.t.Helper()
	if err := c.retry(attempt); err != nil {
		c.t.Fatalf("timed out waiting for %s: %v", what, err)
	}
}

// leaders chooses the leader of each partition.
type leaders func(partition) int32

func on(id int32) leaders { return func(partition) int32 { return id } }

// lead asks once for these leaders and for c.replicas. It returns the partitions that do not have them yet, all in sync.
func (c *cluster) lead(ctx context.Context, partitions []partition, leader leaders) (pending []partition, err error) {
	m, err := c.admin.Metadata(ctx)
	if err != nil {
		return partitions, err
	}
	var moves kadm.AlterPartitionAssignmentsReq
	var elections kadm.TopicsSet
	for _, p := range partitions {
		first := slices.Index(c.replicas, leader(p))
		order, now := slices.Concat(c.replicas[first:], c.replicas[:first]), m.Topics[p.topic].Partitions[p.index]
		if now.Leader == order[0] && slices.Equal(now.Replicas, order) && len(now.ISR) == len(order) {
			continue
		}
		pending, err = append(pending, p), fmt.Errorf("%v has leader %d and ISR %v of %v, not %v", p, now.Leader, now.ISR, now.Replicas, order)
		elections.Add(p.topic, p.index)
		if !slices.Equal(now.Replicas, order) {
			moves.Assign(p.topic, p.index, order)
		}
	}
	if len(pending) > 0 { // the next call sees what has failed
		_, _ = c.admin.AlterPartitionAssignments(ctx, moves)
		_, _ = c.admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, elections)
	}
	return pending, err
}

// arrange waits until all partitions have these leaders.
func (c *cluster) arrange(leader leaders) {
	c.t.Helper()
	c.require("the leaders", func(ctx context.Context) error {
		_, err := c.lead(ctx, c.all, leader)
		return err
	})
}
