package group

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"millrace/broker/coordinator/group/record"
)

// Mirrors says which topics are copies of another cluster's, the source.
type Mirrors interface {
	// Copied reports whether a mirror has created a topic. That remains true after the switch.
	Copied(topic string) bool
	// Followed reports whether the offsets in a topic follow the source, for groups that have not moved.
	Followed(topic string) bool
}

// mirroredTopic is the state of a group in a topic that a mirror has created.
type mirroredTopic struct {
	move *record.Move // nil if the group has not moved

	// These are in no record.
	readAt    time.Time      // when the newest complete read that was copied began
	removedAt time.Time      // the same for the newest one that has removed offsets
	beyond    []SourceOffset // SourceOffsets.Beyond of the read at readAt
}

// setMirrored sets the state of a group in a topic. The zero value removes it.
func (s *Machine) setMirrored(group, topic string, t mirroredTopic) {
	topics := s.mirrored[group]
	switch {
	case t.move == nil && t.readAt.IsZero():
		if delete(topics, topic); len(topics) == 0 {
			delete(s.mirrored, group)
		}
	case topics == nil:
		s.mirrored[strings.Clone(group)] = map[string]mirroredTopic{strings.Clone(topic): t}
	default:
		topics[strings.Clone(topic)] = t
	}
}

// changeMirrored is setMirrored as a part of the current call. It writes the record of a move that has changed.
func (s *Machine) changeMirrored(group, topic string, t mirroredTopic) {
	was := s.mirrored[group][topic]
	s.setMirrored(group, topic, t)
	s.onReject(func(s *Machine) { s.setMirrored(group, topic, was) })
	if t.move == was.move {
		return
	}
	r := Record{Key: record.Key{Kind: record.KindMove, Group: group, Of: topic}.Append(nil)}
	if t.move != nil {
		r.Value = t.move.Append(nil)
	}
	s.write(r)
}

func (s *Machine) replayMove(k record.Key, value []byte) error {
	var t mirroredTopic
	if value != nil {
		v, err := record.DecodeValue(k, value)
		if err != nil {
			return fmt.Errorf("move of group %q: %w", k.Group, err)
		}
		t.move = v.(*record.Move)
	}
	s.setMirrored(k.Group, k.Of, t)
	return nil
}

// moveOf returns the move of a group for the topic that has a name now, or nil.
func (s *Machine) moveOf(group, topic string) *record.Move {
	if m := s.mirrored[group][topic].move; m != nil && m.Topic == s.cfg.TopicID(topic) {
		return m
	}
	return nil
}

// Moved reports whether a group has moved here for a topic: it has committed an offset, or acknowledged a record.
func (s *Machine) Moved(group, topic string) bool { return s.moveOf(group, topic) != nil }

// wouldMove returns the move that a commit of a group in a topic would be now, or nil if it would be none.
func (s *Machine) wouldMove(group, topic string) *record.Move {
	if mirrors := s.cfg.Mirrors(); mirrors == nil || !mirrors.Copied(topic) || s.Moved(group, topic) {
		return nil
	}
	m := &record.Move{Topic: s.cfg.TopicID(topic)}
	atSource := s.positions(group, topic)
	for _, o := range s.mirrored[group][topic].beyond { // they must not pass for new commits when the source's log reaches them
		atSource[o.Partition] = o.Offset
	}
	for partition, at := range atSource {
		if partition >= record.MovePartitionsMax {
			continue
		}
		for len(m.Offsets) <= int(partition) {
			m.Offsets = append(m.Offsets, -1)
		}
		m.Offsets[partition] = at
	}
	return m
}

// noteMove stores the result of wouldMove.
func (s *Machine) noteMove(group, topic string, m *record.Move) {
	if m != nil {
		s.changeMirrored(group, topic, mirroredTopic{move: m})
	}
}

// beforeCommit moves a group if this is its first commit in a topic that a mirror has created.
func (s *Machine) beforeCommit(group, topic string) {
	s.noteMove(group, topic, s.wouldMove(group, topic))
}

// positions returns the committed offsets of a group in a topic by partition, or the start offsets of a share group.
func (s *Machine) positions(group, topic string) map[int32]int64 {
	topicID := s.cfg.TopicID(topic)
	if g := s.shares[group]; g != nil {
		return g.Starts(topicID)
	}
	all := make(map[int32]int64, len(s.offsets.byGroup[group][topic]))
	for partition, o := range s.offsets.byGroup[group][topic] {
		if o.of(topicID) {
			all[partition] = o.offset
		}
	}
	return all
}

// forgetMoves removes the moves of a group for the topics in which it has no offsets any more, so that their copy resumes.
func (s *Machine) forgetMoves(group string) {
	if len(s.mirrored[group]) == 0 || s.hasUnstable(group) {
		return
	}
	g := s.shares[group]
	for _, topic := range slices.Sorted(maps.Keys(s.mirrored[group])) {
		if len(s.offsets.byGroup[group][topic]) == 0 && (g == nil || !g.HasState(s.cfg.TopicID(topic))) {
			s.changeMirrored(group, topic, mirroredTopic{})
		}
	}
}

// follows reports whether the offsets of a group in a topic follow the source.
func (s *Machine) follows(group, topic string) bool {
	mirrors := s.cfg.Mirrors()
	return mirrors != nil && mirrors.Followed(topic) && !s.Moved(group, topic)
}

// renewals is how often a copied offset that does not change is written again within the retention time. Most of that time is
// therefore left when the mirror stops.
const renewals = 8

// renewCopied keeps the copied offsets of a group in a topic from expiring.
func (s *Machine) renewCopied(group, topic string) {
	nowMs := s.now.UnixMilli()
	for _, k := range s.offsets.keys(group, topic) {
		if o, _ := s.offsets.get(k); nowMs-o.commitTimestampMs >= s.cfg.OffsetsRetention.Milliseconds()/renewals {
			o.commitTimestampMs = nowMs
			s.commitOffset(k, o)
		}
	}
}

// MirroredTopic is a topic that a mirror has created, and in which a group has offsets.
type MirroredTopic struct {
	Topic string
	Moved bool
}

// MirroredTopics returns the topics of a group that a mirror has created, sorted by name.
func (s *Machine) MirroredTopics(group string) (topics []MirroredTopic) {
	mirrors := s.cfg.Mirrors()
	if mirrors == nil {
		return nil
	}
	names := s.offsets.topics(group)
	for name, t := range s.mirrored[group] {
		if t.move != nil {
			names = append(names, name)
		}
	}
	if g := s.shares[group]; g != nil {
		for _, t := range s.shareStarts(g) {
			names = append(names, t.Topic)
		}
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if mirrors.Copied(name) {
			topics = append(topics, MirroredTopic{name, s.Moved(group, name)})
		}
	}
	return topics
}

// GroupIDs returns the ids of all groups, sorted.
func (s *Machine) GroupIDs() []string { return s.groupIDs() }

// Positions returns the committed offsets of a group in a topic, or the start offsets of a share group, sorted by partition.
func (s *Machine) Positions(group, topic string) (all []Commit) {
	positions := s.positions(group, topic)
	for _, partition := range slices.Sorted(maps.Keys(positions)) {
		all = append(all, Commit{Partition: partition, Offset: positions[partition]})
	}
	return all
}

// Occupied reports whether a group has members, or has given an id to one that is about to join.
func (s *Machine) Occupied(group string) bool {
	g := s.anyGroup(group)
	return g != nil && (g.hasMembers() || g.expectsMembers())
}
