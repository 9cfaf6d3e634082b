package e2e

import (
	"bytes"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"millrace/broker"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// checkNode fails unless clients and tools see a broker alone under a number.
func checkNode(t *testing.T, b *testcluster.Broker, id int32) {
	t.Helper()
	adm := kadm.NewClient(testcluster.Client(t, b))
	m, err := adm.Metadata(testcluster.Context(t))
	if err != nil || len(m.Brokers) != 1 || m.Brokers[0].NodeID != id || m.Controller != id {
		t.Fatalf("brokers %+v, controller %d, %v; want node %d", m.Brokers, m.Controller, err, id)
	}
	r, err := adm.DescribeBrokerConfigs(testcluster.Context(t), id)
	if err != nil || r[0].Err != nil {
		t.Fatalf("%+v, %v", r, err)
	}
	for _, c := range r[0].Configs {
		if (c.Key == "node.id" || c.Key == "broker.id") && c.MaybeValue() != fmt.Sprint(id) {
			t.Errorf("%s is %s, want %d", c.Key, c.MaybeValue(), id)
		}
	}
}

func TestABrokerAloneIsNodeZero(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	zero := func(o *broker.Options) { o.NodeID = 0 }
	b, stop := testcluster.StartBroker(t, dir, zero)
	checkNode(t, b, 0)
	if err := testcluster.Client(t, b).ProduceSync(testcluster.Context(t), &kgo.Record{Topic: "t", Value: []byte("kept")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	stop()
	b, _ = testcluster.StartBroker(t, dir, zero)
	checkNode(t, b, 0)
	if r := testcluster.ConsumeN(t, testcluster.Client(t, b, kgo.ConsumeTopics("t")), 1); string(r[0].Value) != "kept" {
		t.Errorf("read %q", r[0].Value)
	}
}

// Versions that did not know node 0 made directories of node 1 for broker.id=0.
func TestADirectoryOfNodeOneGoesOnAsNodeOne(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	testcluster.Unpack(t, "../testdata/format-1.tgz", dir)
	var log bytes.Buffer
	b, stop := testcluster.StartBroker(t, dir, func(o *broker.Options) {
		o.NodeID = 0
		o.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	})
	checkNode(t, b, 1)
	if r := testcluster.ConsumeN(t, testcluster.Client(t, b, kgo.ConsumeTopics("orders")), 1000); len(r) < 1000 {
		t.Errorf("%d records are left", len(r))
	}
	stop()
	if !strings.Contains(log.String(), "belongs to node 1") {
		t.Errorf("logged %s", log.String())
	}
}

func TestNodeZeroIsAMemberLikeOthers(t *testing.T) {
	t.Parallel()
	f := testcluster.New(t, 0, 1, 2)
	f.Start(testcluster.Bootstrap, 0, 1, 2)
	f.Create(0, testcluster.NewTopic("t", 6, 3))
	f.Agree(0, 1, 2)
	led := map[int32]int{}
	m, err := kadm.NewClient(f.Client(1)).Metadata(testcluster.Context(t), "t")
	if err != nil || len(m.Brokers) != 3 {
		t.Fatalf("%+v, %v", m, err)
	}
	m.Topics.EachPartition(func(p kadm.PartitionDetail) { led[p.Leader]++ })
	if led[0] != 2 || led[1] != 2 || led[2] != 2 {
		t.Errorf("leaders: %v", led)
	}
	produce := func(via int32, key string) {
		t.Helper()
		for p := range int32(6) {
			r := &kgo.Record{Topic: "t", Partition: p, Key: []byte(key), Value: []byte("x")}
			if err := f.Client(via, kgo.RecordPartitioner(kgo.ManualPartitioner())).ProduceSync(testcluster.Context(t), r).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
	}
	produce(1, "all")

	// Two are a majority, whichever one is missing.
	for _, stopped := range []int32{0, 1} {
		f.StopNode(stopped)
		rest := slices.DeleteFunc([]int32{0, 1, 2}, func(id int32) bool { return id == stopped })
		produce(rest[0], fmt.Sprint("without ", stopped))
		f.Start(nil, stopped)
		eventually.True(t, "all replicas in sync", func() bool {
			img := f.Agree(0, 1, 2)
			for _, p := range img.Topic("t").Partitions.All() {
				if len(p.ISR) != 3 {
					return false
				}
			}
			return true
		})
	}

	// A later node joins by node 0 and gets a replica id that node 0 has not.
	f.Add(3)
	f.Start(testcluster.Join, 3)
	img := f.Agree(0, 1, 2, 3)
	ids := map[int32]uint64{}
	for _, r := range img.Replicas {
		ids[r.NodeID] = r.ID
	}
	if len(ids) != 4 || ids[0] == 0 {
		t.Errorf("replicas of nodes: %v", ids)
	}
	if r := testcluster.ConsumeN(t, f.Client(0, kgo.ConsumeTopics("t")), 18); len(r) != 18 {
		t.Errorf("read %d records", len(r))
	}
}
