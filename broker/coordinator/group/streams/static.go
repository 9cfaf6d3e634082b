package streams

import (
	"time"

	"millrace/broker/coordinator/group/consumer"
	"millrace/broker/coordinator/group/record"
	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// away reports whether a static member has left temporarily. It is also true for a member without a current record, which a
// crash during replace leaves behind.
func (m *member) away() bool { return m.current == nil || m.current.Epoch == leavesForNow }

// holder returns the member with an instance id, or nil. After a crash during replace there may be two, until the session
// of one ends; it then returns the one that is present, or else the one with the lower id.
func (g *Group) holder(instance string) (found *member) {
	for _, m := range g.members {
		switch {
		case m.sub == nil || m.sub.InstanceID != instance:
		case found == nil, found.away() && !m.away(), found.away() == m.away() && m.id < found.id:
			found = m
		}
	}
	return found
}

// predecessor checks the instance id of a heartbeat from m, which is nil for a new member. It returns the static member whose
// place the sender takes, or nil.
func (g *Group) predecessor(m *member, req *kmsg.StreamsGroupHeartbeatRequest) (*member, *consumer.Refusal) {
	if req.InstanceID == nil || m != nil && m.sub.InstanceID == *req.InstanceID && !m.away() {
		return nil, nil
	}
	instance := *req.InstanceID
	switch holder := g.holder(instance); {
	case holder == nil && req.MemberEpoch != joins:
		return nil, refuse(errcode.UnknownMemberID, "Instance id %.60s is unknown.", instance)
	case holder == nil, holder == m:
		return nil, nil
	case req.MemberEpoch != joins, m != nil:
		return nil, refuse(errcode.FencedInstanceID, "Static member %.60s with instance id %.60s was fenced by member %.60s.", req.MemberID, instance, holder.id)
	case !holder.away():
		return nil, refuse(errcode.UnreleasedInstanceID, "Static member %.60s with instance id %.60s cannot join the group because the instance id is owned by %.60s member.",
			req.MemberID, instance, holder.id)
	default:
		return holder, nil
	}
}

// suspend keeps the tasks of a static member that leaves temporarily, until its session ends.
func (g *Group) suspend(s *Step, m *member) {
	g.keepDeadlines(s, m)
	g.write(s, record.KindStreamsCurrent, m.id, &record.StreamsCurrent{Epoch: leavesForNow, Previous: leavesForNow, State: record.Stable, Assigned: m.at().Assigned})
	m.revoke = time.Time{}
	g.restartSession(s, m)
}

// replace is introduce for a member that takes the place, and the target, of a static one. The other members notice nothing,
// unless the new member differs in what assignments depend on, or one is being computed for the old member.
//
// The old member is dropped last. So if a crash keeps only some of the records, a member with the target remains, and the end of
// its session begins a new epoch.
func (g *Group) replace(s *Step, old *member, c consumer.Client, req *kmsg.StreamsGroupHeartbeatRequest) {
	at, sub, was := len(s.Records), merge(nil, c, req), *old.sub
	g.write(s, record.KindStreamsMember, req.MemberID, sub)
	if old.target != nil {
		g.write(s, record.KindStreamsTarget, req.MemberID, old.target)
	}
	g.drop(s, old)
	was.ClientID, was.ClientHost = sub.ClientID, sub.ClientHost
	g.refresh(s, at, g.job != nil || !sameMember(&was, sub))
}
