package coordinatorapi

import (
	"slices"
	"time"

	"millrace/broker/coordinator/group"
	"millrace/broker/coordinator/group/consumer"
	"millrace/broker/protocol/errcode"
	"millrace/broker/request"
	"millrace/broker/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ConsumerGroupHeartbeat handles versions 0-1 (KIP-848).
func (h *Handlers) ConsumerGroupHeartbeat(rc *request.Context, c request.Responder, req *kmsg.ConsumerGroupHeartbeatRequest) {
	costly := req.MemberEpoch <= 0 || req.SubscribedTopicNames != nil || req.SubscribedTopicRegex != nil ||
		manyEntries(req.Topics, func(t *kmsg.ConsumerGroupHeartbeatRequestTopic) int { return len(t.Partitions) })
	h.runGroupRequest(c, req.Group, costly, func() { h.passConsumerHeartbeat(rc, c, req) })
}

// passConsumerHeartbeat checks the subscription of a heartbeat, and passes the heartbeat to its group.
func (h *Handlers) passConsumerHeartbeat(rc *request.Context, c request.Responder, req *kmsg.ConsumerGroupHeartbeatRequest) {
	resp := kmsg.NewPtrConsumerGroupHeartbeatResponse()
	if !h.acls.AuthorizeAll(rc, acl.Describe, acl.Topic, req.SubscribedTopicNames) {
		resp.ErrorCode = errcode.TopicAuthorizationFailed
		c.Respond(resp)
		return
	}
	if regex := req.SubscribedTopicRegex; regex != nil && req.MemberEpoch >= 0 {
		if refused := consumer.CheckRegex(*regex); refused != nil {
			resp.ErrorCode, resp.ErrorMessage = refused.Code, &refused.Message
			c.Respond(resp)
			return
		}
	}
	if req.MemberEpoch == 0 && !h.admitted(c, req.Group, resp) {
		return
	}
	slices.Sort(req.SubscribedTopicNames) // saves the step most of its time
	mayDescribe := func(topic string) bool { return h.acls.Allowed(rc, acl.Describe, acl.Topic, topic) }
	h.onGroup(c, &req.Group, resp, func(now time.Time, s *group.Machine, t *groupCall) group.Effects {
		return s.ConsumerGroupHeartbeat(now, t, clientOf(rc), mayDescribe, rc.Version, req)
	})
}

// ConsumerGroupDescribe handles versions 0-1 (1: which protocol a member uses, KIP-1099). Each group is answered by its own coordinator.
func (h *Handlers) ConsumerGroupDescribe(rc *request.Context, c request.Responder, req *kmsg.ConsumerGroupDescribeRequest) {
	resp := kmsg.NewPtrConsumerGroupDescribeResponse()
	h.describeEachGroup(rc, c, resp, req.Groups, groupDescriber{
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
		add: func(id string, r kmsg.Response) {
			for _, g := range r.(*kmsg.ConsumerGroupDescribeResponse).Groups {
				g.Group = id
				resp.Groups = append(resp.Groups, h.describedGroup(rc, g, req.IncludeAuthorizedOperations))
			}
		},
	})
}

// describedGroup replaces a group by an error if the client may not describe one of its topics, as Kafka does.
func (h *Handlers) describedGroup(rc *request.Context, g kmsg.ConsumerGroupDescribeResponseGroup, operations bool) kmsg.ConsumerGroupDescribeResponseGroup {
	for i := range g.Members {
		m := &g.Members[i]
		for _, t := range slices.Concat(m.Assignment.TopicPartitions, m.TargetAssignment.TopicPartitions) {
			if !h.acls.Authorize(rc, acl.Describe, acl.Topic, t.Topic) {
				hidden := kmsg.NewConsumerGroupDescribeResponseGroup()
				hidden.Group, hidden.ErrorCode = g.Group, errcode.TopicAuthorizationFailed
				hidden.ErrorMessage = kmsg.StringPtr("The group has described topic(s) that the client is not authorized to describe.")
				return hidden
			}
		}
	}
	if operations && g.ErrorCode == errcode.None {
		g.AuthorizedOperations = h.acls.Operations(rc, acl.Group, g.Group)
	}
	return g
}
