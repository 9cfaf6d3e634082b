package coordinatorapi

import (
	"slices"
	"time"

	"millrace/broker/coordinator/group"
	"millrace/broker/protocol/errcode"
	"millrace/broker/request"
	"millrace/broker/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ShareGroupHeartbeat handles version 1 (KIP-932).
func (h *Handlers) ShareGroupHeartbeat(rc *request.Context, c request.Responder, req *kmsg.ShareGroupHeartbeatRequest) {
	costly := req.MemberEpoch <= 0 || req.SubscribedTopicNames != nil
	h.runGroupRequest(c, req.GroupID, costly, func() { h.passShareHeartbeat(rc, c, req) })
}

// passShareHeartbeat checks the subscription of a heartbeat, and passes the heartbeat to its group.
func (h *Handlers) passShareHeartbeat(rc *request.Context, c request.Responder, req *kmsg.ShareGroupHeartbeatRequest) {
	resp := kmsg.NewPtrShareGroupHeartbeatResponse()
	if !h.acls.AuthorizeAll(rc, acl.Describe, acl.Topic, req.SubscribedTopicNames) {
		resp.ErrorCode = errcode.TopicAuthorizationFailed
		c.Respond(resp)
		return
	}
	if req.MemberEpoch == 0 && !h.admitted(c, req.GroupID, resp) {
		return
	}
	slices.Sort(req.SubscribedTopicNames) // saves the step most of its time
	h.onGroup(c, &req.GroupID, resp, func(now time.Time, s *group.Machine, t *groupCall) group.Effects {
		return s.ShareGroupHeartbeat(now, t, clientOf(rc), rc.Version, req)
	})
}

// ShareGroupDescribe handles version 1. The coordinator of each group answers for it.
func (h *Handlers) ShareGroupDescribe(rc *request.Context, c request.Responder, req *kmsg.ShareGroupDescribeRequest) {
	resp := kmsg.NewPtrShareGroupDescribeResponse()
	h.describeEachGroup(rc, c, resp, req.GroupIDs, groupDescriber{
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
		add: func(id string, r kmsg.Response) {
			for _, g := range r.(*kmsg.ShareGroupDescribeResponse).Groups {
				g.GroupID = id
				resp.Groups = append(resp.Groups, h.describedShareGroup(rc, g, req.IncludeAuthorizedOperations))
			}
		},
	})
}

// describedShareGroup replaces a group by an error if the client may not describe one of its topics, as Kafka does.
func (h *Handlers) describedShareGroup(rc *request.Context, g kmsg.ShareGroupDescribeResponseGroup, operations bool) kmsg.ShareGroupDescribeResponseGroup {
	for i := range g.Members {
		for _, t := range g.Members[i].Assignment.TopicPartitions {
			if !h.acls.Authorize(rc, acl.Describe, acl.Topic, t.Topic) {
				hidden := kmsg.NewShareGroupDescribeResponseGroup()
				hidden.GroupID, hidden.ErrorCode = g.GroupID, errcode.TopicAuthorizationFailed
				hidden.ErrorMessage = kmsg.StringPtr("The group has described topic(s) that the client is not authorized to describe.")
				return hidden
			}
		}
	}
	if operations && g.ErrorCode == errcode.None {
		g.AuthorizedOperations = h.acls.Operations(rc, acl.Group, g.GroupID)
	}
	return g
}

// DescribeShareGroupOffsets handles versions 0-1 (1: the lag, KIP-1226).
func (h *Handlers) DescribeShareGroupOffsets(rc *request.Context, c request.Responder, req *kmsg.DescribeShareGroupOffsetsRequest) {
	c.Offload(func() { h.describeShareOffsets(rc, c, req) })
}

func (h *Handlers) describeShareOffsets(rc *request.Context, c request.Responder, req *kmsg.DescribeShareGroupOffsetsRequest) {
	resp := kmsg.NewPtrDescribeShareGroupOffsetsResponse()
	asked := map[string]*kmsg.DescribeShareGroupOffsetsRequestGroup{}
	var ids []string
	for i := range req.Groups {
		asked[req.Groups[i].GroupID] = &req.Groups[i]
		ids = append(ids, req.Groups[i].GroupID)
	}
	ids = h.describable(rc, ids, func(id string) {
		rg := kmsg.NewDescribeShareGroupOffsetsResponseGroup()
		rg.GroupID, rg.ErrorCode = id, errcode.GroupAuthorizationFailed
		resp.Groups = append(resp.Groups, rg)
	})
	all := request.NewMerger(len(ids), func() { h.fillShareLags(resp, func() { c.Respond(resp) }) })
	for _, id := range ids {
		one := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
		one.Version, one.Groups = req.Version, []kmsg.DescribeShareGroupOffsetsRequestGroup{*asked[id]}
		refusal := kmsg.NewPtrDescribeShareGroupOffsetsResponse()
		rg := kmsg.NewDescribeShareGroupOffsetsResponseGroup()
		rg.GroupID = id
		refusal.Groups = append(refusal.Groups, rg)
		token := &groupCall{call: c, finish: func(r kmsg.Response) {
			all.Part(func() {
				for _, g := range r.(*kmsg.DescribeShareGroupOffsetsResponse).Groups {
					g.GroupID = id
					resp.Groups = append(resp.Groups, h.describedShareOffsets(rc, g, asked[id].Topics != nil))
				}
			})
		}}
		h.onGroupToken(token, &one.Groups[0].GroupID, refusal, func(now time.Time, s *group.Machine, t *groupCall) group.Effects {
			return s.DescribeShareGroupOffsets(now, t, clientOf(rc), rc.Version, one)
		})
	}
}

// describedShareOffsets removes topics that the client may not describe. If the request lists them, they get an error
// instead.
func (h *Handlers) describedShareOffsets(rc *request.Context, g kmsg.DescribeShareGroupOffsetsResponseGroup, named bool) kmsg.DescribeShareGroupOffsetsResponseGroup {
	if !named {
		g.Topics = slices.DeleteFunc(g.Topics, func(t kmsg.DescribeShareGroupOffsetsResponseGroupTopic) bool {
			return !h.acls.Allowed(rc, acl.Describe, acl.Topic, t.Topic)
		})
	}
	for i := range g.Topics {
		t := &g.Topics[i]
		if named && !h.acls.Authorize(rc, acl.Describe, acl.Topic, t.Topic) {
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

// AlterShareGroupOffsets handles version 0.
func (h *Handlers) AlterShareGroupOffsets(rc *request.Context, c request.Responder, req *kmsg.AlterShareGroupOffsetsRequest) {
	c.Offload(func() { h.alterShareOffsets(rc, c, req) })
}

func (h *Handlers) alterShareOffsets(rc *request.Context, c request.Responder, req *kmsg.AlterShareGroupOffsetsRequest) {
	var denied []kmsg.AlterShareGroupOffsetsResponseTopic
	req.Topics = slices.DeleteFunc(req.Topics, func(q kmsg.AlterShareGroupOffsetsRequestTopic) bool {
		if h.acls.Authorize(rc, acl.Read, acl.Topic, q.Topic) {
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
		c.Respond(resp)
	}}
	h.onGroupToken(token, &req.GroupID, kmsg.NewPtrAlterShareGroupOffsetsResponse(), func(now time.Time, s *group.Machine, t *groupCall) group.Effects {
		return s.AlterShareGroupOffsets(now, t, clientOf(rc), rc.Version, req)
	})
}

// DeleteShareGroupOffsets handles version 0.
func (h *Handlers) DeleteShareGroupOffsets(rc *request.Context, c request.Responder, req *kmsg.DeleteShareGroupOffsetsRequest) {
	c.Offload(func() { h.deleteShareOffsets(rc, c, req) })
}

func (h *Handlers) deleteShareOffsets(rc *request.Context, c request.Responder, req *kmsg.DeleteShareGroupOffsetsRequest) {
	var denied []kmsg.DeleteShareGroupOffsetsResponseTopic
	req.Topics = slices.DeleteFunc(req.Topics, func(q kmsg.DeleteShareGroupOffsetsRequestTopic) bool {
		if h.acls.Authorize(rc, acl.Read, acl.Topic, q.Topic) {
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
		c.Respond(resp)
	}}
	h.onGroupToken(token, &req.GroupID, kmsg.NewPtrDeleteShareGroupOffsetsResponse(), func(now time.Time, s *group.Machine, t *groupCall) group.Effects {
		return s.DeleteShareGroupOffsets(now, t, clientOf(rc), rc.Version, req)
	})
}
