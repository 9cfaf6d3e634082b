package testcluster

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/teardown"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// ClientPatience is when a client gives a request up (Kafka's request.timeout.ms). Honest clients may be slowed down
// by hostile ones and by the machine, but not starved.
const ClientPatience = 30 * time.Second

// Client returns a client of a broker, which creates topics on first use.
func Client(t testing.TB, b *Broker, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	c, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(b.Addr().String()), kgo.AllowAutoTopicCreation(), kgo.RequestTimeoutOverhead(ClientPatience)}, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	teardown.Add(t, c.Close)
	return c
}

// Context returns a context that ends with the test, or after eventually.Patience.
func Context(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), eventually.Patience)
	t.Cleanup(cancel)
	return ctx
}

// ProduceN produces n numbered records.
func ProduceN(t testing.TB, c *kgo.Client, topic string, from, n int) {
	t.Helper()
	var records []*kgo.Record
	for i := range n {
		records = append(records, &kgo.Record{Topic: topic, Key: fmt.Appendf(nil, "k%d", from+i), Value: fmt.Appendf(nil, "value %d", from+i)})
	}
	if err := c.ProduceSync(Context(t), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

// ConsumeN reads n records.
func ConsumeN(t testing.TB, c *kgo.Client, n int) []*kgo.Record {
	t.Helper()
	ctx := Context(t)
	var got []*kgo.Record
	for len(got) < n {
		f := c.PollFetches(ctx)
		if err := f.Err(); err != nil {
			t.Fatalf("after %d of %d records: %v", len(got), n, err)
		}
		got = append(got, f.Records()...)
	}
	return got
}

// ConsumeAll reads what produceN wrote to a topic's only partition: each record has its number for an offset.
func ConsumeAll(t testing.TB, c *kgo.Client, n int) {
	t.Helper()
	for i, r := range ConsumeN(t, c, n) {
		if r.Offset != int64(i) || string(r.Value) != fmt.Sprintf("value %d", i) || string(r.Key) != fmt.Sprintf("k%d", i) {
			t.Fatalf("record %d: offset %d, key %q, value %q", i, r.Offset, r.Key, r.Value)
		}
	}
}

// PinnedClient is a client that speaks one version of one request.
func PinnedClient(t testing.TB, b *Broker, key, version int16, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	v := kversion.Stable()
	v.SetMaxKeyVersion(key, version)
	low := &kversion.Versions{}
	low.SetMaxKeyVersion(key, version)
	return Client(t, b, append(opts, kgo.MaxVersions(v), kgo.MinVersions(low))...)
}

// Direct sends a request as it is: the client would take some apart, by what
// it knows of leaders, and answer for the broker.
func Direct(c *kgo.Client) *kgo.Broker { return c.SeedBrokers()[0] }

// asking is a request that knows the kind of its answer.
type asking[R any] interface {
	RequestWith(context.Context, kmsg.Requestor) (R, error)
}

// Ask is what the client's first broker answers to a request.
func Ask[R any](t testing.TB, c *kgo.Client, req asking[R]) R {
	t.Helper()
	resp, err := req.RequestWith(Context(t), retrying{Direct(c)})
	if err != nil {
		t.Fatal(err)
	}
	return resp
}

// retrying asks again when a connection is lost.
type retrying struct{ *kgo.Broker }

func (r retrying) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return r.RetriableRequest(ctx, req)
}

// WantCode fails the test unless got is the error code of want, or 0 if want is nil.
func WantCode(t testing.TB, what string, got int16, want error) {
	t.Helper()
	if err := kerr.ErrorForCode(got); !errors.Is(err, want) {
		t.Errorf("%s: %v; want %v", what, err, want)
	}
}

// CreateTopic creates a topic with settings: names and values by turns.
func CreateTopic(t testing.TB, c *kgo.Client, name string, partitions int32, configs ...string) kmsg.CreateTopicsResponseTopic {
	t.Helper()
	resp := Ask(t, c, CreateRequest(NewTopic(name, partitions, -1, configs...)))
	if r := resp.Topics[0]; r.ErrorCode != 0 {
		t.Fatalf("create %s: %v: %s", name, kerr.ErrorForCode(r.ErrorCode), *r.ErrorMessage)
	}
	return resp.Topics[0]
}

// AlterResource sets dynamic settings of a resource.
func AlterResource(t *testing.T, cl *kgo.Client, kind kmsg.ConfigResourceType, name string, settings map[string]string, want int16) {
	t.Helper()
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	r := kmsg.NewIncrementalAlterConfigsRequestResource()
	r.ResourceType, r.ResourceName = kind, name
	for k, v := range settings {
		c := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
		c.Name, c.Value = k, &v
		r.Configs = append(r.Configs, c)
	}
	req.Resources = append(req.Resources, r)
	resp, err := req.RequestWith(t.Context(), cl)
	if err != nil {
		t.Fatal(err)
	}
	if code := resp.Resources[0].ErrorCode; code != want {
		t.Errorf("%s %v: error code %d, want %d", name, settings, code, want)
	}
}

// CommitOffset commits an offset for a group without members.
func CommitOffset(t *testing.T, c *kgo.Client, group, topic string, partition int32, offset int64) {
	t.Helper()
	var o kadm.Offsets
	o.AddOffset(topic, partition, offset, -1)
	if err := kadm.NewClient(c).CommitAllOffsets(Context(t), group, o); err != nil {
		t.Fatal(err)
	}
}

// ProduceAged writes records to a partition in one batch. The last one is an hour old, the one before two hours, and so on.
func ProduceAged(t *testing.T, c *kgo.Client, topic string, partition int32, n int) {
	t.Helper()
	var records []*kgo.Record
	for i := range n {
		records = append(records, &kgo.Record{Topic: topic, Partition: partition, Value: []byte("x"), Timestamp: time.Now().Add(-time.Duration(n-i) * time.Hour)})
	}
	if err := c.ProduceSync(Context(t), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

// TransactionalClient is a client that writes in transactions.
func TransactionalClient(t *testing.T, b *Broker, id string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	return Client(t, b, append([]kgo.Opt{kgo.TransactionalID(id), kgo.TransactionTimeout(time.Minute)}, opts...)...)
}

// WriteTransaction writes a record in a transaction of its own.
func WriteTransaction(t *testing.T, c *kgo.Client, topic, value string, commit bool) {
	t.Helper()
	if err := c.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	if err := c.ProduceSync(Context(t), &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	if err := c.EndTransaction(Context(t), kgo.TransactionEndTry(commit)); err != nil {
		t.Fatal(err)
	}
}

// ReadCommitted returns the first n committed values of a topic.
func ReadCommitted(t *testing.T, b *Broker, topic string, n int) (values []string) {
	t.Helper()
	for _, r := range ConsumeN(t, Client(t, b, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted())), n) {
		values = append(values, string(r.Value))
	}
	return values
}
