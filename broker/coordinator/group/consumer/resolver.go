package consumer

import (
	"bytes"
	"encoding/binary"
	"slices"

	"millrace/broker/coordinator/group/record"
)

// resolver turns subscriptions into the topic ids that an assignor needs. It looks up each name once. Subscriptions with the same
// existing topics get the same slice, also if they differ in other names or in their expressions.
type resolver struct {
	topics     Topics
	regexes    map[string]*record.Regex
	partitions map[record.TopicID]int32 // of the topics that were found

	found   []record.TopicID
	indexes map[string]int              // index in found by name; -1 if the topic does not exist
	lists   map[string][]record.TopicID // by the encoded indexes of their topics
	done    map[*subscription][]record.TopicID
	key     []byte
}

func newResolver(topics Topics, regexes map[string]*record.Regex) *resolver {
	return &resolver{
		topics: topics, regexes: regexes, partitions: map[record.TopicID]int32{},
		indexes: map[string]int{}, lists: map[string][]record.TopicID{}, done: map[*subscription][]record.TopicID{},
	}
}

// ids returns the ids of a subscription's existing topics, ascending.
func (r *resolver) ids(sub *subscription) []record.TopicID {
	ids, ok := r.done[sub]
	if ok {
		return ids
	}
	r.key = r.key[:0]
	r.addToKey(sub.topics)
	if x := r.regexes[sub.regex]; x != nil {
		r.addToKey(x.Topics)
	}
	if ids, ok = r.lists[string(r.key)]; !ok {
		ids = make([]record.TopicID, 0, len(r.key)/4)
		for index := range slices.Chunk(r.key, 4) {
			ids = append(ids, r.found[binary.BigEndian.Uint32(index)])
		}
		slices.SortFunc(ids, func(a, b record.TopicID) int { return bytes.Compare(a[:], b[:]) })
		ids = slices.Compact(ids)
		r.lists[string(r.key)] = ids
	}
	r.done[sub] = ids
	return ids
}

// addToKey appends the indexes of the names that exist to key.
func (r *resolver) addToKey(names []string) {
	for _, name := range names {
		index, known := r.indexes[name]
		if !known {
			index = -1
			if id, partitions, ok := r.topics.Topic(name); ok {
				index, r.found, r.partitions[id] = len(r.found), append(r.found, id), partitions
			}
			r.indexes[name] = index
		}
		if index >= 0 {
			r.key = binary.BigEndian.AppendUint32(r.key, uint32(index))
		}
	}
}
