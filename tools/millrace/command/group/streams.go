package group

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// streamsGroups describes those of some groups that are streams groups, as if they were consumer groups: a member has the partitions that its
// active tasks read. A cluster that does not know them has none.
func streamsGroups(ctx context.Context, client *kgo.Client, names ...string) map[string]kadm.DescribedConsumerGroup {
	admin, groups := kadm.NewClient(client), map[string]kadm.DescribedConsumerGroup{}
	for name, at := range admin.FindGroupCoordinators(ctx, names...) {
		if at.Err != nil {
			continue
		}
		req := kmsg.NewPtrStreamsGroupDescribeRequest()
		req.Groups = []string{name}
		resp, err := client.Broker(int(at.NodeID)).Request(ctx, req)
		if err != nil {
			continue
		}
		for _, g := range resp.(*kmsg.StreamsGroupDescribeResponse).Groups {
			if g.ErrorCode == 0 {
				groups[name] = asConsumers(ctx, admin, &g)
			}
		}
	}
	return groups
}

func asConsumers(ctx context.Context, admin *kadm.Client, g *kmsg.StreamsGroupDescribeResponseGroup) kadm.DescribedConsumerGroup {
	d := kadm.DescribedConsumerGroup{Group: g.Group, State: g.State, Epoch: g.Epoch, AssignmentEpoch: g.AssignmentEpoch}
	reads, all := map[string][]string{}, []string{}
	if g.Topology != nil {
		for _, s := range g.Topology.Subtopologies {
			topics := append([]string{}, s.SourceTopics...)
			for _, t := range s.RepartitionSourceTopics {
				topics = append(topics, t.Topic)
			}
			reads[s.SubtopologyID], all = topics, append(all, topics...)
		}
	}
	exist := kadm.TopicDetails{}
	if len(all) > 0 {
		exist, _ = admin.ListTopics(ctx, all...) // what cannot be listed is not shown
	}
	for i := range g.Members {
		m := &g.Members[i]
		c := kadm.ConsumerGroupMember{MemberID: m.MemberID, MemberEpoch: m.MemberEpoch, ClientID: m.ClientID, ClientHost: m.ClientHost, Assignment: kadm.TopicsSet{}}
		for _, task := range m.Assignment.ActiveTasks {
			for _, topic := range reads[task.SubtopologyID] {
				for _, p := range task.Partitions {
					if _, ok := exist[topic].Partitions[p]; ok { // a topic may have fewer than its subtopology has tasks
						c.Assignment.Add(topic, p)
					}
				}
			}
		}
		d.Members = append(d.Members, c)
	}
	return d
}
