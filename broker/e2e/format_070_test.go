package e2e

import (
	"path/filepath"
	"testing"

	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// TestDirectoriesOfRelease070AreServed: testdata/0.7.0-*.tgz are what that version left after the same work, once stopped gracefully
// and once killed. Each has metadata level 13, a deleted topic that a mirror has restored, and a queue time for bulk producers that
// was set at run time. They are never made again.
func TestDirectoriesOfRelease070AreServed(t *testing.T) {
	t.Parallel()
	for _, end := range []string{"stopped", "killed"} {
		t.Run(end, func(t *testing.T) { wantAllOf070(t, end) })
	}
}

func wantAllOf070(t *testing.T, end string) {
	dir := t.TempDir()
	testcluster.Unpack(t, "../testdata/0.7.0-"+end+".tgz", dir)
	b, _ := testcluster.StartBroker(t, filepath.Join(dir, "a"), testcluster.With(t, "millrace.shards", "1",
		"log.retention.ms", "-1", "offsets.retention.minutes", "2147483647")) // the directories grow old

	wantRangeOf050(t, b, "orders", 0, 100) // the second half was written after the restore
	wantValues(t, testcluster.Client(t, b, kgo.ConsumeTopics("trimmed")), "third")

	offsets, err := kadm.NewClient(testcluster.Client(t, b)).FetchOffsets(testcluster.Context(t), "billing")
	if o, _ := offsets.Lookup("orders", 0); err != nil || o.At != 20 {
		t.Errorf("the committed offset is %d (%v), want 20", o.At, err)
	}
	image := b.Meta.Image()
	if settings := image.ClusterConfig(); settings["millrace.produce.queue.ms"] != "17" {
		t.Errorf("the cluster has the settings %v", settings)
	}
	if image.FirstLevel != 13 {
		t.Errorf("the cluster was formed at level %d, want 13", image.FirstLevel)
	}
}
