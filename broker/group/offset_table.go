package group

import (
	"maps"
	"slices"
	"strings"
)

// offsetTable has the committed offsets of all groups of a machine. They are separate from the groups because they must
// survive a change of the group's type, which deletes the group and creates a new one.
type offsetTable map[string]groupOffsets

// groupOffsets has the offsets of one group by topic and partition.
//
// Invariant: each topic has at least one offset.
type groupOffsets map[string]map[int32]offset

func (t offsetTable) get(k offsetKey) (offset, bool) {
	o, ok := t[k.group][k.topic][k.partition]
	return o, ok
}

func (t offsetTable) put(k offsetKey, o offset) {
	of := t[k.group]
	if of == nil {
		of = groupOffsets{}
		// Clone the keys, because they must not refer to the request's memory.
		t[strings.Clone(k.group)] = of
	}
	partitions := of[k.topic]
	if partitions == nil {
		partitions = map[int32]offset{}
		of[strings.Clone(k.topic)] = partitions
	}
	partitions[k.partition] = o
}

func (t offsetTable) drop(k offsetKey) {
	of := t[k.group]
	partitions := of[k.topic]
	delete(partitions, k.partition)
	if len(partitions) > 0 {
		return
	}
	delete(of, k.topic)
	if len(of) == 0 {
		delete(t, k.group)
	}
}

// keys returns the keys of a group's offsets for one topic, sorted.
func (t offsetTable) keys(group, topic string) []offsetKey {
	partitions := slices.Sorted(maps.Keys(t[group][topic]))
	keys := make([]offsetKey, len(partitions))
	for i, p := range partitions {
		keys[i] = offsetKey{group, topic, p}
	}
	return keys
}

// topics returns the topics that a group has offsets for, sorted.
func (t offsetTable) topics(group string) []string { return slices.Sorted(maps.Keys(t[group])) }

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
