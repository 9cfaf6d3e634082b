package group

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/broker/monitor/lag"
	"millrace/internal/testkit/testcluster"
)

func TestLagCoversAllPartitionsInRecordsAndInTime(t *testing.T) {
	b, _ := testcluster.StartBroker(t, t.TempDir())
	c, err := kgo.NewClient(kgo.SeedBrokers(b.Addr().String()), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	testcluster.CreateTopic(t, c, "a", 3)
	aged := func(partition int32, hours time.Duration) *kgo.Record {
		return &kgo.Record{Topic: "a", Partition: partition, Timestamp: time.Now().Add(-hours * time.Hour)}
	}
	if err := c.ProduceSync(t.Context(), aged(0, 9), aged(0, 5), aged(0, 4), aged(1, 2)).FirstErr(); err != nil {
		t.Fatal(err)
	}
	var offsets kadm.Offsets
	offsets.AddOffset("a", 0, 1, -1)
	if err := kadm.NewClient(c).CommitAllOffsets(t.Context(), "g", offsets); err != nil {
		t.Fatal(err)
	}
	groups, failed, err := describeGroups(t.Context(), c, []string{"g", "none"})
	g := groups["g"]
	if err != nil || len(failed) != 1 || failed["none"] == nil || len(g.lines) != 3 || g.total() != (lag.Total{Records: 3, Age: lag.Unknown}) {
		t.Fatalf("%+v, %v, %v", groups, failed, err)
	}
	addAges(t.Context(), c, groups)
	for i, hours := range []time.Duration{5, 2, 0} {
		if age, ok := g.lines[i].age.(time.Duration); !ok || age.Truncate(time.Hour) != hours*time.Hour {
			t.Errorf("partition %d: %+v", i, g.lines[i])
		}
	}
	if total := g.total(); total.Age.Truncate(time.Hour) != 5*time.Hour {
		t.Errorf("%+v", total)
	}
}
