package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"millrace/broker"
	"millrace/broker/mirror"
	"millrace/broker/mirror/link"
	"millrace/broker/protocol/mirrorapi"
	"millrace/broker/tier/store"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// TestDirectoriesOfRelease030AreServed: testdata/0.3.0-*.tgz are what the released binary left after the same work, once stopped
// gracefully and once killed. Each has the data directories a and b with kept files, the store of a tiered topic, the source of a
// running mirror, and a delegation token's id and HMAC. They are never made again.
func TestDirectoriesOfRelease030AreServed(t *testing.T) {
	t.Parallel()
	for _, end := range []string{"stopped", "killed"} {
		t.Run(end, func(t *testing.T) {
			dir := t.TempDir()
			testcluster.Unpack(t, "../testdata/0.3.0-"+end+".tgz", dir)
			forEver := []string{"log.retention.ms", "-1", "offsets.retention.minutes", "2147483647"} // the directories grow old
			source, _ := testcluster.StartBroker(t, filepath.Join(dir, "source"), func(o *broker.Options) { o.Config = testcluster.Config(t, forEver...) })
			b, _ := testcluster.StartBroker(t, filepath.Join(dir, "a"), func(o *broker.Options) {
				o.Listeners, o.MoreDirs = testcluster.LoginListener, []string{filepath.Join(dir, "b")}
				o.TierStore = store.Watch(store.Dir(filepath.Join(dir, "store")))
				o.Config = testcluster.Config(t, append(forEver, "millrace.shards", "2", "millrace.tier.url", "file://"+filepath.Join(dir, "store"),
					"sasl.enabled.mechanisms", "SCRAM-SHA-512", "delegation.token.secret.key", "the secret of the golden directories")...)
				o.Hooks.Mirrors = func(m *mirror.Options) { // the source has another port today
					dial := m.Dial
					m.Dial = func(_ []string, login []byte) (link.Source, error) {
						return dial([]string{source.Addr().String()}, login)
					}
				}
			})
			token, err := os.ReadFile(filepath.Join(dir, "token"))
			if err != nil {
				t.Fatal(err)
			}
			id, hmac, _ := strings.Cut(strings.TrimSpace(string(token)), " ")
			withToken := func(opts ...kgo.Opt) *kgo.Client {
				return testcluster.Client(t, b, append(opts, kgo.SASL(scram.Auth{User: id, Pass: hmac, IsToken: true}.AsSha512Mechanism()))...)
			}
			wantFramesOf030(t, withToken(kgo.ConsumeTopics("frames")))
			for i, r := range testcluster.ConsumeN(t, withToken(kgo.ConsumeTopics("archive")), 100) { // they are only in the store
				if string(r.Value) != strings.Repeat(fmt.Sprintf("entry %d ", i), 100) {
					t.Fatalf("the tiered record %d has other bytes, %d of them", i, len(r.Value))
				}
			}
			wantMirrorOf030(t, b, testcluster.Client(t, source), withToken)
		})
	}
}

// wantFramesOf030 expects 600 records by turns in two partitions, one in each directory. Most are in kept files only.
func wantFramesOf030(t *testing.T, c *kgo.Client) {
	for _, r := range testcluster.ConsumeN(t, c, 600) {
		i, repeats := 2*r.Offset+int64(r.Partition), 6000
		if i%5 == 0 {
			repeats = 6
		}
		if i >= 600 || string(r.Value) != strings.Repeat(fmt.Sprintf("frame %d ", i), repeats) {
			t.Fatalf("offset %d of partition %d has other bytes, %d of them", r.Offset, r.Partition, len(r.Value))
		}
	}
}

// wantMirrorOf030 expects a mirror that has copied 50 records and a group's offset, and that goes on copying.
func wantMirrorOf030(t *testing.T, b *testcluster.Broker, source *kgo.Client, connect func(...kgo.Opt) *kgo.Client) {
	if err := source.ProduceSync(testcluster.Context(t), &kgo.Record{Topic: "orders", Value: []byte("order 50")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	for i, r := range testcluster.ConsumeN(t, connect(kgo.ConsumeTopics("orders")), 51) {
		if r.Offset != int64(i) || string(r.Value) != fmt.Sprint("order ", i) {
			t.Fatalf("the mirrored record %d is %q at offset %d", i, r.Value, r.Offset)
		}
	}
	offsets, err := kadm.NewClient(connect()).FetchOffsets(testcluster.Context(t), "billing")
	if o, _ := offsets.Lookup("orders", 0); err != nil || o.At != 20 {
		t.Errorf("the copied offset is %d (%v), want 20", o.At, err)
	}
	status, err := mirrorapi.Call(testcluster.Context(t), b, mirrorapi.Request{Mirror: "old", Status: &mirrorapi.Inquiry{}})
	if err != nil || len(status.Mirrors) != 1 || len(status.Mirrors[0].Topics) != 1 {
		t.Errorf("the status of the mirror is %+v (%v)", status, err)
	}
}
