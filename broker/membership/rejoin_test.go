package membership

import (
	"testing"

	"millrace/raft"
	"millrace/raft/simraft"
)

// testImage is metadata that a test changes by commands.
type testImage struct {
	*raft.Image
	t *testing.T
}

var testTopic = raft.UUID{7}

// newTestImage returns a cluster of the live brokers 1 to 4 with min.insync.replicas=2.
func newTestImage(t *testing.T) *testImage {
	m := &testImage{raft.EmptyImage(), t}
	m.do(raft.FormCluster{ClusterID: "test", Level: raft.MaxLevel})
	m.do(raft.AlterConfigs{Resources: []raft.ConfigChange{{
		Resource: raft.ConfigResource{Type: raft.ConfigBroker}, Set: map[string]string{"min.insync.replicas": "2"},
	}}})
	m.do(raft.ClaimController{NodeID: 1, Term: 1})
	for id := int32(1); id <= 4; id++ {
		m.do(raft.RegisterBrokerV2{RegisterBroker: raft.RegisterBroker{
			ID: id, DirectoryID: raft.UUID{byte(id)}, IncarnationID: raft.NewUUID(), Host: "localhost", Port: 9092, MaxLevel: raft.MaxLevel,
		}})
	}
	return m
}

func (m *testImage) do(c raft.Command) {
	m.t.Helper()
	next, res, err := m.Apply(m.Index+1, c)
	if err == nil {
		err = res.Err()
	}
	for i := 0; err == nil && i < len(res.Items); i++ {
		err = res.Items[i].Err()
	}
	if err != nil {
		m.t.Fatalf("%T: %v", c, err)
	}
	m.Image = next
}

func (m *testImage) fence(id int32) {
	m.t.Helper()
	m.do(raft.FenceBroker{ID: id, BrokerEpoch: m.Broker(id).Epoch, ControllerEpoch: m.Controller.Epoch})
	for _, c := range simraft.Confirmations(m.Image) {
		m.do(c)
	}
}

func TestRejoiningCountsOnlyReplicasThatCanReturn(t *testing.T) {
	for _, c := range []struct {
		name     string
		replicas []int32
		then     func(*testImage)
		damaged  bool
		want     int
	}{
		{name: "a follower", replicas: []int32{1, 2, 3}, want: 1},
		{name: "a former leader", replicas: []int32{3, 1, 2}, want: 1},
		{name: "the only replica", replicas: []int32{3}},
		{name: "no replica", replicas: []int32{1, 2}},
		{name: "a damaged replica", replicas: []int32{1, 2, 3}, damaged: true},
		{name: "no leader", replicas: []int32{1, 2, 3}, then: func(m *testImage) { m.fence(1); m.fence(2) }},
		{name: "an added replica", replicas: []int32{1, 2}, then: func(m *testImage) {
			m.do(raft.ReassignPartitions{Partitions: []raft.Reassignment{{TopicID: testTopic, PartitionEpoch: -1, Replicas: []int32{1, 2, 3}}}})
		}},
		{name: "a replica that is being replaced", replicas: []int32{1, 2, 3}, want: 1, then: func(m *testImage) {
			m.do(raft.ReassignPartitions{Partitions: []raft.Reassignment{{TopicID: testTopic, PartitionEpoch: -1, Replicas: []int32{1, 2, 4}}}})
		}},
	} {
		m := newTestImage(t)
		m.do(raft.CreateTopics{Topics: []raft.NewTopic{{Name: "t", ID: testTopic, Assignments: [][]int32{c.replicas}}}})
		m.fence(3)
		m.do(raft.UnfenceBroker{ID: 3, BrokerEpoch: m.Broker(3).Epoch, ControllerEpoch: m.Controller.Epoch})
		if c.then != nil {
			c.then(m)
		}
		if got := rejoining(m.Image, 3, func(raft.UUID, int32) bool { return c.damaged }); got != c.want {
			t.Errorf("%s: broker 3 waits for %d replicas, want %d", c.name, got, c.want)
		}
	}
}
