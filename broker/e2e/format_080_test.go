package e2e

import (
	"path/filepath"
	"testing"

	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// TestDirectoriesOfRelease080AreServed: testdata/0.8.0-*.tgz are what that version left after the same work, once stopped gracefully
// and once killed. Each has metadata level 14, a Raft journal with zeros behind its last frame, and two new settings that were set at
// run time. They are never made again.
func TestDirectoriesOfRelease080AreServed(t *testing.T) {
	t.Parallel()
	for _, end := range []string{"stopped", "killed"} {
		t.Run(end, func(t *testing.T) { wantAllOf080(t, end) })
	}
}

func wantAllOf080(t *testing.T, end string) {
	dir := t.TempDir()
	testcluster.Unpack(t, "../testdata/0.8.0-"+end+".tgz", dir)
	b, _ := testcluster.StartBroker(t, filepath.Join(dir, "a"), testcluster.With(t, "millrace.shards", "1",
		"log.retention.ms", "-1", "offsets.retention.minutes", "2147483647")) // the directories grow old

	wantRangeOf050(t, b, "orders", 0, 100) // the second half was written after a kill
	wantValues(t, testcluster.Client(t, b, kgo.ConsumeTopics("trimmed")), "third")

	offsets, err := kadm.NewClient(testcluster.Client(t, b)).FetchOffsets(testcluster.Context(t), "billing")
	if o, _ := offsets.Lookup("orders", 0); err != nil || o.At != 20 {
		t.Errorf("the committed offset is %d (%v), want 20", o.At, err)
	}
	image := b.Meta.Image()
	settings := image.ClusterConfig()
	if settings["millrace.slow.disk.step.back"] != "false" || settings["millrace.disk.gate.enable"] != "false" {
		t.Errorf("the cluster has the settings %v", settings)
	}
	if image.FirstLevel != 14 {
		t.Errorf("the cluster was formed at level %d, want 14", image.FirstLevel)
	}
}
