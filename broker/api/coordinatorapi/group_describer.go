package coordinatorapi

import (
	"context"
	"slices"
	"time"

	"millrace/broker/coordinator/group"
	"millrace/broker/protocol/errcode"
	"millrace/broker/request"
	"millrace/broker/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// groupDescriber is what the requests that describe groups of one type differ in.
type groupDescriber struct {
	// empty returns an answer with one group and its error code.
	empty func(id string, code int16) kmsg.Response
	// ask passes a request for one group to its coordinator.
	ask func(id string, now time.Time, s *group.Machine, t *groupCall) group.Effects
	// add adds the group of an answer to resp, under the id in the request. For a group.Described it is called on a worker,
	// because it may read thousands of members. Its calls do not overlap.
	add func(id string, r kmsg.Response)
}

// describeEachGroup answers with resp when the coordinator of each group has answered for it. Groups that the client may not describe get
// GROUP_AUTHORIZATION_FAILED.
func (h *Handlers) describeEachGroup(rc *request.Context, c request.Responder, resp kmsg.Response, ids []string, d groupDescriber) {
	c.Offload(func() { h.askEachCoordinator(rc, c, resp, ids, d) })
}

func (h *Handlers) askEachCoordinator(rc *request.Context, c request.Responder, resp kmsg.Response, ids []string, d groupDescriber) {
	ids = h.describable(rc, ids, func(id string) { d.add(id, d.empty(id, errcode.GroupAuthorizationFailed)) })
	all := request.NewMerger(len(ids), func() { c.Respond(resp) })
	most := 2 * h.groups.cfg.BytesMax
	room := most // guarded by all
	for _, id := range ids {
		add := func(r kmsg.Response) {
			size := describedBytes(r)
			all.Part(func() {
				switch {
				case size > most:
					r = d.empty(id, errcode.GroupMaxSizeReached)
				case size > room: // after this code clients ask again, and Kafka's only for the groups that have it
					r = d.empty(id, errcode.CoordinatorLoadInProgress)
				default:
					room -= size
				}
				d.add(id, r)
			})
		}
		token := &groupCall{call: c, finish: func(r kmsg.Response) {
			if described, ok := r.(*group.Described); ok {
				h.workers.Go(func(context.Context) { add(described.Complete()) })
			} else {
				add(r)
			}
		}}
		stored := id
		h.onGroupToken(token, &stored, d.empty(id, errcode.None), func(now time.Time, s *group.Machine, t *groupCall) group.Effects {
			return d.ask(stored, now, s, t)
		})
	}
}

// describedBytes returns the size of the members in a description.
func describedBytes(r kmsg.Response) (n int) {
	classic, ok := r.(*kmsg.DescribeGroupsResponse)
	if !ok {
		return len(r.AppendTo(nil))
	}
	for _, g := range classic.Groups {
		for i := range g.Members {
			m := &g.Members[i]
			n += len(m.MemberID) + len(m.ClientID) + len(m.ClientHost) + len(m.ProtocolMetadata) + len(m.MemberAssignment)
		}
	}
	return n
}

// describable returns the groups that a client may describe, without repetitions. It calls denied for the others.
func (h *Handlers) describable(rc *request.Context, ids []string, denied func(id string)) []string {
	named := request.Seen[string]{}
	return slices.DeleteFunc(ids, func(id string) bool {
		if !named.Add(id) {
			return true
		}
		if h.acls.Authorize(rc, acl.Describe, acl.Group, id) {
			return false
		}
		denied(id)
		return true
	})
}
