package consumer

import (
	"millrace/broker/coordinator/group/record"
	"millrace/broker/protocol/errcode"
)

// ClassicMember is a member of a classic group.
type ClassicMember struct {
	ID, InstanceID   string
	Client           Client
	RebalanceTimeout int32 // milliseconds
	SessionTimeout   int32 // milliseconds
	Protocols        []record.Protocol
	Subscription     []byte // metadata for the group's protocol; before the first generation for any protocol
	Assignment       []byte
	Epoch            int32 // member epoch, if the member was in a group of KIP-848
}

// Upgrade returns a consumer group with the members and assignments of a classic group. It writes all records of the new
// group. After them, the caller must remove the record of the classic group.
func Upgrade(s *Step, id string, generation int32, members []ClassicMember) (*Group, *Refusal) {
	g := New(id)
	var lists TopicLists
	for i := range members {
		m := &members[i]
		said, ok := readSubscription(m.Subscription, &lists)
		if !ok {
			return nil, notUpgraded(id, "the embedded consumer protocol is malformed")
		}
		has, custom, ok := readAssignment(s.Topics, m.Assignment)
		switch {
		case !ok:
			return nil, notUpgraded(id, "the embedded consumer protocol is malformed")
		case custom:
			return nil, notUpgraded(id, "an unsupported custom assignor is in use. Please refer to the documentation or switch to a default assignor before re-attempting the upgrade")
		case len(has) == 0:
			has = said.owned(s.Topics) // a cooperative member keeps its partitions until they are revoked
		}
		// A client's assignor may assign a partition to several members. A consumer group allows only one owner.
		_, has = has.Split(func(topic record.TopicID, index int32) bool { return g.owners[partition{topic, index}] != nil })
		g.write(s, record.KindMember, m.ID, &record.Member{
			InstanceID: m.InstanceID, RackID: said.rack, ClientID: m.Client.ID, ClientHost: m.Client.Host, Topics: said.topics,
			RebalanceTimeout: m.RebalanceTimeout, Classic: &record.Classic{SessionTimeout: m.SessionTimeout, Protocols: m.Protocols},
		})
		g.write(s, record.KindTarget, m.ID, &record.Target{Partitions: has})
		g.write(s, record.KindCurrent, m.ID, &record.Current{Epoch: generation, Previous: generation, Assigned: has.Assigned(generation)})
		g.restart(g.members[m.ID], s.Settings, s.Now)
	}
	g.write(s, record.KindTargetEpoch, "", &record.TargetEpoch{Epoch: generation, Time: s.Now.UnixMilli()})
	g.write(s, record.KindEpoch, "", &record.Epoch{Epoch: generation, Hash: g.hash(s.Topics)})
	return g, nil
}

func notUpgraded(id, why string) *Refusal {
	return refuse(errcode.GroupIDNotFound, "Cannot upgrade classic group %.60s to consumer group because %s.", id, why)
}

// BecomesClassic reports whether the group has only classic members and may become a classic group.
func (g *Group) BecomesClassic(settings *Settings) bool {
	if g.Len() == 0 || g.classic < g.Len() || !settings.Downgrade || g.Len() > settings.ClassicMaxSize {
		return false
	}
	for _, members := range g.offered {
		if members == g.Len() {
			return true // all members support this protocol
		}
	}
	return false
}

// Classic returns the members in the form of a classic group, with their current assignments. settled reports whether all
// of them have their targets, so that no rebalance is needed.
func (g *Group) Classic(s *Step) (members []ClassicMember, settled bool) {
	settled = true
	for _, m := range g.sorted() {
		if m.sub == nil {
			continue
		}
		c, at := m.sub.Classic, m.at()
		members = append(members, ClassicMember{
			ID: m.id, InstanceID: m.sub.InstanceID, Client: Client{ID: m.sub.ClientID, Host: m.sub.ClientHost}, RebalanceTimeout: m.sub.RebalanceTimeout,
			SessionTimeout: c.SessionTimeout, Protocols: c.Protocols, Subscription: c.Protocols[0].Metadata,
			Assignment: classicAssignment(s.Topics, at.Assigned.Union(at.Revoking), c.Protocols[0].Metadata),
			Epoch:      at.Epoch,
		})
		settled = settled && at.State == record.Stable && at.Epoch == g.Epoch() && g.targetEpoch() == g.Epoch()
	}
	return members, settled
}

// Delete removes all records of the group. The group's own record must be the last one.
func (g *Group) Delete(s *Step) {
	for _, m := range g.sorted() {
		g.drop(s, m)
	}
	for regex := range g.regexes {
		g.write(s, record.KindRegex, regex, nil)
	}
	if g.target != nil {
		g.write(s, record.KindTargetEpoch, "", nil)
	}
	if g.epoch != nil {
		g.write(s, record.KindEpoch, "", nil)
	}
}
