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
	// add adds the group of an answer to resp, under the id in the request. It is called on workers, because a group may have
	// thousands of members. Its calls do not overlap.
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
	for _, id := range ids {
		token := &groupCall{call: c, finish: func(r kmsg.Response) {
			h.workers.Go(func(context.Context) {
				if described, ok := r.(*group.Described); ok {
					r = described.Complete()
				}
				all.Part(func() { d.add(id, r) })
			})
		}}
		stored := id
		h.onGroupToken(token, &stored, d.empty(id, errcode.None), func(now time.Time, s *group.Machine, t *groupCall) group.Effects {
			return d.ask(stored, now, s, t)
		})
	}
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
