package roles

import (
	"testing"

	"millrace/engine/dirs"
	"millrace/internal/testkit/testimage"
	"millrace/raft"
	"millrace/raft/controller"
)

// TestPartialCopyWinsOnlyIfEveryReplicaHasResponded: broker 1 has led, and broker 2 copies the partition again.
func TestPartialCopyWinsOnlyIfEveryReplicaHasResponded(t *testing.T) {
	const withdrawn = raft.NoBroker
	for name, c := range map[string]struct {
		ends      map[int32]int64
		commanded bool
		want      int32
	}{
		"it is alone":                       {ends: map[int32]int64{2: 20}, want: withdrawn},
		"an operator asks for it":           {ends: map[int32]int64{2: 20}, commanded: true, want: 2},
		"a complete replica has more":       {ends: map[int32]int64{2: 20, 3: 90}, want: 3},
		"a complete replica has as much":    {ends: map[int32]int64{2: 90, 3: 90}, want: 3},
		"a complete replica has less":       {ends: map[int32]int64{2: 90, 3: 20}, want: withdrawn},
		"the former leader has lost it all": {ends: map[int32]int64{1: 0, 2: 90, 3: 20}, want: 2},
	} {
		m, k := testimage.New(t), dirs.Key{Topic: raft.UUID{7}}
		m.Do(raft.CreateTopics{Topics: []raft.NewTopic{{Name: "t", ID: k.Topic, Assignments: [][]int32{{1, 2, 3}}}}})
		m.Do(raft.AlterPartitionsV2{BrokerID: 1, BrokerEpoch: m.Broker(1).Epoch, Partitions: []raft.ISRChangeV2{{
			ISRChange: raft.ISRChange{TopicID: k.Topic, ISR: []raft.ISRMember{{ID: 1, BrokerEpoch: m.Broker(1).Epoch}}}, Lost: []int32{2, 3}, Refilling: []int32{2},
		}}})
		list := []raft.Election{{TopicID: k.Topic, Leader: raft.NoBroker, Unclean: true}}
		b := NewBallot(m.Image, list, c.commanded)
		for id, end := range c.ends {
			b.Add(k, controller.LogEnd{Broker: id, End: end})
		}
		b.Close()
		if e := list[0]; e.Unclean != (c.want != withdrawn) || e.Unclean && e.Leader != c.want {
			t.Errorf("%s: %+v", name, e)
		}
	}
}
