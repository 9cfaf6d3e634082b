package testimage

import (
	"testing"

	"millrace/raft"
	"millrace/raft/simraft"
)

// Image is the newest image of the metadata.
type Image struct {
	*raft.Image
	t *testing.T
}

// New returns a cluster of the live brokers 1 to 4 with min.insync.replicas=2.
func New(t *testing.T) *Image {
	m := &Image{raft.EmptyImage(), t}
	m.Do(raft.FormCluster{ClusterID: "test", Level: raft.MaxLevel})
	m.Do(raft.AlterConfigs{Resources: []raft.ConfigChange{{
		Resource: raft.ConfigResource{Type: raft.ConfigBroker}, Set: map[string]string{"min.insync.replicas": "2"},
	}}})
	m.Do(raft.ClaimController{NodeID: 1, Term: 1})
	for id := int32(1); id <= 4; id++ {
		m.Do(raft.RegisterBrokerV2{RegisterBroker: raft.RegisterBroker{
			ID: id, DirectoryID: raft.UUID{byte(id)}, IncarnationID: raft.NewUUID(), Host: "localhost", Port: 9092, MaxLevel: raft.MaxLevel,
		}})
	}
	return m
}

// Do applies a command, and fails the test unless all of it is accepted.
func (m *Image) Do(c raft.Command) {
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

// Fence fences a broker, and lets the leaders confirm their smaller ISRs.
func (m *Image) Fence(id int32) {
	m.t.Helper()
	m.Do(raft.FenceBroker{ID: id, BrokerEpoch: m.Broker(id).Epoch, ControllerEpoch: m.Controller.Epoch})
	for _, c := range simraft.Confirmations(m.Image) {
		m.Do(c)
	}
}
