package fault

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// drain moves all replicas away from a node, as operators do before they replace it, and moves them back. The node's logs
// start empty.
func drain(s *strike) error {
	var others, all []int32
	for _, n := range s.cluster.Nodes {
		all = append(all, int32(n.ID))
		if n != s.node {
			others = append(others, int32(n.ID))
		}
	}
	if err := s.assign(others); err != nil {
		return err
	}
	s.wait()
	return s.assign(all)
}

const (
	replicasMax   = 3                // replicas per partition
	assignTimeout = 60 * time.Second // long enough for another node to restart
)

// assign assigns replicas of every partition to some of these nodes, in random order. The first one is the preferred
// leader.
func (s *strike) assign(nodes []int32) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(s.cluster.Seeds()...), kgo.DisableClientMetrics())
	if err != nil {
		return err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(s.ctx), assignTimeout)
	defer cancel()
	for {
		topics, err := admin.ListTopicsWithInternal(ctx)
		if err == nil {
			wanted := kadm.AlterPartitionAssignmentsReq{}
			for _, topic := range topics.Sorted() {
				for _, p := range topic.Partitions.Sorted() {
					wanted.Assign(p.Topic, p.Partition, s.drawReplicas(nodes))
				}
			}
			var answers kadm.AlterPartitionAssignmentsResponses
			if answers, err = admin.AlterPartitionAssignments(ctx, wanted); err == nil {
				err = answers.Error()
			}
		}
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("replicas for nodes %v are refused for %v: %w", nodes, assignTimeout, err)
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// drawReplicas returns some of the nodes in random order. If the cluster has racks, they are in both.
func (s *strike) drawReplicas(nodes []int32) []int32 {
	rack := func(id int32) string { return s.cluster.Nodes[id-1].Rack }
	for {
		s.random.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
		replicas := nodes[:min(replicasMax, len(nodes))]
		if first := rack(replicas[0]); first == "" || slices.ContainsFunc(replicas, func(id int32) bool { return rack(id) != first }) {
			return slices.Clone(replicas)
		}
	}
}
