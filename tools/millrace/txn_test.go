package main

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/tools/millrace/cli"
)

// openTransaction leaves a transaction open that has written a record.
func (s shell) openTransaction(id, topic string, opts ...kgo.Opt) {
	s.t.Helper()
	s.run("topic", "create", topic)
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(strings.Split(s.seeds, ",")...), kgo.TransactionalID(id))...)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(client.Close)
	if err := client.BeginTransaction(); err != nil {
		s.t.Fatal(err)
	}
	if err := client.ProduceSync(s.t.Context(), &kgo.Record{Topic: topic, Value: []byte("v")}).FirstErr(); err != nil {
		s.t.Fatal(err)
	}
}

func TestTransactionsAreListedDescribedAndAborted(t *testing.T) {
	s := newShell(t)
	s.openTransaction("tx", "t")
	if out := s.run("txn", "list", "--state", "empty, ongoing"); !strings.Contains(out, "Ongoing") {
		t.Errorf("states in lower case list\n%s", out)
	}
	if _, _, err := s.try("", "txn", "list", "--state", "Ongoin"); !cli.IsUsage(err) || !strings.Contains(err.Error(), "did you mean Ongoing?") {
		t.Errorf("a mistyped state: %v", err)
	}
	if out := s.run("txn", "list", "--state", "Ongoing"); !strings.Contains(out, "tx") || !strings.Contains(out, "Ongoing") {
		t.Errorf("list:\n%s", out)
	}
	if out := s.run("txn", "describe", "tx"); !strings.Contains(out, "Ongoing") || !strings.Contains(out, " t ") {
		t.Errorf("describe:\n%s", out)
	}
	if out := s.run("txn", "abort", "tx"); !strings.Contains(out, "aborted") {
		t.Errorf("abort:\n%s", out)
	}
	if out := s.run("txn", "list", "--state", "Ongoing"); strings.Contains(out, "tx") {
		t.Errorf("listed after the abort:\n%s", out)
	}
	if _, _, err := s.try("", "txn", "abort", "tx"); err == nil || !strings.Contains(err.Error(), "no transaction is running") {
		t.Errorf("a second abort: %v", err)
	}
	if _, _, err := s.try("", "txn", "abort", "other"); err == nil {
		t.Error("an unknown id was aborted")
	}
}

func TestConsumeSaysThatAnOpenTransactionEndsIt(t *testing.T) {
	s := newShell(t)
	s.openTransaction("tx", "t")
	const note = "reading ends at an open transaction"
	if out, said, err := s.try("", "consume", "t", "--from", "start", "-e", "--read-committed"); err != nil || out != "" || !strings.Contains(said, note) {
		t.Errorf("%q, %q, %v", out, said, err)
	}
	s.run("txn", "abort", "tx")
	if _, said, err := s.try("", "consume", "t", "--from", "start", "-e", "--read-committed"); err != nil || strings.Contains(said, note) {
		t.Errorf("after the abort: %q, %v", said, err)
	}
}

// The last offset of a partition is that of a marker, which is no record: consume waited for it for ever.
func TestConsumeEndsBehindTransactions(t *testing.T) {
	s := newShell(t)
	s.run("topic", "create", "t", "-r", "1", "-p", "1")
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(s.seeds, ",")...), kgo.TransactionalID("tx"), kgo.DefaultProduceTopic("t"))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	write := func(value string) {
		t.Helper()
		if err := client.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		if err := client.ProduceSync(t.Context(), kgo.StringRecord(value)).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	consumed := func(want, wantCommitted string) {
		t.Helper()
		if got := s.run("consume", "t", "--from-beginning", "--exit-at-end"); got != want {
			t.Errorf("all: %q, want %q", got, want)
		}
		if got := s.run("consume", "t", "--from-beginning", "--exit-at-end", "--read-committed"); got != wantCommitted {
			t.Errorf("committed: %q, want %q", got, wantCommitted)
		}
	}
	write("yes")
	if err := client.EndTransaction(t.Context(), kgo.TryCommit); err != nil {
		t.Fatal(err)
	}
	consumed("yes\n", "yes\n")
	if got := s.run("consume", "t", "--group", "g", "--from", "start", "-n", "1"); got != "yes\n" {
		t.Errorf("a group: %q", got)
	}
	write("no")
	if err := client.EndTransaction(t.Context(), kgo.TryAbort); err != nil {
		t.Fatal(err)
	}
	consumed("yes\nno\n", "yes\n")
	write("open")
	consumed("yes\nno\nopen\n", "yes\n")
	if got := s.run("consume", "t", "--group", "g", "--exit-at-end", "--read-committed"); got != "" {
		t.Errorf("the group goes on with %q", got)
	}
}

