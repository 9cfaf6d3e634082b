package consumer

import (
	"bytes"
	"slices"

	"millrace/broker/coordinator/group/record"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// classicSubscription is the subscription of a consumer with the classic protocol (ConsumerProtocolSubscription.json).
type classicSubscription struct {
	topics []string           // ascending
	has    map[string][]int32 // partitions that it owns while it joins, from version 1 on
	rack   string
}

// TopicLists decodes the lists of topics in the subscriptions of classic members. The members of a group usually send equal lists, and
// a list that equals the previous one is not decoded again. The zero value is ready for use.
type TopicLists struct {
	encoded []byte
	names   []string
}

// Read reads a list, and returns its distinct names in ascending order. repeated reports whether the previous list was the same.
func (l *TopicLists) Read(r *record.Reader) (names []string, repeated bool) {
	from := *r
	if peek := from; l.encoded != nil && bytes.Equal(peek.Take(len(l.encoded)), l.encoded) {
		*r = peek
		return l.names, true
	}
	names = r.Texts()
	if r.Failed() {
		return nil, false
	}
	slices.Sort(names)
	l.encoded, l.names = from.Take(from.Left()-r.Left()), slices.Compact(names)
	return l.names, false
}

// readSubscription decodes versions 0 to 3, and the known fields of later ones.
func readSubscription(metadata []byte, lists *TopicLists) (s classicSubscription, ok bool) {
	r := record.NewReader(metadata)
	version := r.Int16()
	s.topics, _ = lists.Read(&r)
	if n := r.Int32(); n >= 0 { // user data; a negative length means null
		r.Take(int(n))
	}
	if version >= 1 && r.Left() > 0 {
		s.has = map[string][]int32{}
		for range r.ArrayLen() {
			topic := r.Text()
			s.has[topic] = append(s.has[topic], r.Int32s()...)
			if r.Failed() {
				break
			}
		}
	}
	if version >= 2 && r.Left() > 0 {
		r.Int32() // generation
	}
	if version >= 3 && r.Left() > 0 {
		s.rack = r.OptionalText()
	}
	return s, version >= 0 && !r.Failed()
}

// owned returns the partitions that the consumer claims to own, by topic id.
func (s *classicSubscription) owned(t Topics) record.Assignment { return withIDs(t, s.has) }

// withIDs replaces topic names by ids. It omits topics and partitions that do not exist.
func withIDs(t Topics, lists map[string][]int32) record.Assignment {
	ids := make(map[record.TopicID][]int32, len(lists))
	for name, list := range lists {
		if id, partitions, ok := t.Topic(name); ok {
			ids[id] = slices.DeleteFunc(slices.Clone(list), func(p int32) bool { return p < 0 || p >= partitions })
		}
	}
	return record.Set(ids)
}

// readAssignment decodes an assignment by a leader of the classic protocol. custom reports whether the leader's assignor
// has added its own data, which this coordinator could not provide.
func readAssignment(t Topics, assignment []byte) (a record.Assignment, custom, ok bool) {
	if len(assignment) == 0 {
		return nil, false, true
	}
	r := record.NewReader(assignment)
	version := r.Int16()
	lists := map[string][]int32{}
	for range r.ArrayLen() {
		topic := r.Text()
		lists[topic] = append(lists[topic], r.Int32s()...)
		if r.Failed() {
			break
		}
	}
	n := r.Int32()
	if n > 0 {
		r.Take(int(n))
	}
	return withIDs(t, lists), n > 0, version >= 0 && !r.Failed()
}

// classicAssignment encodes an assignment for a consumer with this subscription, in the same version.
func classicAssignment(t Topics, a record.Assignment, subscription []byte) []byte {
	r := record.NewReader(subscription)
	m := kmsg.NewConsumerMemberAssignment()
	m.Version = r.Int16()
	for _, p := range a {
		if name, ok := t.Name(p.Topic); ok {
			mt := kmsg.NewConsumerMemberAssignmentTopic()
			mt.Topic, mt.Partitions = name, p.List
			m.Topics = append(m.Topics, mt)
		}
	}
	return m.AppendTo(nil)
}
