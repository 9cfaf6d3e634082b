package damage

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
)

// The topics.
const (
	plain         = "plain"
	kept          = "kept"
	compacted     = "compacted"
	diverged      = "diverged" // compacted on all nodes but node 1, which still has the records whose tombstones the others have dropped
	transactional = "transactional"
	tiered        = "tiered"
	offsets       = "__consumer_offsets"
	transactions  = "__transaction_state"
	recent        = "recent" // written by each trial, so that only the WAL has its records
)

const (
	compactionLag = "min.compaction.lag.ms"
	never         = "1000000000000"
)

// kind is a kind of topic. Its batches fill at least three segments, and most of a fourth.
type kind struct {
	topic    string
	batches  int
	settings []string
}

var compacting = []string{"cleanup.policy=compact", "min.cleanable.dirty.ratio=0", "delete.retention.ms=0", compactionLag + "=" + never}

var kinds = []kind{
	{plain, 58, nil},
	{kept, 36, []string{"internal.segment.bytes=65536"}},
	{compacted, 77, compacting},
	{diverged, 77, compacting},
	{transactional, 57, nil},
	{tiered, 73, []string{"remote.storage.enable=true", "local.retention.bytes=110000"}},
	{offsets, 53, nil},
	{transactions, 53, nil},
}

func isInternal(topic string) bool  { return strings.HasPrefix(topic, "__") }
func isCompacted(topic string) bool { return topic == compacted || topic == diverged }

// keyDistance is the number of offsets between two records with one key.
const keyDistance = 30

// newRecord returns record number n of a partition. In compacted topics some records replace or delete one of the segment before.
func newRecord(p partition, n int) *kgo.Record {
	key, size := n, 1010
	if p.topic == kept {
		size = 5000
	}
	r := &kgo.Record{Topic: p.topic, Partition: p.index, Value: fmt.Appendf(nil, "%v record %d ", p, n)}
	r.Value = append(r.Value, bytes.Repeat([]byte{'.'}, size-len(r.Value))...)
	if isCompacted(p.topic) && n >= 32 && n < 90 && n%8 < 2 {
		key = n - keyDistance
		if n%8 == 0 {
			r.Value = nil
		}
	}
	r.Key = fmt.Appendf(nil, "key %d", key)
	return r
}

// template is a filled and stopped cluster, which trials copy. It does not change after fill.
type template struct {
	once    sync.Once
	root    string
	written ledger
	groups  map[string]partition // each has committed groupOffset
	layouts []layout             // of each replica; nil if the filling has failed
}

const groupOffset = 7

var templates sync.Map // by shape

func templateOf(t *testing.T, s shape) *template {
	v, _ := templates.LoadOrStore(s, &template{written: ledger{}, groups: map[string]partition{}})
	m := v.(*template)
	m.once.Do(func() { m.fill(t, s) })
	if m.layouts == nil {
		t.Fatal("another trial has failed to fill the cluster")
	}
	return m
}

func (m *template) fill(t *testing.T, s shape) {
	m.root = must.Get(os.MkdirTemp(scratch, "template-"))
	must.OK(t, os.Mkdir(m.root+"/store", 0o750))
	c := newCluster(t, s, m.root, newAddresses(), 0)
	c.startAll()
	c.createTopics()
	c.arrange(on(c.replicas[len(c.replicas)-1]))
	m.fillTopics(c, 0, 20)
	c.arrange(on(1)) // the logs get a second leader epoch
	m.fillTopics(c, 20, 54)
	c.configure(compacted, compactionLag, "0")
	c.configure(diverged, compactionLag, "")
	// The first and the last record that later ones replace are gone once the compaction has met all tombstones.
	c.awaitCompaction(func(r *kgo.Record) bool { return r.Offset == 2 || r.Offset == 59 })
	m.fillTopics(c, 54, 100) // the next segment starts a second compaction, which drops the tombstones
	m.fillKept(c)
	m.fillInternal(c)
	if s.allFiles {
		c.causeSnapshot()
	}
	c.freeze()
	c.arrange(on(1))
	c.stop(c.node...)
	c.client.Close()
	var layouts []layout
	for _, n := range c.node[:len(c.replicas)] {
		layouts = append(layouts, readLayout(t, n.dir))
	}
	m.layouts = layouts
}

func (c *cluster) createTopics() {
	for _, k := range append([]kind{{topic: recent}}, kinds...) {
		if isInternal(k.topic) {
			c.require("the coordinators", func(ctx context.Context) error {
				return errors.Join(c.admin.FindGroupCoordinators(ctx, "any").Error(), c.admin.FindTxnCoordinators(ctx, "any").Error())
			})
			c.configure(k.topic, compactionLag, never)
			continue
		}
		values := map[string]*string{}
		for _, s := range append([]string{"internal.segment.bytes=32768"}, k.settings...) {
			name, value, _ := strings.Cut(s, "=")
			values[name] = &value
		}
		c.require("the topic "+k.topic, func(ctx context.Context) error {
			if _, err := c.admin.CreateTopic(ctx, c.partitions, int16(len(c.replicas)), values, k.topic); !errors.Is(err, kerr.TopicAlreadyExists) {
				return err
			}
			return nil
		})
	}
}

// configure changes a setting of a topic, or deletes it if the value is empty.
func (c *cluster) configure(topic, name, value string) {
	change := kadm.AlterConfig{Name: name, Value: &value}
	if value == "" {
		change.Op = kadm.DeleteConfig
	}
	c.require(name+" of "+topic, func(ctx context.Context) error {
		results, err := c.admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{change}, topic)
		if err != nil {
			return err
		}
		return results[0].Err
	})
}

