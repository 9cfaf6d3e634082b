package broker

import (
	"context"
	"slices"
	"time"

	"millrace/broker/errcode"
	"millrace/broker/group"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// groupDescriber is what the requests that describe groups of one type differ in.
type groupDescriber struct {
	// empty returns an answer with one group and its error code.
	empty func(id string, code int16) kmsg.Response
	// ask passes a request for one group to its shard.
	ask func(id string, now time.Time, s *group.Machine, t *groupCall) group.Effects
	// add adds the groups of an answer to resp. It is called on workers, because a group may have thousands of members. Its
	// calls do not overlap.
	add func(kmsg.Response)
}

// describeEachGroup answers with resp when the shard of each group has answered for it. Groups that the client may not describe get
// GROUP_AUTHORIZATION_FAILED.
func (b *Broker) describeEachGroup(rc *requestContext, c *call, resp kmsg.Response, ids []string, d groupDescriber) {
	b.offload(c, func() { b.askEachShard(rc, c, resp, ids, d) })
}

func (b *Broker) askEachShard(rc *requestContext, c *call, resp kmsg.Response, ids []string, d groupDescriber) {
	ids = b.describable(rc, ids, func(id string) { d.add(d.empty(id, errcode.GroupAuthorizationFailed)) })
	all := newMerger(len(ids), func() { c.respond(resp) })
	for _, id := range ids {
		token := &groupCall{call: c, finish: func(r kmsg.Response) {
			b.workers.Go(func(context.Context) {
				if described, ok := r.(*group.Described); ok {
					r = described.Complete()
				}
				all.part(func() { d.add(r) })
			})
		}}
		b.onGroupToken(token, id, d.empty(id, errcode.None), func(now time.Time, s *group.Machine, t *groupCall) group.Effects {
			return d.ask(id, now, s, t)
		})
	}
}

// describable returns the groups that a client may describe, without repetitions. It calls denied for the others.
func (b *Broker) describable(rc *requestContext, ids []string, denied func(id string)) []string {
	named := seenSet[string]{}
	return slices.DeleteFunc(ids, func(id string) bool {
		if !named.add(id) {
			return true
		}
		if b.may(rc, toDescribe, aGroup, id) {
			return false
		}
		denied(id)
		return true
	})
}
