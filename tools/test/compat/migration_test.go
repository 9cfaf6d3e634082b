package compat

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
)

// onRequest skips a test that only make migration runs.
func onRequest(t *testing.T) {
	if os.Getenv("TEST_MIGRATION") == "" {
		t.Skip("make migration runs this test")
	}
}

// The scenarios share three Kafka brokers. Each has its own topics, and its own Millrace.
func TestMigration(t *testing.T) {
	onRequest(t)
	k := newKafka(t, java(t), 3, "PLAINTEXT")
	t.Run("Copy", func(t *testing.T) { copyEverything(t, k) })
	t.Run("Recreated", func(t *testing.T) { recreateTopic(t, k) })
	t.Run("Unclean", func(t *testing.T) { electUncleanly(t, k) })
	t.Run("Kills", func(t *testing.T) { switchThroughKills(t, k) })
}

func TestMigrationOfApplications(t *testing.T) {
	onRequest(t)
	k := newKafka(t, java(t), 1, "PLAINTEXT")
	t.Run("Clients", func(t *testing.T) { moveClients(t, k) })
	t.Run("Streams", func(t *testing.T) { moveStreams(t, k) })
	t.Run("Flink", func(t *testing.T) { moveFlink(t, k) })
	t.Run("Connect", func(t *testing.T) { moveConnect(t, k) })
	t.Run("WaysBack", func(t *testing.T) { goBack(t, k) })
}

func (m *target) start(k *kafkaCluster, topics string, flags ...string) {
	m.t.Helper()
	m.run("start", append([]string{"--from", k.nodes[0].outer, "--topics", topics}, flags...)...)
}

func copyEverything(t *testing.T, k *kafkaCluster) {
	k.create(t, "copy-codecs", 3)
	k.create(t, "copy-large", 1)
	k.create(t, "copy-aborts", 2)
	k.create(t, "copy-compacted", 1, "cleanup.policy=compact", "segment.ms=100", "min.cleanable.dirty.ratio=0.01")
	var loads []*load
	for i, codec := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()} {
		loads = append(loads, startLoad(t, k.addr, "copy-codecs", fmt.Sprint(i), kgo.ProducerBatchCompression(codec)))
	}
	writeHardRecords(t, k)
	eventually.Within(t, patience, "compaction at the source", func(context.Context) error {
		writeKeys(t, k)
		all := records(t, k.addr, "copy-compacted", kgo.ReadUncommitted())
		return orElse(nil, all[0].Offset > 0, "the first record is still there")
	})
	m := newTarget(t)
	m.start(k, "copy-*", "--dry-run")
	m.start(k, "copy-*")
	writeHardRecords(t, k)
	m.nodes[1].kill()
	_, err := k.admin.CreatePartitions(t.Context(), 1, "copy-aborts")
	must.OK(t, err)
	writeKeys(t, k)
	m.nodes[1].start()
	writeHardRecords(t, k)
	for _, l := range loads {
		l.finish()
	}

	m.awaitCopy(k.addr, "copy-codecs", "copy-large", "copy-aborts", "copy-compacted")
	verify(t, m.addr, loads...)
	for topic, partitions := range map[string]int32{"copy-codecs": 3, "copy-large": 1, "copy-aborts": 3} {
		sameRecords(t, k.addr, m.addr, topic)
		for p := range partitions {
			if !bytes.Equal(batches(t, k.addr, topic, p), batches(t, m.addr, topic, p)) {
				t.Errorf("the batches of %s-%d differ", topic, p)
			}
		}
	}
	newest := func(brokers string) map[string]string {
		byKey := map[string]string{}
		for _, r := range records(t, brokers, "copy-compacted", kgo.ReadCommitted()) {
			byKey[string(r.Key)] = describe(r)
		}
		return byKey
	}
	if got, want := newest(m.addr), newest(k.addr); !maps.Equal(got, want) {
		t.Errorf("the compacted topic has %v instead of %v", got, want)
	}
	m.run("promote")
	sameRecords(t, k.addr, m.addr, "copy-aborts")
}

