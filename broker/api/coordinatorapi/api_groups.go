package coordinatorapi

import (
	"context"
	"slices"
	"strings"
	"time"

	"millrace/broker/coordinator/group"
	"millrace/broker/coordinator/group/record"
	"millrace/broker/protocol/errcode"
	"millrace/broker/request"
	"millrace/broker/security/acl"
	"millrace/internal/printable"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// inGroup is one step of a group's state machine (package group). The answer is sent when the step's records are committed.
type inGroup func(now time.Time, s *group.Machine, token *groupCall) group.Effects

// onGroup runs f on the group's coordinator. If this broker does not coordinate the group, it answers with refusal and an error
// code. id points into the request that f passes on, and gets the form under which the group is stored.
func (h *Handlers) onGroup(c request.Responder, id *string, refusal kmsg.Response, f inGroup) {
	h.onGroupToken(&groupCall{call: c}, id, refusal, f)
}

// onGroupToken is onGroup for a part of a request.
func (h *Handlers) onGroupToken(token *groupCall, id *string, refusal kmsg.Response, f inGroup) {
	refuse := func(code int16) {
		group.Fail(refusal, code)
		token.Reply(refusal)
	}
	h.groups.at(*id, refuse, func(now time.Time, s *group.Machine) group.Effects {
		*id = s.StoredID(*id)
		return f(now, s, token)
	})
}

// clientOf returns a client whose id is UTF-8 and fits into a record. A byte that is not UTF-8 becomes three.
func clientOf(rc *request.Context) group.Client {
	id := printable.Valid(rc.ClientID)
	if len(id) > record.StringBytesMax {
		id = strings.ToValidUTF8(id[:record.StringBytesMax], "")
	}
	return group.Client{ID: id, Host: rc.ClientHost}
}

// JoinGroup passes the request to the group's coordinator.
func (h *Handlers) JoinGroup(rc *request.Context, c request.Responder, req *kmsg.JoinGroupRequest) {
	c.Offload(func() {
		refusal := kmsg.NewPtrJoinGroupResponse()
		if !h.admitted(c, req.Group, refusal) {
			return
		}
		h.onGroup(c, &req.Group, refusal, func(now time.Time, s *group.Machine, t *groupCall) group.Effects {
			return s.JoinGroup(now, t, clientOf(rc), rc.Version, req)
		})
	})
}

// SyncGroup passes the request to the group's coordinator.
func (h *Handlers) SyncGroup(rc *request.Context, c request.Responder, req *kmsg.SyncGroupRequest) {
	c.Offload(func() {
		h.onGroup(c, &req.Group, kmsg.NewPtrSyncGroupResponse(), func(now time.Time, s *group.Machine, t *groupCall) group.Effects {
			return s.SyncGroup(now, t, clientOf(rc), rc.Version, req)
		})
	})
}

// Heartbeat passes the request to the group's coordinator.
func (h *Handlers) Heartbeat(rc *request.Context, c request.Responder, req *kmsg.HeartbeatRequest) {
	h.runGroupRequest(c, req.Group, false, func() {
		h.onGroup(c, &req.Group, kmsg.NewPtrHeartbeatResponse(), func(now time.Time, s *group.Machine, t *groupCall) group.Effects {
			return s.Heartbeat(now, t, clientOf(rc), rc.Version, req)
		})
	})
}

// LeaveGroup passes the request to the group's coordinator.
func (h *Handlers) LeaveGroup(rc *request.Context, c request.Responder, req *kmsg.LeaveGroupRequest) {
	c.Offload(func() {
		h.onGroup(c, &req.Group, kmsg.NewPtrLeaveGroupResponse(), func(now time.Time, s *group.Machine, t *groupCall) group.Effects {
			return s.LeaveGroup(now, t, clientOf(rc), rc.Version, req)
		})
	})
}

// DescribeGroups asks the coordinator of each group.
func (h *Handlers) DescribeGroups(rc *request.Context, c request.Responder, req *kmsg.DescribeGroupsRequest) {
	resp := kmsg.NewPtrDescribeGroupsResponse()
	h.describeEachGroup(rc, c, resp, req.Groups, groupDescriber{
		empty: func(id string, code int16) kmsg.Response {
			r, g := kmsg.NewPtrDescribeGroupsResponse(), kmsg.NewDescribeGroupsResponseGroup()
			g.Group, g.ErrorCode = id, code
			r.Groups = append(r.Groups, g)
			return r
		},
		ask: func(id string, now time.Time, s *group.Machine, t *groupCall) group.Effects {
			one := kmsg.NewPtrDescribeGroupsRequest()
			one.Version, one.Groups = req.Version, []string{id}
			return s.DescribeGroups(now, t, clientOf(rc), rc.Version, one)
		},
		add: func(id string, r kmsg.Response) {
			for _, g := range r.(*kmsg.DescribeGroupsResponse).Groups {
				if g.Group = id; req.IncludeAuthorizedOperations && g.ErrorCode == errcode.None {
					g.AuthorizedOperations = h.acls.Operations(rc, acl.Group, g.Group)
				}
				resp.Groups = append(resp.Groups, g)
			}
		},
	})
}

// DeleteGroups asks the coordinator of each group.
func (h *Handlers) DeleteGroups(rc *request.Context, c request.Responder, req *kmsg.DeleteGroupsRequest) {
	c.Offload(func() { h.deleteEachGroup(rc, c, req) })
}

func (h *Handlers) deleteEachGroup(rc *request.Context, c request.Responder, req *kmsg.DeleteGroupsRequest) {
	resp := kmsg.NewPtrDeleteGroupsResponse()
	named := request.Seen[string]{}
	req.Groups = slices.DeleteFunc(req.Groups, func(id string) bool {
		if !named.Add(id) {
			return true
		}
		if h.acls.Authorize(rc, acl.Delete, acl.Group, id) {
			return false
		}
		rg := kmsg.NewDeleteGroupsResponseGroup()
		rg.Group, rg.ErrorCode = id, errcode.GroupAuthorizationFailed
		resp.Groups = append(resp.Groups, rg)
		return true
	})
	all := request.NewMerger(len(req.Groups), func() { c.Respond(resp) })
	for _, id := range req.Groups {
		one := kmsg.NewPtrDeleteGroupsRequest()
		one.Version, one.Groups = req.Version, []string{id}
		refusal := kmsg.NewPtrDeleteGroupsResponse()
		rg := kmsg.NewDeleteGroupsResponseGroup()
		rg.Group = id
		refusal.Groups = append(refusal.Groups, rg)
		token := &groupCall{call: c, finish: func(r kmsg.Response) {
			g := r.(*kmsg.DeleteGroupsResponse).Groups[0]
			g.Group = id
			all.Part(func() { resp.Groups = append(resp.Groups, g) })
		}}
		h.onGroupToken(token, &one.Groups[0], refusal, func(now time.Time, s *group.Machine, t *groupCall) group.Effects {
			return s.DeleteGroups(now, t, clientOf(rc), rc.Version, one)
		})
	}
}

// ListGroups asks all group coordinators on this broker.
func (h *Handlers) ListGroups(rc *request.Context, c request.Responder, req *kmsg.ListGroupsRequest) {
	c.Offload(func() { h.listAllGroups(rc, c, req) })
}

// listAllGroups lists the groups of all coordinators on this broker. A client without the right to describe the cluster gets only the
// groups that it may describe.
func (h *Handlers) listAllGroups(rc *request.Context, c request.Responder, req *kmsg.ListGroupsRequest) {
	resp := kmsg.NewPtrListGroupsResponse()
	shards := h.groups.all()
	all := request.NewMerger(len(shards), func() {
		if h.acls.Rules() != nil && asksForDescribable(req) {
			h.workers.Go(func(context.Context) { // the caller may hold the lock of a coordinator
				resp.Groups = slices.DeleteFunc(resp.Groups, func(g kmsg.ListGroupsResponseGroup) bool { return !h.mayDescribeWhole(rc, g.Group) })
				c.Respond(resp)
			})
			return
		}
		if !h.acls.Allowed(rc, acl.Describe, acl.Cluster, acl.ClusterName) {
			resp.Groups = slices.DeleteFunc(resp.Groups, func(g kmsg.ListGroupsResponseGroup) bool {
				return !h.acls.Allowed(rc, acl.Describe, acl.Group, g.Group)
			})
		}
		c.Respond(resp)
	})
	for _, s := range shards {
		token := &groupCall{call: c, finish: func(r kmsg.Response) {
			all.Part(func() {
				part := r.(*kmsg.ListGroupsResponse)
				resp.Groups = append(resp.Groups, part.Groups...)
				if part.ErrorCode != 0 {
					resp.ErrorCode = part.ErrorCode
				}
			})
		}}
		if code := s.Run(func(now time.Time, st *group.Machine) group.Effects {
			return st.ListGroups(now, token, clientOf(rc), rc.Version, req)
		}); code != 0 {
			refusal := kmsg.NewPtrListGroupsResponse()
			refusal.ErrorCode = code
			token.Reply(refusal)
		}
	}
}
