package group

import (
	"maps"
	"slices"
	"time"
)

const (
	// missedDeletionsDelay lets the metadata of a new coordinator catch up, so that it does not take a new topic for a deleted one.
	missedDeletionsDelay = time.Second
	// refusedDeletionsDelay is the pause after a step that the log has refused.
	refusedDeletionsDelay = 10 * time.Second
)

// TopicDeletion is the removal of the offsets of deleted topics from one Machine, so that they are not used for new topics with the same
// names. It takes several steps if there are many, and other requests are served between them.
type TopicDeletion struct {
	deleted map[string]bool
	begun   bool
	pending []offsetKey // offsets of the deleted topics in open transactions
	groups  []string    // groups that have not been visited: those with offsets in the topics, and all share groups
	group   string      // the group visited last
	topics  []string    // its deleted topics that still have offsets
}

// NewTopicDeletion returns a deletion that has not begun.
func NewTopicDeletion(topics []string) *TopicDeletion {
	d := &TopicDeletion{deleted: make(map[string]bool, len(topics))}
	for _, name := range topics {
		d.deleted[name] = true
	}
	return d
}

// Done reports whether no step is left.
func (d *TopicDeletion) Done() bool {
	return d.begun && len(d.pending)+len(d.groups)+len(d.topics) == 0
}

// DeleteTopics runs the next step of a deletion. If the log refuses it, the Machine removes its offsets later.
func (s *Machine) DeleteTopics(d *TopicDeletion) Effects {
	s.begin(s.now)
	s.stepDeletion(d)
	return s.take()
}

// missedDeletions finds the topics that were deleted while the Machine was not loaded, or while its log took no records.
type missedDeletions struct {
	timer   *timer
	running *TopicDeletion // nil between two searches
}

// missingTopics returns the topics that have offsets and no longer exist. An offset without a topic id proves nothing, because
// Config.TopicID may not know any.
func (s *Machine) missingTopics() []string {
	missing, unknown := map[string]bool{}, [16]byte{}
	for topic, groups := range s.offsets.readers {
		if s.cfg.TopicID(topic) != unknown {
			continue
		}
		for group := range groups {
			for _, o := range s.offsets.byGroup[group][topic] {
				if o.topicID != unknown {
					missing[topic] = true
				}
			}
		}
	}
	for _, open := range s.pending.open {
		for k, o := range open.offsets {
			if o.topicID != unknown && s.cfg.TopicID(k.topic) == unknown {
				missing[k.topic] = true
			}
		}
	}
	return slices.Collect(maps.Keys(missing))
}

// catchUpDeletions runs one step of the removal of their offsets.
func (s *Machine) catchUpDeletions() {
	m := &s.missed
	if m.running == nil {
		m.running = NewTopicDeletion(s.missingTopics())
	}
	if s.stepDeletion(m.running); m.running.Done() {
		m.running = nil
	} else {
		s.timers.arm(m.timer, s.now)
	}
}

func (s *Machine) stepDeletion(d *TopicDeletion) {
	s.onReject(func(s *Machine) {
		s.missed.running = nil
		s.timers.arm(s.missed.timer, s.now.Add(refusedDeletionsDelay))
	})
	if !d.begun {
		d.begun, d.groups = true, slices.Concat(s.offsets.groupsOf(d.deleted), slices.Sorted(maps.Keys(s.shares)))
		d.pending = s.pending.keysOf(d.deleted)
	}
	for visits := 0; !d.Done() && visits < sweepVisitsMax && len(s.fx.Records) < sweepRecordsMax; visits++ {
		if len(d.pending) > 0 {
			s.forgetPendingOffset(d.pending[0])
			d.pending = d.pending[1:]
			continue
		}
		if len(d.topics) > 0 {
			s.forgetTopic(d.group, d.topics[0])
			d.topics = d.topics[1:]
			continue
		}
		d.group, d.groups = d.groups[0], d.groups[1:]
		if g := s.shares[d.group]; g != nil {
			visits += s.forgetSharesOfDeletedTopics(g)
		}
		for topic := range s.offsets.byGroup[d.group] {
			if visits++; d.deleted[topic] {
				d.topics = append(d.topics, topic)
			}
		}
		slices.Sort(d.topics)
	}
}

// forgetPendingOffset deletes an offset that was pending when a deletion began. Its transaction may have ended since.
func (s *Machine) forgetPendingOffset(k offsetKey) {
	if _, committed := s.offsets.get(k); committed || s.unstable(k) {
		s.forgetOffset(k)
	}
}
