package main

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/broker"
	"millrace/internal/testkit/testcluster"
)

func TestGroupDescribeNamesALastingTransactionAndNoBriefOne(t *testing.T) {
	var ahead atomic.Int64
	ahead.Store(int64(-time.Minute)) // so that the first transaction has begun a minute ago
	b, _ := testcluster.StartBroker(t, t.TempDir(), func(o *broker.Options) {
		o.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	})
	s, c := shell{t, b.Addr().String()}, testcluster.Client(t, b)
	s.openTransaction("crashed-job", "orders", kgo.TransactionTimeout(10*time.Minute))
	ahead.Store(0)
	s.openTransaction("running-job", "fresh")
	s.run("produce", "orders", "a", "b")
	testcluster.CommitOffset(t, c, "billing", "orders", 0, 0)
	testcluster.CommitOffset(t, c, "billing", "fresh", 0, 0)
	testcluster.CommitOffset(t, c, "beyond", "orders", 0, 1)

	_, notes, err := s.try("", "group", "describe", "--all")
	const want = `billing: 3 record(s) of the lag (orders:0 from offset 0) are behind the transaction of "crashed-job", which has been open for 1m`
	if err != nil || !strings.Contains(notes, want) || strings.Count(notes, "behind the transaction") != 1 {
		t.Errorf("%v\n%s", err, notes)
	}
	var rows []map[string]any
	decode(t, s.run("group", "describe", "billing", "--json"), &rows)
	if len(rows) != 2 || rows[0]["held"] != 0.0 || rows[0]["held_by"] != nil || rows[1]["held"] != 3.0 || rows[1]["held_by"] != "crashed-job" || rows[1]["held_by_producer"] == nil {
		t.Errorf("%v", rows)
	}
}