// A cluster with a transaction.max.timeout.ms below a minute refused the abort.
func TestAbortAsksForTheTimeoutOfTheTransaction(t *testing.T) {
	var timeouts []int32
	s := newShellOf(t, map[kmsg.Key]func(kmsg.Request) (kmsg.Response, error, bool){
		kmsg.InitProducerID: func(r kmsg.Request) (kmsg.Response, error, bool) {
			timeouts = append(timeouts, r.(*kmsg.InitProducerIDRequest).TransactionTimeoutMillis)
			return nil, nil, false
		},
	})
	s.openTransaction("tx", "t", kgo.TransactionTimeout(7*time.Second))
	s.run("txn", "abort", "tx")
	if len(timeouts) < 2 || slices.Max(timeouts) != 7000 {
		t.Errorf("asked for timeouts of %v ms, want 7000 only", timeouts)
	}
}

func TestTransactionsThatACoordinatorKnowsDoNotHang(t *testing.T) {
	s := newShell(t)
	s.openTransaction("tx", "t")
	if out := s.run("txn", "find-hanging", "--older-than", "-1m"); strings.Contains(out, "t ") {
		t.Errorf("found:\n%s", out)
	}
}

// A partition that has lost the marker of a transaction, in an unclean election say, keeps it open after the coordinator is done with it.
func TestHangingTransactionsAreFoundAndAborted(t *testing.T) {
	var marker kmsg.WriteTxnMarkersRequestMarker
	s := newShellOf(t, map[kmsg.Key]func(kmsg.Request) (kmsg.Response, error, bool){
		kmsg.ListTransactions: func(r kmsg.Request) (kmsg.Response, error, bool) { return r.ResponseKind(), nil, true },
		kmsg.WriteTxnMarkers: func(r kmsg.Request) (kmsg.Response, error, bool) {
			marker = r.(*kmsg.WriteTxnMarkersRequest).Markers[0]
			return r.ResponseKind(), nil, true
		},
	})
	s.openTransaction("tx", "t")
	if out := s.run("txn", "find-hanging", "--older-than", "1h"); strings.Contains(out, "t ") {
		t.Errorf("found before its time:\n%s", out)
	}
	var found []struct {
		Topic      string
		Partition  int32
		ProducerID int64 `json:"producer_id"`
	}
	if err := json.Unmarshal([]byte(s.run("txn", "find-hanging", "--older-than", "-1m", "--json")), &found); err != nil || len(found) != 1 || found[0].Topic != "t" {
		t.Fatalf("found %+v, %v", found, err)
	}
	p, id := found[0].Partition, found[0].ProducerID
	s.run("txn", "abort", "--topic", "t", "--partition", fmt.Sprint(p), "--producer-id", fmt.Sprint(id))
	if m := marker; m.ProducerID != id || m.Committed || len(m.Topics) != 1 || m.Topics[0].Topic != "t" || !slices.Equal(m.Topics[0].Partitions, []int32{p}) {
		t.Errorf("the abort of %+v wrote the marker %+v", found[0], m)
	}
	if _, _, err := s.try("", "txn", "abort", "--topic", "t", "--partition", fmt.Sprint(p), "--producer-id", fmt.Sprint(id+1)); err == nil || !strings.Contains(err.Error(), "no open transaction") {
		t.Errorf("the abort of another producer: %v", err)
	}
}

func TestAbortNeedsOneTransaction(t *testing.T) {
	s := newShell(t)
	for _, args := range [][]string{{}, {"tx", "--producer-id", "1", "--topic", "t"}, {"--producer-id", "1"}} {
		if _, _, err := s.try("", append([]string{"txn", "abort"}, args...)...); err == nil || !strings.Contains(err.Error(), "no transaction is selected") {
			t.Errorf("%v: %v", args, err)
		}
	}
}

func TestFindHangingFailsForWhatItHasNotChecked(t *testing.T) {
	s := newShellOf(t, map[kmsg.Key]func(kmsg.Request) (kmsg.Response, error, bool){
		kmsg.DescribeProducers: func(r kmsg.Request) (kmsg.Response, error, bool) {
			resp := r.ResponseKind().(*kmsg.DescribeProducersResponse)
			resp.Topics = []kmsg.DescribeProducersResponseTopic{{Topic: "t", Partitions: []kmsg.DescribeProducersResponseTopicPartition{{ErrorCode: kerr.UnknownServerError.Code}}}}
			return resp, nil, true
		},
	})
	s.openTransaction("tx", "t")
	for topic, want := range map[string]string{"t": "could not be checked", "typo": "no such topic"} {
		if _, _, err := s.try("", "txn", "find-hanging", "--topic", topic); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", topic, err)
		}
	}
}
