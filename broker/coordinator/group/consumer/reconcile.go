package consumer

import (
	"time"

	"millrace/broker/coordinator/group/record"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// owned has the partitions that a member claims to own.
type owned struct {
	known      bool // false if the request has no partitions field
	partitions record.Assignment
}

func ownedBy(req *kmsg.ConsumerGroupHeartbeatRequest) owned {
	if req.Topics == nil {
		return owned{}
	}
	lists := make(map[record.TopicID][]int32, len(req.Topics))
	for i := range req.Topics {
		t := &req.Topics[i]
		lists[t.TopicID] = append(lists[t.TopicID], t.Partitions...)
	}
	return owned{true, record.Set(lists)}
}

// without reports whether the member confirms that it owns none of these partitions.
func (o owned) without(a record.Assignment) bool {
	if !o.known {
		return false
	}
	still, _ := a.Split(o.partitions.Has)
	return len(still) == 0
}

// reconcile moves a member one step closer to its target.
func (g *Group) reconcile(s *Step, m *member, o owned) {
	next := g.next(s, m, o)
	if next == m.current {
		return
	}
	g.write(s, record.KindCurrent, m.id, next)
	id, was := m.id, m.revoke
	s.OnUndo(func() {
		if back := g.members[id]; back != nil {
			back.revoke = was // but its session goes on: it has sent a heartbeat
		}
	})
	m.revoke = time.Time{}
	if next.State == record.Revoking && m.sub.Classic == nil {
		m.revoke = s.Now.Add(m.rebalanceTimeout())
		g.wakeAt(m.revoke)
	}
}

// next returns the new current state of a member. It returns m.current if nothing changes.
func (g *Group) next(s *Step, m *member, o owned) *record.Current {
	c, epoch := m.at(), g.targetEpoch()
	switch {
	case c.State == record.Revoking && !o.without(c.Revoking):
		return m.current // even if the new target has the revoked partitions again, because the member may have stopped reading them
	case c.State == record.Stable && c.Epoch == epoch && epoch == g.Epoch() && m.current != nil:
		return m.current
	}
	want := g.wanted(s, m)
	keep, drop := c.Assigned.Split(want.Has)
	if len(drop) > 0 && !o.without(drop) {
		return &record.Current{Epoch: c.Epoch, Previous: c.Epoch, State: record.Revoking, Assigned: keep, Revoking: drop}
	}
	_, missing := want.Split(keep.Has)
	free, held := missing.Split(func(topic record.TopicID, index int32) bool {
		if g.mixed { // the last owner may have had the partition in the target epoch; the next must get it in a later one
			return false
		}
		owner := g.owners[partition{topic, index}]
		return owner == nil || owner == m // owner == m: it has just revoked the partition
	})
	next := &record.Current{Epoch: epoch, Previous: c.Epoch, State: record.Stable, Assigned: keep.Union(free.Assigned(epoch))}
	if len(held) > 0 {
		next.State = record.Waiting
	}
	if m.current != nil && next.Epoch == c.Epoch && next.State == c.State && len(free) == 0 && len(drop) == 0 && len(c.Revoking) == 0 {
		return m.current
	}
	return next
}

// wanted returns a member's target without deleted topics and topics that it no longer subscribes to. The target may be
// older than the subscription.
func (g *Group) wanted(s *Step, m *member) record.Assignment {
	target := m.wants()
	for i := range target {
		if g.reads(s, m, target[i].Topic) {
			continue
		}
		wanted := append(record.Assignment(nil), target[:i]...)
		for _, p := range target[i+1:] {
			if g.reads(s, m, p.Topic) {
				wanted = append(wanted, p)
			}
		}
		return wanted
	}
	return target
}

func (g *Group) reads(s *Step, m *member, topic record.TopicID) bool {
	name, ok := s.Topics.Name(topic)
	return ok && g.subscribes(m, name)
}
