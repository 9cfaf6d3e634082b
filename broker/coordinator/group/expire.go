package group

import (
	"maps"
	"slices"
)

const (
	// These limit one step of a pass over all groups, because the Runner's lock is held meanwhile. A visit is a look at one offset or
	// topic.
	sweepRecordsMax = 1000
	sweepGroupsMax  = 1000
	sweepVisitsMax  = 50_000
)

// expireOffsets runs one step of the search for expired offsets (KIP-211). A group without members is deleted with its
// last offset.
func (s *Machine) expireOffsets() {
	s.forgetEnded()
	if len(s.sweep) == 0 {
		if !s.cfg.TrustsClock() {
			s.timers.arm(s.sweepTimer, s.now.Add(s.cfg.OffsetsCheckInterval))
			return
		}
		s.sweep = s.groupIDs()
		for _, id := range slices.Sorted(maps.Keys(s.mirrored)) {
			if s.anyGroup(id) == nil { // its only commit was aborted
				s.sweep = append(s.sweep, id)
			}
		}
	}
	visits := 0
	for range sweepGroupsMax {
		if len(s.sweep) == 0 || visits >= sweepVisitsMax || len(s.fx.Records) >= sweepRecordsMax {
			break
		}
		id := s.sweep[0]
		s.sweep = s.sweep[1:]
		visits += s.sweepGroup(id)
		s.forgetMoves(id)
	}
	if len(s.sweep) > 0 {
		s.timers.arm(s.sweepTimer, s.now)
		return
	}
	s.sweep = nil
	s.timers.arm(s.sweepTimer, s.now.Add(s.cfg.OffsetsCheckInterval))
}

// sweepGroup deletes what has expired of a group. It returns the number of topics and offsets that it has visited.
func (s *Machine) sweepGroup(id string) (visits int) {
	if g := s.shares[id]; g != nil { // it never expires, but may have missed the deletion of a topic while it had no coordinator
		return s.forgetSharesOfDeletedTopics(g)
	}
	g := s.anyGroup(id)
	if g == nil {
		return 0
	}
	visits = s.expireGroup(id, g)
	if len(s.offsets.byGroup[id]) == 0 && !g.hasMembers() && !g.expectsMembers() && !s.hasUnstable(id) {
		g.delete(s)
	}
	return visits
}

// expireGroup deletes the expired offsets of a group. It returns the number of topics and offsets that it has visited.
func (s *Machine) expireGroup(id string, g anyGroup) (visits int) {
	since, ok := g.retainedSince()
	if !ok {
		return 0
	}
	nowMs, retentionMs := s.now.UnixMilli(), s.cfg.OffsetsRetention.Milliseconds()
	expired := func(o offset) bool {
		if o.expireTimestampMs >= 0 {
			return nowMs >= o.expireTimestampMs
		}
		return nowMs-since(o) >= retentionMs
	}
	for _, topic := range s.offsets.topics(id) {
		if visits++; g.subscribedTo(topic) {
			continue
		}
		visits += len(s.offsets.byGroup[id][topic])
		if s.follows(id, topic) {
			s.renewCopied(id, topic)
			continue
		}
		topicID := s.cfg.TopicID(topic)
		for _, k := range s.offsets.keys(id, topic) {
			if o, _ := s.offsets.get(k); (expired(o) || !o.of(topicID)) && !s.unstable(k) {
				s.forgetOffset(k)
			}
		}
	}
	return visits
}

// retainedSince implements anyGroup.
func (g *group) retainedSince() (func(offset) int64, bool) {
	byCommit := func(o offset) int64 { return o.commitTimestampMs }
	switch {
	case g.protocolType == "":
		return byCommit, true
	case g.state == Empty && g.stateTimestamp == -1:
		return byCommit, true
	case g.state == Empty:
		// Retention begins when the group becomes empty, because until then its members may need the offsets. For an
		// offset that is committed later, without members, it begins with the commit. (Kafka deletes it with the others.)
		return func(o offset) int64 { return max(g.stateTimestamp, o.commitTimestampMs) }, true
	case g.state == Stable && g.usesConsumerProtocol() && g.subscribedKnown:
		return byCommit, true // only offsets of topics without subscribers expire
	default:
		return nil, false
	}
}

// delete removes an empty group.
func (g *group) delete(s *Machine) {
	s.write(Record{Key: appendGroupKey(nil, g.id)})
	s.drop(g)
	s.onReject(func(s *Machine) {
		if s.groups[g.id] == nil {
			g.state = Empty
			s.groups[g.id] = g
		}
	})
}
