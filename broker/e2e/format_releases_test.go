package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"millrace/broker"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// TestDirectoriesOfRelease020AreServed: testdata/0.2.0-*.tgz are what the released binary left after the same work, once stopped
// gracefully and once killed. The killed one has in-place batches that no checkpoint names. They are never made again.
func TestDirectoriesOfRelease020AreServed(t *testing.T) {
	t.Parallel()
	for _, end := range []string{"stopped", "killed"} {
		t.Run(end, func(t *testing.T) {
			dir := t.TempDir()
			testcluster.Unpack(t, "../testdata/0.2.0-"+end+".tgz", dir)
			b, _ := testcluster.StartBroker(t, dir, func(o *broker.Options) {
				o.Listeners = testcluster.LoginListener
				o.Config = testcluster.Config(t,
					"sasl.enabled.mechanisms", "SCRAM-SHA-512", "super.users", "User:alice",
					"authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
					"offsets.retention.minutes", "2147483647", "transactional.id.expiration.ms", "2147483647") // the directories grow old
			})
			alice := func(opts ...kgo.Opt) *kgo.Client {
				return testcluster.Client(t, b, append(opts, kgo.SASL(scram.Auth{User: "alice", Pass: "secret"}.AsSha512Mechanism()))...)
			}
			wantMetadataOf020(t, kadm.NewClient(alice()))
			wantTransactionsOf020(t, alice)
			wantGroupsOf020(t, alice)
			for i, r := range testcluster.ConsumeN(t, alice(kgo.ConsumeTopics("frames")), 600) {
				if string(r.Value) != strings.Repeat(fmt.Sprintf("frame %d ", i+1), 6000) {
					t.Fatalf("record %d has other bytes, %d of them", i, len(r.Value))
				}
			}
		})
	}
}

func wantMetadataOf020(t *testing.T, admin *kadm.Client) {
	acls, err := admin.DescribeACLs(testcluster.Context(t), kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).Allow().AllowHosts().Operations(kadm.OpAny))
	want := kadm.DescribedACL{
		Principal: "User:alice", Host: "*", Type: kmsg.ACLResourceTypeTopic, Name: "led", Pattern: kadm.ACLPatternPrefixed,
		Operation: kadm.OpRead, Permission: kmsg.ACLPermissionTypeAllow,
	}
	if err != nil || len(acls) != 1 || !slices.Equal(acls[0].Described, kadm.DescribedACLs{want}) {
		t.Errorf("the ACLs are %+v (%v), want %+v", acls, err, want)
	}
	quotas, err := admin.DescribeClientQuotas(testcluster.Context(t), false, nil)
	if err != nil || len(quotas) != 1 || !slices.Equal(quotas[0].Values, kadm.ClientQuotaValues{{Key: "producer_byte_rate", Value: 5e6}}) {
		t.Errorf("the quotas are %+v (%v)", quotas, err)
	}
}

// wantTransactionsOf020 expects two committed transactions, an aborted one, and one that was open at the end. A new
// producer of the same transactional id aborts that one, unless its timeout has done so.
func wantTransactionsOf020(t *testing.T, connect func(...kgo.Opt) *kgo.Client) {
	p := connect(kgo.TransactionalID("payments"))
	if err := p.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	if err := p.ProduceSync(testcluster.Context(t), &kgo.Record{Topic: "ledger", Value: []byte("committed 4")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	if err := p.EndTransaction(testcluster.Context(t), kgo.TryCommit); err != nil {
		t.Fatal(err)
	}
	wantValues(t, connect(kgo.ConsumeTopics("ledger"), kgo.FetchIsolationLevel(kgo.ReadCommitted())),
		"committed 1", "committed 2", "committed 3", "plain 1", "committed 4")
	wantValues(t, connect(kgo.ConsumeTopics("ledger")),
		"committed 1", "committed 2", "aborted 1", "committed 3", "open 1", "plain 1", "committed 4")
}

// wantGroupsOf020 expects the offset of a consumer group, and a share group that has released three records of ten.
func wantGroupsOf020(t *testing.T, connect func(...kgo.Opt) *kgo.Client) {
	offsets, err := kadm.NewClient(connect()).FetchOffsets(testcluster.Context(t), "billing")
	if o, _ := offsets.Lookup("jobs", 0); err != nil || o.At != 7 {
		t.Errorf("the committed offset is %d (%v), want 7", o.At, err)
	}
	for _, r := range wantValues(t, connect(kgo.ShareGroup("queue"), kgo.ConsumeTopics("jobs")), "job 4", "job 8", "job 9") {
		if r.DeliveryCount() < 2 {
			t.Errorf("%s comes with delivery count %d, although it was delivered before", r.Value, r.DeliveryCount())
		}
	}
}

func wantValues(t *testing.T, c *kgo.Client, want ...string) []*kgo.Record {
	t.Helper()
	records := testcluster.ConsumeN(t, c, len(want))
	var got []string
	for _, r := range records {
		got = append(got, string(r.Value))
	}
	if !slices.Equal(got, want) {
		t.Errorf("the records are %q, want %q", got, want)
	}
	return records
}
