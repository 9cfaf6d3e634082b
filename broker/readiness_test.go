package broker

import (
	"slices"
	"strings"
	"testing"

	"millrace/raft"

	"github.com/twmb/franz-go/pkg/kgo"
)

func (f *fleet) configure(r raft.ConfigResource, set map[string]string) {
	f.t.Helper()
	if err := f.b(1).view.Propose(testContext(f.t), raft.AlterConfigs{Resources: []raft.ConfigChange{{Resource: r, Set: set}}}); err != nil {
		f.t.Fatal(err)
	}
}

func TestBrokerIsReadyOnceItIsBackInItsISRs(t *testing.T) {
	f := newFleet(t, 1, 2, 3)
	f.start(bootstrap, 1, 2, 3)
	f.create(1, configured(on("t", 1, 2, 3), "leader.replication.throttled.replicas", "*"))
	f.stopNode(3)
	producer := f.client(1, kgo.ProducerBatchCompression(kgo.NoCompression()))
	for range 20 {
		if err := producer.ProduceSync(testContext(t), &kgo.Record{Topic: "t", Value: make([]byte, 200<<10)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	cluster := raft.ConfigResource{Type: raft.ConfigBroker}
	f.configure(cluster, map[string]string{"leader.replication.throttled.rate": "100000"})
	f.start(nil, 3)
	if why := f.b(3).NotReady(); !strings.Contains(why, "1 replica(s) to rejoin") || f.b(3).Ready() {
		t.Fatalf("a broker that lacks 4 MB: %q", why)
	}

	f.configure(cluster, map[string]string{"leader.replication.throttled.rate": "1000000000"})
	eventually(t, "readiness", f.b(3).Ready)
	if isr := f.b(3).meta.Image().Partition("t", 0).ISR; !slices.Contains(isr, 3) {
		t.Errorf("broker 3 is ready, and the ISR is %v", isr)
	}

	f.stopAll()
	if f.b(3).Ready() {
		t.Error("a broker that has shut down is ready")
	}
	for _, n := range f.nodes {
		n.stop = nil
	}
	f.start(nil, 1, 2, 3)
	eventually(t, "readiness after a start of all nodes at once", func() bool { return f.b(1).Ready() && f.b(2).Ready() && f.b(3).Ready() })
}
