package group

import (
	"fmt"

	"millrace/broker/coordinator/group/consumer"
	"millrace/broker/protocol/errcode"
)

// upgraded returns a new group of KIP-848 for the first member of that protocol. It takes over the members of a classic
// group, if their assignments contain only partitions. It does not change the machine.
func (s *Machine) upgraded(st *consumer.Step, id string, old *group) (*consumer.Group, *consumer.Refusal) {
	if old == nil {
		return consumer.New(id), nil
	}
	refuse := func(why string) (*consumer.Group, *consumer.Refusal) {
		return nil, &consumer.Refusal{Code: errcode.GroupIDNotFound, Message: fmt.Sprintf("Cannot upgrade classic group %.60s to consumer group because %s.", id, why)}
	}
	switch {
	case len(old.members) == 0:
	case !s.cfg.Upgrade:
		return refuse("the online upgrade is disabled")
	case !old.usesConsumerProtocol():
		return refuse("the group does not use the consumer embedded protocol")
	case len(old.members) > st.Settings.MaxSize:
		return refuse("the group size exceeds the consumer group maximum size")
	}
	members := make([]consumer.ClassicMember, 0, len(old.members))
	for _, m := range old.members {
		cm := consumer.ClassicMember{
			ID: m.id, Client: m.client, RebalanceTimeout: m.rebalanceTimeoutMs, SessionTimeout: m.sessionTimeoutMs,
			Protocols: m.protocols, Subscription: m.protocols[0].Metadata, Assignment: m.assignment,
		}
		if m.instanceID != nil {
			cm.InstanceID = *m.instanceID
		}
		if old.protocol != nil { // nil before the first generation
			if metadata, ok := m.metadata(*old.protocol); ok {
				cm.Subscription = metadata
			}
		}
		members = append(members, cm)
	}
	return consumer.Upgrade(st, id, old.generation, members)
}

// adopt adds a new group of KIP-848 to the machine.
func (s *Machine) adopt(g *consumerGroup) {
	s.consumers[g.ID()] = g
	s.onReject(func(s *Machine) {
		s.timers.disarm(g.timer)
		delete(s.consumers, g.ID())
	})
}

// retire removes a classic group whose members are now in a group of KIP-848. Members with waiting requests must join
// again.
func (s *Machine) retire(g *group) {
	for _, m := range g.members {
		s.completeJoin(g, m, joinError(m.id, errcode.RebalanceInProgress))
		s.completeSync(m, syncError(errcode.RebalanceInProgress))
	}
	state, previous := g.state, g.previous
	s.write(Record{Key: appendGroupKey(nil, g.id)})
	s.drop(g)
	s.onReject(func(s *Machine) { s.revive(g, state, previous) })
}

// revive restores a classic group. Members with waiting requests were told to join again.
func (s *Machine) revive(g *group, state, previous State) {
	s.groups[g.id] = g
	g.state, g.previous = state, previous
	for _, m := range g.members {
		s.touch(m)
	}
	switch state {
	case PreparingRebalance:
		s.armJoin(g, g.rebalanceTimeout())
	case CompletingRebalance:
		s.prepareRebalance(g)
	default:
		if len(g.pendingSync) > 0 {
			s.timers.arm(g.syncTimer, s.now.Add(g.rebalanceTimeout()))
		}
	}
}

// downgrade converts a group of KIP-848 with only classic members into a classic group. left must be set if a member has
// left. settled reports whether every member has its assigned partitions, so that no rebalance is needed.
func (s *Machine) downgrade(g *consumerGroup, left bool) (classic *group, settled bool) {
	st := s.step(g.ID())
	members, settled := g.Classic(st)
	settled = settled && !left
	classic = newGroup(g.ID(), s.now)
	classic.generation, classic.protocolType = g.Epoch(), consumer.ClassicProtocol
	for i := range members {
		cm := &members[i]
		m := &member{
			id: cm.ID, client: cm.Client, rebalanceTimeoutMs: cm.RebalanceTimeout, sessionTimeoutMs: cm.SessionTimeout,
			protocols: cm.Protocols, assignment: cm.Assignment, epoch: cm.Epoch,
		}
		if cm.InstanceID != "" {
			m.instanceID = &cm.InstanceID
		}
		s.giveSession(classic, m)
		classic.add(m)
		s.touch(m)
	}
	if !settled {
		classic.leader = "" // see restore
	}
	protocol := classic.selectProtocol()
	classic.protocol, classic.state = &protocol, Stable
	classic.updateSubscribed()

	s.groups[classic.id] = classic
	s.onReject(func(s *Machine) {
		for _, m := range classic.members { // the member whose join made the group classic may wait
			s.completeJoin(classic, m, joinError("", s.rejectCode))
		}
		s.drop(classic)
	})
	s.write(classic.record())
	classic.leader = classic.members[0].id
	g.Delete(st)
	s.include(g, st)
	s.forgetConsumers(g)
	return classic, settled
}
