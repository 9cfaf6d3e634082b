package main

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"

	"millrace/internal/testkit/must"
)

// A short load against franz-go's own broker: everything that is committed is read back.
func TestTransactionsAreReadBack(t *testing.T) {
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1))
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()
	o := &options{brokers: cluster.ListenAddrs()[0], topic: "bench", clients: 2, size: 16, records: 3, offsets: true, warmup: 50 * time.Millisecond, duration: 500 * time.Millisecond}
	report, err := transactions(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	if v := report.Verify; !v.OK || v.Found != report.Acked || report.Latency.Samples == 0 || report.Failed > 0 {
		t.Errorf("%+v, %+v", report, v)
	}
}

func TestCommittedOffsetsAreFetchedBack(t *testing.T) {
	cluster := must.Get(kfake.NewCluster(kfake.NumBrokers(1)))
	defer cluster.Close()
	o := &options{brokers: cluster.ListenAddrs()[0], topic: "bench", clients: 3, duration: 500 * time.Millisecond}
	report := must.Get(commits(t.Context(), o))
	if v := report.Verify; !v.OK || v.Found != 3 || report.Latency.Samples == 0 || report.Failed > 0 {
		t.Errorf("%+v, %+v", report, v)
	}
	client := must.Get(o.client())
	defer client.Close()
	lost := &committer{topic: o.topic, group: "bench-0", sent: 1e12, acked: 1e12}
	if v := must.Get(verifyOffsets(t.Context(), kadm.NewClient(client), []*committer{lost})); v.OK || v.Missing != 1 {
		t.Errorf("a lost commit gives %+v", v)
	}
}

func TestARateSpacesTheOperationsUntilTheLoadIsInterrupted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		interrupted := make(chan struct{})
		time.AfterFunc(2995*time.Millisecond, func() { close(interrupted) })
		o := &options{clients: 2, rate: 100, warmup: time.Second, duration: time.Hour, interrupted: interrupted}
		takes := func(context.Context) (int, error) { time.Sleep(time.Millisecond); return 1, nil }
		report := must.Get(o.measure(t.Context(), "test", []task{takes, takes}))
		if report.Records != 200 || report.Seconds != 1.994 || report.Latency.Max != 1000 {
			t.Errorf("%d operations in %g s, the longest of %d us", report.Records, report.Seconds, report.Latency.Max)
		}
	})
}
