package broker

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/broker/membership"
	"millrace/engine/offline"
	"millrace/raft"
)

// Two of three data directories are lost for good. The third node was not in sync at the end: its partition waits for an
// operator's word, and then serves what it holds, to two new nodes as well.
func TestOneSurvivorServesWhatItHolds(t *testing.T) {
	if testing.Short() {
		t.Skip("runs a cluster for seconds")
	}
	f := newFleet(t, 1, 2, 3)
	f.start(bootstrap, 1, 2, 3)
	f.create(1, newTopicRequest("kept", 1, 3))
	produceN(t, f.client(1), "kept", 0, 100)
	if _, err := membership.OpenStopped(f.nodes[3].dir); !errors.Is(err, offline.ErrInUse) {
		t.Fatalf("a node that runs: %v", err)
	}
	f.stopNode(3)
	produceN(t, f.client(1), "kept", 100, 50)
	f.stopNode(2)
	f.stopNode(1)

	n, err := membership.OpenStopped(f.nodes[3].dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(n.Recover(), n.Close()); err != nil {
		t.Fatal(err)
	}
	f.nodes[1].dir, f.nodes[2].dir = t.TempDir(), t.TempDir()
	f.start(nil, 3)
	if p := f.b(3).meta.Image().Partition("kept", 0); p.Leader != raft.NoLeader {
		t.Fatalf("elected without a word: %+v", p)
	}
	f.start(join, 1, 2)
	for _, id := range []int32{1, 2} {
		if err := f.b(3).Operator().Promote(testContext(t), id); err != nil {
			t.Fatal(err)
		}
	}
	f.electUncleanly(1, "kept")
	eventually(t, "three in-sync replicas", func() bool { return len(f.b(3).meta.Image().Partition("kept", 0).ISR) == 3 })
	produceN(t, f.client(2), "kept", 100, 10)
	consumeAll(t, f.client(1, kgo.ConsumeTopics("kept")), 110)
}
