package streams

import (
	"cmp"
	"slices"
	"time"

	"millrace/broker/coordinator/group/record"
)

// Replay applies a record of the log to a group that is being loaded. Records may come in any order, and tombstones may be for missing
// keys.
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
	g.remember(s)
	// Members have the endpoint epoch of the last coordinator. An equal epoch here would make them keep their old list.
	if g.places.epoch > 0 {
		g.places.epoch = int32(s.Now.Unix() & 0x3fffffff)
	}
	var gone []*member
	for _, m := range g.byEpoch() {
		if m.sub == nil || g.topology == nil || g.claimed(m) {
			gone = append(gone, m)
			continue
		}
		g.restart(m, s.Settings, s.Now)
	}
	at, joined := len(s.Records), g.joined
	for _, m := range gone {
		g.drop(s, m)
	}
	g.refresh(s, at, g.joined < joined)
	g.assign(s)
}

// byEpoch returns the members, the highest epoch first.
func (g *Group) byEpoch() []*member {
	list := g.sorted()
	slices.SortStableFunc(list, func(a, b *member) int { return cmp.Compare(b.at().Epoch, a.at().Epoch) })
	return list
}

// claimed reports whether a member with a higher epoch, or with the same epoch and a lower id, also has one of this member's active
// tasks. This happens if compaction rewrites the log during the load, and the loader misses the record of the revocation. This member
// must then join again.
func (g *Group) claimed(m *member) bool {
	c := m.at()
	return slices.ContainsFunc(slices.Concat(c.Assigned.Active, c.Revoking.Active), func(t record.Task) bool {
		return slices.ContainsFunc(g.holders.of(t), func(h holder) bool {
			return h.active && h.m != m && (h.m.at().Epoch > c.Epoch || h.m.at().Epoch == c.Epoch && h.m.id < m.id)
		})
	})
}

// Tick removes the members with an expired deadline, all in one step. If there are none it computes an assignment that is due.
func (g *Group) Tick(s *Step) {
	g.remember(s)
	g.wake = time.Time{}
	var gone []*member
	for _, m := range g.members {
		switch at := m.first(); {
		case at.IsZero():
		case s.Now.Before(at):
			g.wakeAt(at)
		default:
			gone = append(gone, m)
		}
	}
	if len(gone) > 0 {
		slices.SortFunc(gone, byID)
		g.remove(s, gone...)
		return
	}
	g.assign(s)
}

func (d *deadlines) first() time.Time {
	if d.revoke.IsZero() || !d.session.IsZero() && d.session.Before(d.revoke) {
		return d.session
	}
	return d.revoke
}

// Delete removes all records of the group, the epoch record last.
func (g *Group) Delete(s *Step) {
	for _, m := range g.sorted() {
		g.drop(s, m)
	}
	for _, r := range [...]struct {
		kind  record.Kind
		there bool
	}{{record.KindStreamsTargetEpoch, g.target != nil}, {record.KindTopology, g.topology != nil}, {record.KindStreamsEpoch, g.epoch != nil}} {
		if r.there {
			g.write(s, r.kind, "", nil)
		}
	}
}

// Records returns all records of the group by key.
func (g *Group) Records() map[record.Key]record.Value {
	all := map[record.Key]record.Value{}
	add := func(kind record.Kind, of string, v record.Value) {
		if v != nil {
			all[record.Key{Kind: kind, Group: g.id, Of: of}] = v
		}
	}
	add(record.KindStreamsEpoch, "", record.OrNil(g.epoch))
	add(record.KindStreamsTargetEpoch, "", record.OrNil(g.target))
	add(record.KindTopology, "", record.OrNil(g.topology))
	for id, m := range g.members {
		add(record.KindStreamsMember, id, record.OrNil(m.sub))
		add(record.KindStreamsTarget, id, record.OrNil(m.target))
		add(record.KindStreamsCurrent, id, record.OrNil(m.current))
	}
	return all
}
