package cluster

import (
	"fmt"
	"slices"

	"millrace/broker/cluster/membership"
)

// three is a cluster of three voters and a fourth node that follows.
func three() membership.ClusterStatus {
	s := membership.ClusterStatus{ClusterID: "kitten", AnsweredBy: 1, Controller: 2, ControllerEpoch: 9, Level: 2, LevelPossible: 2, Partitions: membership.PartitionSummary{Total: 12}}
	for id := int32(1); id <= 4; id++ {
		s.Nodes = append(s.Nodes, membership.NodeStatus{
			ID: id, Address: fmt.Sprintf("localhost:%d", 9091+id), ClusterAddr: fmt.Sprintf("localhost:%d", 9191+id), State: membership.NodeLive,
			Voter: id < 4, ReplicaID: uint64(id) + 1, Reachable: true, MetadataIndex: 77, MaxLevel: 2, Leads: 3, Replicas: 9, InSync: 9, Heard: 120,
		})
	}
	return s
}

// but is a state with one node changed.
func but(s membership.ClusterStatus, id int32, change func(n *membership.NodeStatus)) membership.ClusterStatus {
	s.Nodes = slices.Clone(s.Nodes)
	for i := range s.Nodes {
		if s.Nodes[i].ID == id {
			change(&s.Nodes[i])
		}
	}
	return s
}
