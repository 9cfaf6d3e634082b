package group

import (
	"maps"
	"slices"
	"strings"
)

// offsetTable has the committed offsets of all groups of a machine. They are separate from the groups because they must
// survive a change of the group's type, which deletes the group and creates a new one.
type offsetTable struct {
	byGroup map[string]groupOffsets
	readers map[string]map[string]struct{} // for each topic, the groups that have an offset in it
}

func newOffsetTable() offsetTable {
	return offsetTable{byGroup: map[string]groupOffsets{}, readers: map[string]map[string]struct{}{}}
}

// groupOffsets has the offsets of one group by topic and partition.
//
// Invariant: each topic has at least one offset.
type groupOffsets map[string]map[int32]offset

func (t offsetTable) get(k offsetKey) (offset, bool) {
	o, ok := t.byGroup[k.group][k.topic][k.partition]
	return o, ok
}

func (t offsetTable) put(k offsetKey, o offset) {
	of := t.byGroup[k.group]
	if of == nil {
		of = groupOffsets{}
		// Clone the keys, because they must not refer to the request's memory.
		t.byGroup[strings.Clone(k.group)] = of
	}
	partitions := of[k.topic]
	if partitions == nil {
		partitions = map[int32]offset{}
		topic := strings.Clone(k.topic)
		if of[topic] = partitions; t.readers[topic] == nil {
			t.readers[topic] = map[string]struct{}{}
		}
		t.readers[topic][strings.Clone(k.group)] = struct{}{}
	}
	partitions[k.partition] = o
}

func (t offsetTable) drop(k offsetKey) {
	of := t.byGroup[k.group]
	partitions := of[k.topic]
	delete(partitions, k.partition)
	if len(partitions) > 0 {
		return
	}
	delete(of, k.topic)
	if len(of) == 0 {
		delete(t.byGroup, k.group)
	}
	if delete(t.readers[k.topic], k.group); len(t.readers[k.topic]) == 0 {
		delete(t.readers, k.topic)
	}
}

// groupsOf returns the groups that have an offset in one of the topics, sorted.
func (t offsetTable) groupsOf(topics map[string]bool) []string {
	groups := map[string]struct{}{}
	for topic := range topics {
		maps.Copy(groups, t.readers[topic])
	}
	return slices.Sorted(maps.Keys(groups))
}

// keys returns the keys of a group's offsets for one topic, sorted.
func (t offsetTable) keys(group, topic string) []offsetKey {
	partitions := slices.Sorted(maps.Keys(t.byGroup[group][topic]))
	keys := make([]offsetKey, len(partitions))
	for i, p := range partitions {
		keys[i] = offsetKey{group, topic, p}
	}
	return keys
}

// topics returns the topics that a group has offsets for, sorted.
func (t offsetTable) topics(group string) []string { return slices.Sorted(maps.Keys(t.byGroup[group])) }

// offsetUndo is the state of an offset before the current call.
type offsetUndo struct {
	key offsetKey
	was offset
	had bool
}

// commitOffset sets an offset and writes its record.
func (s *Machine) commitOffset(k offsetKey, o offset) {
	s.rememberOffset(k)
	s.supersede(k)
	s.offsets.put(k, o)
	const fixedBytes = 64 // enough for the numbers and lengths of key and value, so that both take one allocation
	key := appendOffsetKey(make([]byte, 0, fixedBytes+len(k.group)+len(k.topic)+len(o.metadata)), k)
	s.write(Record{Key: slices.Clip(key), Value: appendOffsetValue(key[len(key):], o)})
}

// forgetOffset deletes an offset and writes its tombstone.
func (s *Machine) forgetOffset(k offsetKey) {
	s.rememberOffset(k)
	s.supersede(k)
	s.offsets.drop(k)
	s.write(Record{Key: appendOffsetKey(nil, k)})
}

// forgetTopic deletes the offsets of a group for one topic.
func (s *Machine) forgetTopic(group, topic string) {
	for _, k := range s.offsets.keys(group, topic) {
		s.forgetOffset(k)
	}
}

func (s *Machine) rememberOffset(k offsetKey) {
	was, had := s.offsets.get(k)
	s.offsetsBefore = append(s.offsetsBefore, offsetUndo{k, was, had})
}

// takeBackOffsets undoes changes of offsets.
func (s *Machine) takeBackOffsets(changes []offsetUndo) {
	for _, u := range slices.Backward(changes) {
		if u.had {
			s.offsets.put(u.key, u.was)
		} else {
			s.offsets.drop(u.key)
		}
	}
}
