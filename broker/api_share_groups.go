package broker

import (
	"slices"
	"time"

	"millrace/broker/errcode"
	"millrace/broker/group"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// shareGroupHeartbeat handles ShareGroupHeartbeat, version 1 (KIP-932).
func (b *Broker) shareGroupHeartbeat(rc *requestContext, c *call, req *kmsg.ShareGroupHeartbeatRequest) {
	costly := req.MemberEpoch <= 0 || req.SubscribedTopicNames != nil
	b.runGroupRequest(c, req.GroupID, costly, func() { b.passShareHeartbeat(rc, c, req) })
}

// passShareHeartbeat checks the subscription of a heartbeat, and passes the heartbeat to its group.
func (b *Broker) passShareHeartbeat(rc *requestContext, c *call, req *kmsg.ShareGroupHeartbeatRequest) {
	resp := kmsg.NewPtrShareGroupHeartbeatResponse()
	if !b.mayAll(rc, toDescribe, aTopic, req.SubscribedTopicNames) {
		resp.ErrorCode = errcode.TopicAuthorizationFailed
		c.respond(resp)
		return
	}
	slices.Sort(req.SubscribedTopicNames) // saves the step most of its time
	b.onGroup(c, req.GroupID, resp, func(now time.Time, s *group.Machine, t *groupCall) group.Effects {
		return s.ShareGroupHeartbeat(now, t, clientOf(rc), rc.Version, req)
	})
}

// shareGroupDescribe handles ShareGroupDescribe, version 1. The shard of each group answers for it.
func (b *Broker) shareGroupDescribe(rc *requestContext, c *call, req *kmsg.ShareGroupDescribeRequest) {
	resp := kmsg.NewPtrShareGroupDescribeResponse()
	b.describeEachGroup(rc, c, resp, req.GroupIDs, groupDescriber{
		empty: func(id string, code int16) kmsg.Response {
			r, g := kmsg.NewPtrShareGroupDescribeResponse(), kmsg.NewShareGroupDescribeResponseGroup()
			g.GroupID, g.ErrorCode = id, code
			r.Groups = append(r.Groups, g)
			return r
		},
		ask: func(id string, now time.Time, s *group.Machine, t *groupCall) group.Effects {
			one := kmsg.NewPtrShareGroupDescribeRequest()
			one.Version, one.GroupIDs = req.Version, []string{id}
			return s.ShareGroupDescribe(now, t, clientOf(rc), rc.Version, one)
		},
		add: func(r kmsg.Response) {
			for _, g := range r.(*kmsg.ShareGroupDescribeResponse).Groups {
				resp.Groups = append(resp.Groups, b.describedShareGroup(rc, g, req.IncludeAuthorizedOperations))
			}
		},
	})
}

// describedShareGroup replaces a group by an error if the client may not describe one of its topics, as Kafka does.
func (b *Broker) describedShareGroup(rc *requestContext, g kmsg.ShareGroupDescribeResponseGroup, operations bool) kmsg.ShareGroupDescribeResponseGroup {
	for i := range g.Members {
		for _, t := range g.Members[i].Assignment.TopicPartitions {
			if !b.holds(rc, toDescribe, aTopic, t.Topic) {
				hidden := kmsg.NewShareGroupDescribeResponseGroup()
				hidden.GroupID, hidden.ErrorCode = g.GroupID, errcode.TopicAuthorizationFailed
				hidden.ErrorMessage = kmsg.StringPtr("The group has described topic(s) that the client is not authorized to describe.")
				return hidden
			}
		}
	}
	if operations && g.ErrorCode == errcode.None {
		g.AuthorizedOperations = b.authorizedOperations(rc, aGroup, g.GroupID)
	}
	return g
}

// describeShareGroupOffsets handles DescribeShareGroupOffsets, versions 0-1 (1: the lag, KIP-1226).
func (b *Broker) describeShareGroupOffsets(rc *requestContext, c *call, req *kmsg.DescribeShareGroupOffsetsRequest) {
	b.offload(c, func() { b.describeShareOffsets(rc, c, req) })
}

func (b *Broker) describeShareOffsets(rc *requestContext, c *call, req *kmsg.DescribeShareGroupOffsetsRequest) {
	resp := kmsg.NewPtrDescribeShareGroupOffsetsResponse()
	asked := map[string]*kmsg.DescribeShareGroupOffsetsRequestGroup{}
	var ids []string
	for i := range req.Groups {
		asked[req.Groups[i].GroupID] = &req.Groups[i]
		ids = append(ids, req.Groups[i].GroupID)
	}
	ids = b.describable(rc, ids, func(id string) {
		rg := kmsg.NewDescribeShareGroupOffsetsResponseGroup()
		rg.GroupID, rg.ErrorCode = id, errcode.GroupAuthorizationFailed
		resp.Groups = append(resp.Groups, rg)
	})
	all := newMerger(len(ids), func() { b.fillShareLags(resp, func() { c.respond(resp) }) })
	for _, id := range ids {
		one := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
		one.Version, one.Groups = req.Version, []kmsg.DescribeShareGroupOffsetsRequestGroup{*asked[id]}
		refusal := kmsg.NewPtrDescribeShareGroupOffsetsResponse()
		rg := kmsg.NewDescribeShareGroupOffsetsResponseGroup()
		rg.GroupID = id
		refusal.Groups = append(refusal.Groups, rg)
		token := &groupCall{call: c, finish: func(r kmsg.Response) {
			all.part(func() {
				for _, g := range r.(*kmsg.DescribeShareGroupOffsetsResponse).Groups {
					resp.Groups = append(resp.Groups, b.describedShareOffsets(rc, g, asked[id].Topics != nil))
				}
			})
		}}
		b.onGroupToken(token, id, refusal, func(now time.Time, s *group.Machine, t *groupCall) group.Effects {
			return s.DescribeShareGroupOffsets(now, t, clientOf(rc), rc.Version, one)
		})
	}
}

// describedShareOffsets removes topics that the client may not describe. If the request lists them, they get an error
// instead.
func (b *Broker) describedShareOffsets(rc *requestContext, g kmsg.DescribeShareGroupOffsetsResponseGroup, named bool) kmsg.DescribeShareGroupOffsetsResponseGroup {
	if !named {
		g.Topics = slices.DeleteFunc(g.Topics, func(t kmsg.DescribeShareGroupOffsetsResponseGroupTopic) bool {
			return !b.holds(rc, toDescribe, aTopic, t.Topic)
		})
	}
	for i := range g.Topics {
		t := &g.Topics[i]
		if named && !b.may(rc, toDescribe, aTopic, t.Topic) {
			t.TopicID = [16]byte{}
			for j := range t.Partitions {
				p := kmsg.NewDescribeShareGroupOffsetsResponseGroupTopicPartition()
				p.Partition, p.StartOffset, p.Lag, p.ErrorCode = t.Partitions[j].Partition, -1, -1, errcode.TopicAuthorizationFailed
				t.Partitions[j] = p
			}
			continue
		}
	}
	return g
}

// alterShareGroupOffsets handles AlterShareGroupOffsets, version 0.
func (b *Broker) alterShareGroupOffsets(rc *requestContext, c *call, req *kmsg.AlterShareGroupOffsetsRequest) {
	b.offload(c, func() { b.alterShareOffsets(rc, c, req) })
}

func (b *Broker) alterShareOffsets(rc *requestContext, c *call, req *kmsg.AlterShareGroupOffsetsRequest) {
	var denied []kmsg.AlterShareGroupOffsetsResponseTopic
	req.Topics = slices.DeleteFunc(req.Topics, func(q kmsg.AlterShareGroupOffsetsRequestTopic) bool {
		if b.may(rc, toRead, aTopic, q.Topic) {
			return false
		}
		t := kmsg.NewAlterShareGroupOffsetsResponseTopic()
		t.Topic = q.Topic
		for _, p := range q.Partitions {
			rp := kmsg.NewAlterShareGroupOffsetsResponseTopicPartition()
			rp.Partition, rp.ErrorCode = p.Partition, errcode.TopicAuthorizationFailed
			t.Partitions = append(t.Partitions, rp)
		}
		denied = append(denied, t)
		return true
	})
	token := &groupCall{call: c, finish: func(r kmsg.Response) {
		resp := r.(*kmsg.AlterShareGroupOffsetsResponse)
		resp.Topics = append(resp.Topics, denied...)
		c.respond(resp)
	}}
	b.onGroupToken(token, req.GroupID, kmsg.NewPtrAlterShareGroupOffsetsResponse(), func(now time.Time, s *group.Machine, t *groupCall) group.Effects {
		return s.AlterShareGroupOffsets(now, t, clientOf(rc), rc.Version, req)
	})
}

// deleteShareGroupOffsets handles DeleteShareGroupOffsets, version 0.
func (b *Broker) deleteShareGroupOffsets(rc *requestContext, c *call, req *kmsg.DeleteShareGroupOffsetsRequest) {
	b.offload(c, func() { b.deleteShareOffsets(rc, c, req) })
}

func (b *Broker) deleteShareOffsets(rc *requestContext, c *call, req *kmsg.DeleteShareGroupOffsetsRequest) {
	var denied []kmsg.DeleteShareGroupOffsetsResponseTopic
	req.Topics = slices.DeleteFunc(req.Topics, func(q kmsg.DeleteShareGroupOffsetsRequestTopic) bool {
		if b.may(rc, toRead, aTopic, q.Topic) {
			return false
		}
		t := kmsg.NewDeleteShareGroupOffsetsResponseTopic()
		t.Topic, t.ErrorCode = q.Topic, errcode.TopicAuthorizationFailed
		denied = append(denied, t)
		return true
	})
	token := &groupCall{call: c, finish: func(r kmsg.Response) {
		resp := r.(*kmsg.DeleteShareGroupOffsetsResponse)
		resp.Topics = append(resp.Topics, denied...)
		c.respond(resp)
	}}
	b.onGroupToken(token, req.GroupID, kmsg.NewPtrDeleteShareGroupOffsetsResponse(), func(now time.Time, s *group.Machine, t *groupCall) group.Effects {
		return s.DeleteShareGroupOffsets(now, t, clientOf(rc), rc.Version, req)
	})
}
