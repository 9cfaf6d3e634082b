package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"millrace/broker"
	"millrace/broker/monitor/health"
	"millrace/broker/tier/store"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// TestDirectoriesOfRelease050AreServed: testdata/0.5.0-*.tgz are what the released binary left after the same work, once stopped
// gracefully and once killed. Each has the data directories a and b, with copies of the checkpoints, the journal and a snapshot. One
// segment was repaired with a loss, one was healed from the store, and one is still damaged. They are never made again.
func TestDirectoriesOfRelease050AreServed(t *testing.T) {
	t.Parallel()
	originals := []string{"a/shard-000/checkpoint-*", "b/shard-000/checkpoint-*", "a/raft/log/journal", "a/raft/snapshots/*/*/*/*/*.gbsnap"}
	for _, end := range []string{"stopped", "killed"} {
		t.Run(end, func(t *testing.T) { wantAllOf050(t, end, nil) })
		t.Run(end+", from the copies", func(t *testing.T) { wantAllOf050(t, end, originals) })
	}
}

// wantAllOf050 opens a golden directory without the files that the patterns in lost match.
func wantAllOf050(t *testing.T, end string, lost []string) {
	dir := t.TempDir()
	testcluster.Unpack(t, "../testdata/0.5.0-"+end+".tgz", dir)
	for _, pattern := range lost {
		files := must.Get(filepath.Glob(filepath.Join(dir, pattern)))
		if len(files) != 1 {
			t.Fatalf("%s matches %q", pattern, files)
		}
		must.OK(t, os.Remove(files[0]))
	}
	trail := filepath.Join(dir, "audit.log")
	stored := len(testcluster.AuditLines(t, trail, ""))
	b, _ := testcluster.StartBroker(t, filepath.Join(dir, "a"), func(o *broker.Options) {
		o.MoreDirs, o.TierStore = []string{filepath.Join(dir, "b")}, store.Watch(store.Dir(filepath.Join(dir, "store")))
		o.Config = testcluster.Config(t, "log.retention.ms", "-1", "offsets.retention.minutes", "2147483647", // the directories grow old
			"millrace.shards", "2", "millrace.tier.url", "file://"+filepath.Join(dir, "store"), "millrace.audit.file", trail)
	})

	eventually.True(t, "the known damage, before any read", func() bool {
		status := must.Get(b.Operator().StatusOrOwn(t.Context()))
		return strings.Contains(fmt.Sprint(health.Problems(&status, time.Now())), "damaged:0 offsets 50 to 59")
	})
	wantRangeOf050(t, b, "damaged", 0, 50)
	wantRangeOf050(t, b, "damaged", 60, 100)
	wantRangeOf050(t, b, "repaired", 0, 30)
	wantRangeOf050(t, b, "repaired", 40, 100)
	if r := testcluster.ConsumeN(t, consumerAt(t, b, "repaired", 30), 1)[0]; r.Offset != 40 {
		t.Errorf("the first record after the repaired gap has the offset %d", r.Offset)
	}
	wantRangeOf050(t, b, "archive", 0, 100)
	wantRangeOf050(t, b, "snappy", 0, 100) // the broker has compressed these anew
	wantValues(t, testcluster.Client(t, b, kgo.ConsumeTopics("orders"), kgo.FetchIsolationLevel(kgo.ReadCommitted())), "order 0", "order 2")

	admin := kadm.NewClient(testcluster.Client(t, b))
	offsets, err := admin.FetchOffsets(testcluster.Context(t), "billing")
	if o, _ := offsets.Lookup("orders", 0); err != nil || o.At != 2 {
		t.Errorf("the committed offset is %d (%v), want 2", o.At, err)
	}
	if img := b.Meta.Image(); img.Topic("scratch") != nil || img.TopicConfig("orders")["max.message.bytes"] != "204099" {
		t.Errorf("the deleted topic is %v, and orders has the settings %v", img.Topic("scratch"), img.TopicConfig("orders"))
	}
	eventually.True(t, "the audit line of this start", func() bool { return len(testcluster.AuditLines(t, trail, "")) > stored })
	for i, line := range testcluster.AuditLines(t, trail, "") {
		if line.Seq != int64(i+1) {
			t.Errorf("line %d of the audit trail has the number %d", i+1, line.Seq)
		}
	}
}

func consumerAt(t *testing.T, b *testcluster.Broker, topic string, offset int64) *kgo.Client {
	return testcluster.Client(t, b, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().At(offset)}}))
}

// wantRangeOf050 expects the records of a topic's only partition from first up to, but without, end.
func wantRangeOf050(t *testing.T, b *testcluster.Broker, topic string, first, end int64) {
	t.Helper()
	c := consumerAt(t, b, topic, first)
	defer c.Close() // or it would go on asking for damaged records
	for i, r := range testcluster.ConsumeN(t, c, int(end-first))[:end-first] {
		if offset := first + int64(i); r.Offset != offset || string(r.Value) != strings.Repeat(fmt.Sprintf("%s %d ", topic, offset), 100) {
			t.Fatalf("%s has %.30q at offset %d, want record %d", topic, r.Value, r.Offset, offset)
		}
	}
}
