package broker

import (
	"slices"
	"time"

	"millrace/broker/errcode"
	"millrace/broker/group"
	"millrace/broker/group/consumer"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ConsumerGroupHeartbeat, versions 0-1 (KIP-848).
func (b *Broker) consumerGroupHeartbeat(rc *requestContext, c *call, req *kmsg.ConsumerGroupHeartbeatRequest) {
	costly := req.MemberEpoch <= 0 || req.SubscribedTopicNames != nil || req.SubscribedTopicRegex != nil ||
		manyEntries(req.Topics, func(t *kmsg.ConsumerGroupHeartbeatRequestTopic) int { return len(t.Partitions) })
	b.runGroupRequest(c, req.Group, costly, func() { b.passConsumerHeartbeat(rc, c, req) })
}

// passConsumerHeartbeat checks the subscription of a heartbeat, and passes the heartbeat to its group.
func (b *Broker) passConsumerHeartbeat(rc *requestContext, c *call, req *kmsg.ConsumerGroupHeartbeatRequest) {
	resp := kmsg.NewPtrConsumerGroupHeartbeatResponse()
	if !b.mayAll(rc, toDescribe, aTopic, req.SubscribedTopicNames) {
		resp.ErrorCode = errcode.TopicAuthorizationFailed
		c.respond(resp)
		return
	}
	if regex := req.SubscribedTopicRegex; regex != nil && req.MemberEpoch >= 0 {
		if refused := consumer.CheckRegex(*regex); refused != nil {
			resp.ErrorCode, resp.ErrorMessage = refused.Code, &refused.Message
			c.respond(resp)
			return
		}
	}
	slices.Sort(req.SubscribedTopicNames) // saves the step most of its time
	mayDescribe := func(topic string) bool { return b.holds(rc, toDescribe, aTopic, topic) }
	b.onGroup(c, req.Group, resp, func(now time.Time, s *group.Machine, t *groupCall) group.Effects {
		return s.ConsumerGroupHeartbeat(now, t, clientOf(rc), mayDescribe, rc.Version, req)
	})
}

// ConsumerGroupDescribe, versions 0-1 (1: which protocol a member uses, KIP-1099). Each group is answered by its own shard.
func (b *Broker) consumerGroupDescribe(rc *requestContext, c *call, req *kmsg.ConsumerGroupDescribeRequest) {
	resp := kmsg.NewPtrConsumerGroupDescribeResponse()
	b.describeEachGroup(rc, c, resp, req.Groups, groupDescriber{
		empty: func(id string, code int16) kmsg.Response {
			r, g := kmsg.NewPtrConsumerGroupDescribeResponse(), kmsg.NewConsumerGroupDescribeResponseGroup()
			g.Group, g.ErrorCode = id, code
			r.Groups = append(r.Groups, g)
			return r
		},
		ask: func(id string, now time.Time, s *group.Machine, t *groupCall) group.Effects {
			one := kmsg.NewPtrConsumerGroupDescribeRequest()
			one.Version, one.Groups = req.Version, []string{id}
			return s.ConsumerGroupDescribe(now, t, clientOf(rc), rc.Version, one)
		},
		add: func(r kmsg.Response) {
			for _, g := range r.(*kmsg.ConsumerGroupDescribeResponse).Groups {
				resp.Groups = append(resp.Groups, b.describedGroup(rc, g, req.IncludeAuthorizedOperations))
			}
		},
	})
}

// describedGroup replaces a group by an error if the client may not describe one of its topics, as Kafka does.
func (b *Broker) describedGroup(rc *requestContext, g kmsg.ConsumerGroupDescribeResponseGroup, operations bool) kmsg.ConsumerGroupDescribeResponseGroup {
	for i := range g.Members {
		m := &g.Members[i]
		for _, t := range slices.Concat(m.Assignment.TopicPartitions, m.TargetAssignment.TopicPartitions) {
			if !b.holds(rc, toDescribe, aTopic, t.Topic) {
				hidden := kmsg.NewConsumerGroupDescribeResponseGroup()
				hidden.Group, hidden.ErrorCode = g.Group, errcode.TopicAuthorizationFailed
				hidden.ErrorMessage = kmsg.StringPtr("The group has described topic(s) that the client is not authorized to describe.")
				return hidden
			}
		}
	}
	if operations && g.ErrorCode == errcode.None {
		g.AuthorizedOperations = b.authorizedOperations(rc, aGroup, g.Group)
	}
	return g
}
