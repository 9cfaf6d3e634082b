package e2e

import (
	"path/filepath"
	"strings"
	"testing"

	"millrace/broker"
	"millrace/broker/tier/store"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// TestDirectoriesOfRelease060AreServed: testdata/0.6.0-*.tgz are what that version left after the same work, once stopped gracefully
// and once killed. Each has erased WAL files with later commits beside them, erased_ms in meta, a limit on producers that was set at run
// time, and the file tier-damage, which names an object that the store refused to replace. They are never made again.
func TestDirectoriesOfRelease060AreServed(t *testing.T) {
	t.Parallel()
	for _, end := range []string{"stopped", "killed"} {
		t.Run(end, func(t *testing.T) { wantAllOf060(t, end) })
	}
}

func wantAllOf060(t *testing.T, end string) {
	dir := t.TempDir()
	testcluster.Unpack(t, "../testdata/0.6.0-"+end+".tgz", dir)
	objects := filepath.Join(dir, "store")
	objectIsIntact := func() bool { return len(filesWith(strings.Repeat("archive 0 ", 100), objects)) == 1 }
	if objectIsIntact() {
		t.Fatal("the object is not damaged: this tests nothing")
	}
	b, _ := testcluster.StartBroker(t, filepath.Join(dir, "a"), func(o *broker.Options) {
		o.TierStore = store.Watch(store.Dir(objects))
		o.Config = testcluster.Config(t, "log.retention.ms", "-1", "offsets.retention.minutes", "2147483647", // the directories grow old
			"millrace.shards", "1", "millrace.tier.url", "file://"+objects)
	})

	eventually.True(t, "the known damage is repaired, before any read", objectIsIntact)
	wantRangeOf050(t, b, "archive", 0, 10)
	wantRangeOf050(t, b, "orders", 0, 100) // the second half was written after the erasure
	wantValues(t, testcluster.Client(t, b, kgo.ConsumeTopics("trimmed")), "after the erasure")
	wantValues(t, testcluster.Client(t, b, kgo.ConsumeTopics("compacted")), "only b", "last a")

	offsets, err := kadm.NewClient(testcluster.Client(t, b)).FetchOffsets(testcluster.Context(t), "billing")
	if o, _ := offsets.Lookup("orders", 0); err != nil || o.At != 50 {
		t.Errorf("the committed offset is %d (%v), want 50", o.At, err)
	}
	if settings := b.Meta.Image().ClusterConfig(); settings["millrace.producer.memory.bytes"] != "123456789" {
		t.Errorf("the cluster has the settings %v", settings)
	}
}
