package broker

import (
	"slices"
	"sync"
	"time"

	"millrace/broker/errcode"
	"millrace/broker/group"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// inGroup is one step of a group's state machine (package group). The answer is sent when the step's records are committed.
type inGroup func(now time.Time, s *group.Machine, token *groupCall) group.Effects

// onGroup runs f on the group's shard. If this broker does not coordinate the group, it answers with refusal and an error
// code.
func (b *Broker) onGroup(c *call, id string, refusal kmsg.Response, f inGroup) {
	b.onGroupToken(&groupCall{call: c}, id, refusal, f)
}

// onGroupToken is onGroup for a part of a request.
func (b *Broker) onGroupToken(token *groupCall, id string, refusal kmsg.Response, f inGroup) {
	refuse := func(code int16) {
		group.Fail(refusal, code)
		token.Reply(refusal)
	}
	b.groups.at(id, refuse, func(now time.Time, s *group.Machine) group.Effects { return f(now, s, token) })
}

func clientOf(rc *requestContext) group.Client {
	return group.Client{ID: rc.ClientID, Host: rc.ClientHost}
}

func (b *Broker) joinGroup(rc *requestContext, c *call, req *kmsg.JoinGroupRequest) {
	b.offload(c, func() {
		b.onGroup(c, req.Group, kmsg.NewPtrJoinGroupResponse(), func(now time.Time, s *group.Machine, t *groupCall) group.Effects {
			return s.JoinGroup(now, t, clientOf(rc), rc.Version, req)
		})
	})
}

func (b *Broker) syncGroup(rc *requestContext, c *call, req *kmsg.SyncGroupRequest) {
	b.offload(c, func() {
		b.onGroup(c, req.Group, kmsg.NewPtrSyncGroupResponse(), func(now time.Time, s *group.Machine, t *groupCall) group.Effects {
			return s.SyncGroup(now, t, clientOf(rc), rc.Version, req)
		})
	})
}

func (b *Broker) heartbeat(rc *requestContext, c *call, req *kmsg.HeartbeatRequest) {
	b.runGroupRequest(c, req.Group, false, func() {
		b.onGroup(c, req.Group, kmsg.NewPtrHeartbeatResponse(), func(now time.Time, s *group.Machine, t *groupCall) group.Effects {
			return s.Heartbeat(now, t, clientOf(rc), rc.Version, req)
		})
	})
}

func (b *Broker) leaveGroup(rc *requestContext, c *call, req *kmsg.LeaveGroupRequest) {
	b.offload(c, func() {
		b.onGroup(c, req.Group, kmsg.NewPtrLeaveGroupResponse(), func(now time.Time, s *group.Machine, t *groupCall) group.Effects {
			return s.LeaveGroup(now, t, clientOf(rc), rc.Version, req)
		})
	})
}

// merger combines the answers of several shards to one request.
type merger struct {
	mu   sync.Mutex
	left int
	done func()
}

// newMerger returns a merger that calls done after n calls of part. If n is 0, newMerger calls it.
func newMerger(n int, done func()) *merger {
	if n == 0 {
		done()
	}
	return &merger{left: n, done: done}
}

func (g *merger) part(add func()) {
	g.mu.Lock()
	add()
	g.left--
	last := g.left == 0
	g.mu.Unlock()
	if last {
		g.done()
	}
}

func (b *Broker) describeGroups(rc *requestContext, c *call, req *kmsg.DescribeGroupsRequest) {
	b.offload(c, func() { b.describeClassicGroups(rc, c, req) })
}

func (b *Broker) describeClassicGroups(rc *requestContext, c *call, req *kmsg.DescribeGroupsRequest) {
	resp := kmsg.NewPtrDescribeGroupsResponse()
	named := seenSet[string]{}
	req.Groups = slices.DeleteFunc(req.Groups, func(id string) bool {
		if !named.add(id) {
			return true
		}
		if b.may(rc, toDescribe, aGroup, id) {
			return false
		}
		rg := kmsg.NewDescribeGroupsResponseGroup()
		rg.Group, rg.ErrorCode = id, errcode.GroupAuthorizationFailed
		resp.Groups = append(resp.Groups, rg)
		return true
	})
	all := newMerger(len(req.Groups), func() { c.respond(resp) })
	for _, id := range req.Groups {
		one := kmsg.NewPtrDescribeGroupsRequest()
		one.Version, one.IncludeAuthorizedOperations, one.Groups = req.Version, req.IncludeAuthorizedOperations, []string{id}
		refusal := kmsg.NewPtrDescribeGroupsResponse()
		rg := kmsg.NewDescribeGroupsResponseGroup()
		rg.Group = id
		refusal.Groups = append(refusal.Groups, rg)
		token := &groupCall{call: c, finish: func(r kmsg.Response) {
			all.part(func() {
				for _, g := range r.(*kmsg.DescribeGroupsResponse).Groups {
					if req.IncludeAuthorizedOperations && g.ErrorCode == 0 {
						g.AuthorizedOperations = b.authorizedOperations(rc, aGroup, g.Group)
					}
					resp.Groups = append(resp.Groups, g)
				}
			})
		}}
		b.onGroupToken(token, id, refusal, func(now time.Time, s *group.Machine, t *groupCall) group.Effects {
			return s.DescribeGroups(now, t, clientOf(rc), rc.Version, one)
		})
	}
}

func (b *Broker) deleteGroups(rc *requestContext, c *call, req *kmsg.DeleteGroupsRequest) {
	b.offload(c, func() { b.deleteEachGroup(rc, c, req) })
}

func (b *Broker) deleteEachGroup(rc *requestContext, c *call, req *kmsg.DeleteGroupsRequest) {
	resp := kmsg.NewPtrDeleteGroupsResponse()
	named := seenSet[string]{}
	req.Groups = slices.DeleteFunc(req.Groups, func(id string) bool {
		if !named.add(id) {
			return true
		}
		if b.may(rc, toDelete, aGroup, id) {
			return false
		}
		rg := kmsg.NewDeleteGroupsResponseGroup()
		rg.Group, rg.ErrorCode = id, errcode.GroupAuthorizationFailed
		resp.Groups = append(resp.Groups, rg)
		return true
	})
	all := newMerger(len(req.Groups), func() { c.respond(resp) })
	for _, id := range req.Groups {
		one := kmsg.NewPtrDeleteGroupsRequest()
		one.Version, one.Groups = req.Version, []string{id}
		refusal := kmsg.NewPtrDeleteGroupsResponse()
		rg := kmsg.NewDeleteGroupsResponseGroup()
		rg.Group = id
		refusal.Groups = append(refusal.Groups, rg)
		token := &groupCall{call: c, finish: func(r kmsg.Response) {
			all.part(func() { resp.Groups = append(resp.Groups, r.(*kmsg.DeleteGroupsResponse).Groups...) })
		}}
		b.onGroupToken(token, id, refusal, func(now time.Time, s *group.Machine, t *groupCall) group.Effects {
			return s.DeleteGroups(now, t, clientOf(rc), rc.Version, one)
		})
	}
}

func (b *Broker) listGroups(rc *requestContext, c *call, req *kmsg.ListGroupsRequest) {
	b.offload(c, func() { b.listAllGroups(rc, c, req) })
}

// listAllGroups lists the groups of all shards on this broker. A client without the right to describe the cluster gets only the
// groups that it may describe.
func (b *Broker) listAllGroups(rc *requestContext, c *call, req *kmsg.ListGroupsRequest) {
	resp := kmsg.NewPtrListGroupsResponse()
	shards := b.groups.all()
	all := newMerger(len(shards), func() {
		if !b.holds(rc, toDescribe, theCluster, clusterName) {
			resp.Groups = slices.DeleteFunc(resp.Groups, func(g kmsg.ListGroupsResponseGroup) bool { return !b.holds(rc, toDescribe, aGroup, g.Group) })
		}
		c.respond(resp)
	})
	for _, s := range shards {
		token := &groupCall{call: c, finish: func(r kmsg.Response) {
			all.part(func() {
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
