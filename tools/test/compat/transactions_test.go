package compat

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Kafka's own copier reads, processes and writes in transactions, and aborts some on purpose.
func TestKafkaCopiesATopicInTransactions(t *testing.T) {
	args := java(t)
	k := tool{t, args, Broker(t, fastGroups...)}
	from, to := createTopic(t, k.broker, 1), createTopic(t, k.broker, 2)
	records := make([]*kgo.Record, 1000)
	for i := range records {
		records[i] = kgo.StringRecord(fmt.Sprintf("%04d", i))
	}
	if err := franz(t, k.broker, kgo.DefaultProduceTopic(from)).ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	k.run("", "org.apache.kafka.tools.TransactionalMessageCopier", "--broker-list", k.broker, "--input-topic", from, "--input-partition", "0", "--output-topic", to,
		"--consumer-group", Topic("group"), "--transactional-id", Topic("copier"), "--transaction-size", "50", "--enable-random-aborts", "--use-group-metadata")

	copied := read(t, franz(t, k.broker, kgo.ConsumeTopics(to), kgo.FetchIsolationLevel(kgo.ReadCommitted())), len(records))
	slices.SortFunc(copied, func(a, b *kgo.Record) int { return strings.Compare(string(a.Value), string(b.Value)) })
	for i, r := range copied {
		if string(r.Value) != fmt.Sprintf("%04d", i) {
			t.Fatalf("record %d of the copies is %s", i, r.Value)
		}
	}
}

func TestKafkaTransactionsTool(t *testing.T) {
	t.Parallel()
	args := java(t)
	k := tool{t, args, Broker(t)}
	topic, id := createTopic(t, k.broker, 1), Topic("tx")
	producer := franz(t, k.broker, kgo.TransactionalID(id), kgo.DefaultProduceTopic(topic), kgo.TransactionTimeout(10*time.Minute))
	if err := producer.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	if err := producer.ProduceSync(t.Context(), kgo.StringRecord("open")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	transactions := func(args ...string) string {
		return k.run("", "org.apache.kafka.tools.TransactionsCommand", append([]string{"--bootstrap-server", k.broker}, args...)...)
	}
	k.want(transactions("list"), id)
	out := transactions("describe", "--transactional-id", id)
	k.want(out, "Ongoing")
	k.want(out, topic+"-0")
	k.want(transactions("describe-producers", "--topic", topic, "--partition", "0"), "CurrentTransactionStartOffset")
	if out := transactions("find-hanging", "--topic", topic, "--partition", "0"); strings.Contains(out, topic) {
		t.Errorf("a transaction that its coordinator knows hangs:\n%s", out)
	}
	transactions("abort", "--topic", topic, "--partition", "0", "--start-offset", "0")
	if err := franz(t, k.broker, kgo.DefaultProduceTopic(topic)).ProduceSync(t.Context(), kgo.StringRecord("behind it")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	if got := read(t, franz(t, k.broker, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted())), 1); string(got[0].Value) != "behind it" {
		t.Errorf("read committed: %s", got[0].Value)
	}
}
