package e2e

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"millrace/broker/tier"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// filesWith returns the files below some folders that have a text.
func filesWith(text string, dirs ...string) (paths []string) {
	for _, dir := range dirs {
		_ = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
			if err == nil && d.Type().IsRegular() { // files come and go
				if b, _ := os.ReadFile(path); bytes.Contains(b, []byte(text)) {
					paths = append(paths, path)
				}
			}
			return nil
		})
	}
	return paths
}

// TestAValueIsErasedAsTheManualSays follows "Erase a value from the disks" in docs/topics.md, on three replicas and an object store.
func TestAValueIsErasedAsTheManualSays(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits for millrace.wal.erase.ms")
	}
	const secret = "SECRET-VALUE"
	store := t.TempDir()
	options := testcluster.WithTier(t, store, "millrace.wal.erase.ms", "10000", "log.cleaner.backoff.ms", "100")
	f := testcluster.StartThree(t, options)
	dirs := []string{store, f.Nodes[1].Dir, f.Nodes[2].Dir, f.Nodes[3].Dir}
	f.Create(1, testcluster.NewTopic("compacted", 1, 3, "cleanup.policy", "compact"), testcluster.NewTopic("expired", 1, 3),
		testcluster.NewTopic("trimmed", 1, 3), testcluster.NewTopic("deleted", 1, 3),
		testcluster.NewTopic("tiered", 1, 3, "remote.storage.enable", "true", "local.retention.bytes", "0"))
	c, ctx := f.Client(1, kgo.ProducerBatchCompression(kgo.NoCompression())), testcluster.Context(t)
	for _, topic := range []string{"compacted", "expired", "trimmed", "deleted", "tiered"} {
		must.OK(t, c.ProduceSync(ctx, &kgo.Record{Topic: topic, Key: []byte("key"), Value: []byte(secret)}).FirstErr())
	}
	testcluster.AwaitTier(t, f.Broker(1), "the record is only in the store", func(s tier.Status) bool {
		return len(s.Partitions) == 1 && s.Partitions[0].LocalStart == 1
	})
	testcluster.ConsumeN(t, f.Client(1, kgo.ConsumeTopics("tiered")), 1)
	for _, place := range []string{store, "tier-cache", "wal-"} {
		if !strings.Contains(strings.Join(filesWith(secret, dirs...), " "), place) {
			t.Fatalf("the value is not in %s: this tests nothing", place)
		}
	}

	admin := kadm.NewClient(c)
	set := func(topic, name, value string) {
		must.OK(t, must.Get(admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: name, Value: &value}}, topic))[0].Err)
	}
	set("compacted", "max.compaction.lag.ms", "1000")
	must.OK(t, c.ProduceSync(ctx, &kgo.Record{Topic: "compacted", Key: []byte("key")}).FirstErr())
	set("expired", "retention.ms", "1000")
	var ends kadm.Offsets
	ends.AddOffset("trimmed", 0, 1, -1)
	ends.AddOffset("tiered", 0, 1, -1)
	must.OK(t, must.Get(admin.DeleteRecords(ctx, ends)).Error())
	must.Get(admin.DeleteTopic(ctx, "deleted"))

	searched := time.Now()
	eventually.True(t, "no file has the value", func() bool {
		if time.Since(searched) < time.Second { // a search reads 50 MB
			return false
		}
		searched = time.Now()
		return len(filesWith(secret, dirs...)) == 0
	})
}