// writeHardRecords writes batches of megabytes, and transactions of which every other one is aborted.
func writeHardRecords(t *testing.T, k *kafkaCluster) {
	large := make([]byte, 5<<20)
	_, _ = rand.Read(large)
	ctx := within(t, patience)
	must.OK(t, clientOf(t, k.addr, kgo.ProducerBatchMaxBytes(8<<20)).ProduceSync(ctx, &kgo.Record{Topic: "copy-large", Value: large}).FirstErr())
	client := clientOf(t, k.addr, kgo.TransactionalID("copy"), kgo.DefaultProduceTopic("copy-aborts"), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	for i := range 4 {
		must.OK(t, client.BeginTransaction())
		must.OK(t, client.ProduceSync(ctx, kgo.StringRecord("a"), kgo.StringRecord("b"), kgo.StringRecord("c")).FirstErr())
		must.OK(t, client.EndTransaction(ctx, i%2 == 0))
	}
}

// writeKeys overwrites ten keys, and deletes the last of them.
func writeKeys(t *testing.T, k *kafkaCluster) {
	var all []*kgo.Record
	for i := range 10 {
		all = append(all, kgo.KeyStringRecord(fmt.Sprint(i), rand.Text()))
	}
	all[9].Value = nil
	must.OK(t, clientOf(t, k.addr, kgo.DefaultProduceTopic("copy-compacted")).ProduceSync(within(t, patience), all...).FirstErr())
}

func recreateTopic(t *testing.T, k *kafkaCluster) {
	k.create(t, "recreated", 1)
	millrace(t, "produce", "recreated", "old", "-b", k.addr)
	m := newTarget(t)
	m.start(k, "recreated")
	m.awaitCopy(k.addr, "recreated")
	millrace(t, "topic", "delete", "recreated", "-b", k.addr)
	k.create(t, "recreated", 1)
	millrace(t, "produce", "recreated", "new", "new", "-b", k.addr)
	m.awaitStatus("! ")
	if all := records(t, m.addr, "recreated", kgo.ReadCommitted()); len(all) != 1 || string(all[0].Value) != "old" {
		t.Fatalf("the copy has %d records", len(all))
	}
	millrace(t, "topic", "delete", "recreated", "-b", m.addr)
	m.awaitCopy(k.addr, "recreated")
	sameRecords(t, k.addr, m.addr, "recreated")
}

// goBack takes the records that were written after a switch to Kafka, and to a Millrace that was a source.
func goBack(t *testing.T, k *kafkaCluster) {
	k.create(t, "back", 1)
	millrace(t, "produce", "back", "a", "b", "-b", k.addr)
	m := newTarget(t, newServer(t, smallNode...))
	m.start(k, "back")
	m.awaitCopy(k.addr, "back")
	m.run("promote")
	millrace(t, "produce", "back", "c", "-b", m.addr)
	// A single broker cannot replicate MirrorMaker's own topics three times.
	script := strings.Replace(newReader(t, k, m.nodes[0]).script("The way back after the switch", 0), "\nEND\n", `
replication.factor = 1
heartbeats.topic.replication.factor = 1
offset-syncs.topic.replication.factor = 1
config.storage.replication.factor = 1
offset.storage.replication.factor = 1
status.storage.replication.factor = 1
plugin.discovery = service_load
END
`, 1)
	maker := startProgram(t, "bash", "-euc", script)
	eventually.Within(t, patience, "MirrorMaker", func(context.Context) error {
		maker.mustRun(t)
		got := millrace(t, "consume", "back", "--from-beginning", "--exit-at-end", "-b", k.addr)
		return orElse(nil, got == "a\nb\nc\n", "Kafka has %q", got)
	})
	maker.end(syscall.SIGKILL) // its consumer would create the topic again
	m.run("stop")

	next := newTarget(t, newServer(t, smallNode...))
	next.run("start", "--from", m.addr, "--topics", "back")
	next.awaitCopy(m.addr, "back")
	next.run("promote")
	next.run("stop")
	millrace(t, "produce", "back", "d", "-b", next.addr)
	millrace(t, "topic", "delete", "back", "-b", m.addr)
	m.run("start", "--from", next.addr, "--topics", "back")
	m.awaitCopy(next.addr, "back")
	sameRecords(t, next.addr, m.addr, "back")
}

// olderKafka is the version of the source that stands for Kafka 3.
const olderKafka = "3.9.1"

// The old messages are written by Kafka's own classes into the segment of a stopped broker, because no broker with KRaft stores them.
func TestMigrationFromKafka3WithOldFormats(t *testing.T) {
	onRequest(t)
	writer := javaProgram(t, "OldSegment", "org.apache.kafka:kafka_2.13:"+olderKafka)
	k := newKafka(t, writer[:len(writer)-1], 1, "PLAINTEXT")
	k.create(t, "old", 1)
	millrace(t, "produce", "old", "replaced", "-b", k.addr)
	k.kill(1)
	Run(t, javaRun, nil, "", "java", append(writer, filepath.Join(k.nodes[0].logs(), "old-0", "00000000000000000000.log"))...)
	k.restart(t, 1)
	k.awaitISR(t, "old", 1)

	m := newTarget(t, newServer(t, smallNode...))
	m.start(k, "old", "--forward", "--dry-run")
	m.start(k, "old", "--forward")
	m.awaitCopy(k.addr, "old")
	all := records(t, m.addr, "old", kgo.ReadCommitted()) // franz-go cannot read lz4 of format 0 at the source
	if len(all) != 2*4*10 {
		t.Fatalf("%d old messages were copied", len(all))
	}
	for i, r := range all {
		codec := []string{"none", "gzip", "snappy", "lz4"}[i/10%4]
		if r.Offset != int64(2*i) || string(r.Key) != fmt.Sprint("key ", i%10) || string(r.Value) != fmt.Sprint(codec, " ", 2*i) || (r.Timestamp.UnixMilli() > 0) != (i >= 40) {
			t.Errorf("message %d is %s", i, describe(r))
		}
	}
	committed := kadm.Offsets{}
	committed.AddOffset("old", 0, all[len(all)-1].Offset+1, -1)
	eventually.Within(t, patience, "a commit", func(ctx context.Context) error { return k.admin.CommitAllOffsets(ctx, "g", committed) })
	millrace(t, "produce", "old", "forwarded", "-b", m.addr)
	m.run("promote")
	if got := millrace(t, "consume", "old", "--group", "g", "-n", "1", "-b", m.addr); got != "forwarded\n" {
		t.Errorf("the group goes on with %q", got)
	}
}