func kindOf(topic string) kind {
	return kinds[slices.IndexFunc(kinds, func(k kind) bool { return k.topic == topic })]
}

// fillTopics writes the batches [from, to) of the topics with small batches. Every third transaction is aborted.
func (m *template) fillTopics(c *cluster, from, to int) {
	for round := from; round < to; round++ {
		topics := slices.DeleteFunc([]string{plain, compacted, diverged, tiered}, func(topic string) bool { return round >= kindOf(topic).batches })
		m.written.add(c.produce(c.client, c.partitionsOf(topics...), round))
	}
	producer := c.connect(kgo.TransactionalID("filler"), kgo.TransactionTimeout(*patience))
	defer producer.Close()
	for round := from; round < min(to, kindOf(transactional).batches); round += 2 {
		must.OK(c.t, producer.BeginTransaction())
		partitions, commit := c.partitionsOf(transactional), round%3 != 0
		records := append(c.produce(producer, partitions, round), c.produce(producer, partitions, round+1)...)
		must.OK(c.t, producer.EndTransaction(c.t.Context(), kgo.TransactionEndTry(commit)))
		if commit {
			m.written.add(records)
		}
	}
}

// fillKept writes the large batches. A shard keeps files only after such batches have filled some, so further ones come first.
// They also keep those files more than half live, so that no start moves the batches out.
func (m *template) fillKept(c *cluster) {
	for round := range 400/int(c.partitions) + kindOf(kept).batches {
		m.written.add(c.produce(c.client, c.partitionsOf(kept), round))
	}
}

// fillInternal gives each partition of the internal topics groups and transactional ids, whose long names fill the segments.
func (m *template) fillInternal(c *cluster) {
	var committed kadm.Offsets
	committed.AddOffset(plain, 0, groupOffset, -1)
	counts, batches := map[int32]int{}, kindOf(offsets).batches
	for n := 0; len(m.groups) < batches*int(c.partitions); n++ {
		name := fmt.Sprintf("%s%06d", strings.Repeat("g", 1980), n)
		index := coordinatorOf(name, c.partitions)
		if counts[index]++; counts[index] > batches {
			continue
		}
		m.groups[name] = partition{offsets, index}
		c.require("a commit", func(ctx context.Context) error { return c.admin.CommitAllOffsets(ctx, name, committed) })
		c.require("a producer id", func(ctx context.Context) error {
			req := kmsg.NewPtrInitProducerIDRequest()
			req.TransactionalID, req.TransactionTimeoutMillis = &name, 60_000
			resp, err := req.RequestWith(ctx, c.client)
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(resp.ErrorCode)
		})
	}
	for _, r := range c.read(c.partitionsOf(offsets, transactions), 1) {
		must.OK(c.t, r.err)
		m.written.add(r.records)
	}
}

// coordinatorOf returns the partition of a group or a transactional id, by Java's hash of an ASCII string.
func coordinatorOf(name string, partitions int32) int32 {
	var hash int32
	for _, letter := range name {
		hash = 31*hash + letter
	}
	return max(hash, -hash, 0) % partitions
}

// causeSnapshot changes the metadata until node 1 has a snapshot of it.
func (c *cluster) causeSnapshot() {
	ctx, cancel := context.WithCancel(c.t.Context())
	var writers sync.WaitGroup
	defer writers.Wait()
	defer cancel()
	for i := range 32 {
		admin := kadm.NewClient(c.connect())
		writers.Go(func() {
			for n := (i + 1) << 20; ctx.Err() == nil; n++ {
				_, _ = admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "max.message.bytes", Value: new(fmt.Sprint(n))}}, recent)
			}
		})
	}
	eventually.True(c.t, "a snapshot of the metadata", func() bool { return len(c.node[0].glob(snapshotFiles)) > 0 })
}

// awaitCompaction waits until no replica that compacts has an obsolete record.
func (c *cluster) awaitCompaction(obsolete func(*kgo.Record) bool) {
	for _, id := range slices.Backward(c.replicas) {
		topics := []string{compacted, diverged}[:min(id, 2)]
		c.require("compaction", func(context.Context) error {
			for p, r := range c.read(c.partitionsOf(topics...), id) {
				if r.err != nil || slices.ContainsFunc(r.records, obsolete) {
					return errors.Join(r.err, fmt.Errorf("%v has obsolete records on node %d", p, id))
				}
			}
			return nil
		})
	}
}

// freeze waits until the tombstones are gone, the store has all tiered records, and the oldest of them are only there.
// Then no segment changes any more.
func (c *cluster) freeze() {
	c.awaitCompaction(func(r *kgo.Record) bool { return r.Value == nil })
	c.require("the uploads", c.uploaded)
	c.configure(tiered, "local.retention.bytes", "")
	for _, topic := range []string{compacted, diverged} {
		c.configure(topic, compactionLag, never)
		c.configure(topic, "delete.retention.ms", never) // a replica that was down for longer copies its log again
	}
}

func (c *cluster) uploaded(ctx context.Context) error {
	var status struct {
		Partitions []struct {
			LocalStart int `json:"local_start"`
			End        int
		}
	}
	out, err := millrace(ctx, "tier", "status", "--json", "--admin-addr", c.node[0].Admin)
	if err = errors.Join(err, json.Unmarshal(out, &status)); err != nil {
		return err
	}
	for _, p := range status.Partitions {
		if p.LocalStart <= 0 || p.End < 2*kindOf(tiered).batches {
			return fmt.Errorf("a partition has %+v", p)
		}
	}
	return nil
}
