package consumer

import (
	"cmp"
	"slices"

	"millrace/broker/coordinator/group/record"
)

// Replay applies a record of the log to a group that is being loaded. Records may come in any order, and tombstones may
// be for missing keys.
func (g *Group) Replay(k record.Key, value []byte) error {
	var v record.Value
	if value != nil {
		var err error
		if v, err = record.DecodeValue(k, value); err != nil {
			return err
		}
	}
	g.apply(k, v)
	return nil
}

// Loaded must be called after Replay. The log may end within a step after a crash; Loaded then repairs the state.
func (g *Group) Loaded(s *Step) {
	g.owners = map[partition]*member{}
	var gone []*member
	for _, m := range g.byEpoch() {
		if m.sub == nil || g.claimed(m) {
			gone = append(gone, m)
			continue
		}
		g.own(m, true)
		g.restart(m, s.Settings, s.Now)
	}
	at, joined := len(s.Records), g.Len()
	for _, m := range gone {
		g.drop(s, m)
	}
	for regex := range g.regexes {
		g.forgetMatch(s, regex)
	}
	g.mixed = g.Epoch() != g.targetEpoch() // the log may end within an assignment
	g.refresh(s, at, g.Len() < joined || !g.complete(s))
	g.assign(s)
}

// Records returns all records of the group, in no order.
func (g *Group) Records() map[record.Key]record.Value {
	all := map[record.Key]record.Value{}
	add := func(kind record.Kind, of string, v record.Value) {
		if v != nil {
			all[record.Key{Kind: kind, Group: g.id, Of: of}] = v
		}
	}
	add(record.KindEpoch, "", record.OrNil(g.epoch))
	add(record.KindTargetEpoch, "", record.OrNil(g.target))
	for regex, x := range g.regexes {
		add(record.KindRegex, regex, x)
	}
	for id, m := range g.members {
		add(record.KindMember, id, record.OrNil(m.sub))
		add(record.KindTarget, id, record.OrNil(m.target))
		add(record.KindCurrent, id, record.OrNil(m.current))
	}
	return all
}

// byEpoch returns the members, the highest epoch first.
func (g *Group) byEpoch() []*member {
	list := g.sorted()
	slices.SortStableFunc(list, func(a, b *member) int { return cmp.Compare(b.at().Epoch, a.at().Epoch) })
	return list
}

// claimed reports whether a member with a higher epoch owns one of this member's partitions. This member must then join
// again.
func (g *Group) claimed(m *member) bool {
	c := m.at()
	for _, a := range [...]record.Assignment{c.Assigned, c.Revoking} {
		taken, _ := a.Split(func(topic record.TopicID, index int32) bool { return g.owners[partition{topic, index}] != nil })
		if len(taken) > 0 {
			return true
		}
	}
	return false
}

// complete reports whether the targets have all subscribed partitions. They may not if the log ends while a member is
// replaced, which does not begin a new epoch.
func (g *Group) complete(s *Step) bool {
	if g.Len() == 0 || g.Epoch() != g.targetEpoch() {
		return true // no members, or a new assignment will follow
	}
	have := 0
	for _, m := range g.members {
		have += m.wants().Len()
	}
	return have == g.partitions(s.Topics)
}
