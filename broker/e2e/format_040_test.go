package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"millrace/broker"
	"millrace/broker/mirror"
	"millrace/broker/mirror/link"
	"millrace/broker/protocol/mirrorapi"
	"millrace/broker/tier/store"
	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// TestDirectoriesOfRelease040AreServed: testdata/0.4.0-*.tgz are what the released binary left after the same work, once stopped
// gracefully and once killed. Each has the data directories a and b with stamps, and with kept files in which a deleted topic has left
// holes. Beside them are the store of a tiered topic, the source of a running mirror and an audit trail. They are never made again.
func TestDirectoriesOfRelease040AreServed(t *testing.T) {
	t.Parallel()
	for _, end := range []string{"stopped", "killed"} {
		t.Run(end, func(t *testing.T) {
			dir := t.TempDir()
			testcluster.Unpack(t, "../testdata/0.4.0-"+end+".tgz", dir)
			// A start would replace stamps that it cannot read.
			if stamps, err := format.ReadStamps(disk.OS(), filepath.Join(dir, "a", format.StampsName)); err != nil || len(stamps) != 1 {
				t.Errorf("the stamps are %v (%v), want that of b", stamps, err)
			}
			b, source := startOn040(t, dir)
			wantFramesOf030(t, testcluster.Client(t, b, kgo.ConsumeTopics("frames"))) // the same records, now between holes
			for i, r := range testcluster.ConsumeN(t, testcluster.Client(t, b, kgo.ConsumeTopics("archive")), 100) {
				if string(r.Value) != strings.Repeat(fmt.Sprintf("entry %d ", i), 100) {
					t.Fatalf("the tiered record %d has other bytes, %d of them", i, len(r.Value))
				}
			}
			if img := b.Meta.Image(); img.Topic("scratch") != nil || img.ClusterConfig()["millrace.balance.mode"] != "full" {
				t.Errorf("the deleted topic is %v, and the cluster's settings are %v", img.Topic("scratch"), img.ClusterConfig())
			}
			wantMirrorOf040(t, b, source)
			wantDeadLettersOf040(t, b)
			if lines := testcluster.AuditLines(t, filepath.Join(dir, "audit.log"), "DeleteTopics"); len(lines) != 1 || lines[0].Resource != "Topic:scratch" {
				t.Errorf("the audit trail has the deletions %+v", lines)
			}
		})
	}
}

func startOn040(t *testing.T, dir string) (b, source *testcluster.Broker) {
	forEver := []string{"log.retention.ms", "-1", "offsets.retention.minutes", "2147483647"} // the directories grow old
	source, _ = testcluster.StartBroker(t, filepath.Join(dir, "source"), func(o *broker.Options) { o.Config = testcluster.Config(t, forEver...) })
	b, _ = testcluster.StartBroker(t, filepath.Join(dir, "a"), func(o *broker.Options) {
		o.MoreDirs, o.TierStore = []string{filepath.Join(dir, "b")}, store.Watch(store.Dir(filepath.Join(dir, "store")))
		o.Config = testcluster.Config(t, append(forEver, "millrace.shards", "2", "millrace.tier.url", "file://"+filepath.Join(dir, "store"),
			"millrace.audit.file", filepath.Join(dir, "audit.log"))...)
		o.Hooks.Mirrors = func(m *mirror.Options) { // the source has another port today
			dial := m.Dial
			m.Dial = func(_ []string, login []byte) (link.Source, error) {
				return dial([]string{source.Addr().String()}, login)
			}
		}
	})
	return b, source
}

// wantMirrorOf040 expects a mirror that goes on copying, and whose ledger names the record that --since has left out.
func wantMirrorOf040(t *testing.T, b, source *testcluster.Broker) {
	ctx := testcluster.Context(t)
	must.OK(t, testcluster.Client(t, source).ProduceSync(ctx, &kgo.Record{Topic: "visits", Value: []byte("today")}).FirstErr())
	wantValues(t, testcluster.Client(t, b, kgo.ConsumeTopics("visits")), "new", "today")
	offsets, err := kadm.NewClient(testcluster.Client(t, b)).FetchOffsets(ctx, "billing")
	if o, _ := offsets.Lookup("orders", 0); err != nil || o.At != 20 {
		t.Errorf("the copied offset is %d (%v), want 20", o.At, err)
	}
	status, err := mirrorapi.Call(ctx, b, mirrorapi.Request{Mirror: "old", Status: &mirrorapi.Inquiry{}})
	if err != nil || !strings.Contains(fmt.Sprint(status.Mirrors), "visits-0 below offset 1") {
		t.Errorf("the status of the mirror is %+v (%v)", status, err)
	}
}

// wantDeadLettersOf040 expects a share group that has rejected two records of four, and that still writes dead letters.
func wantDeadLettersOf040(t *testing.T, b *testcluster.Broker) {
	ctx := testcluster.Context(t)
	must.OK(t, testcluster.Client(t, b).ProduceSync(ctx, &kgo.Record{Topic: "jobs", Value: []byte("job 4")}).FirstErr())
	member := testcluster.Client(t, b, kgo.ShareGroup("queue"), kgo.ConsumeTopics("jobs"), kgo.FetchMaxWait(50*time.Millisecond))
	wantValues(t, member, "job 4")[0].Ack(kgo.AckReject)
	must.OK(t, member.FlushAcks(ctx))
	wantValues(t, testcluster.Client(t, b, kgo.ConsumeTopics("dlq.jobs")), "job 1", "job 3", "job 4")
}
