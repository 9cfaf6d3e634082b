package replica

import (
	"sync"
	"unsafe"
)

// topicTable finds topics by name and by id. Every Produce and Fetch request looks into it, so a lookup writes nothing
// that other threads read: it takes no lock, not even one for reading. Set.mu must be held for changes.
type topicTable struct {
	names, ids sync.Map // of *Topic
}

func (t *topicTable) byName(name string) *Topic { return asTopic(t.names.Load(name)) }

// byBytes is byName without a copy of the name, which Load does not keep.
func (t *topicTable) byBytes(name []byte) *Topic {
	return t.byName(unsafe.String(unsafe.SliceData(name), len(name)))
}

func (t *topicTable) byID(id [16]byte) *Topic { return asTopic(t.ids.Load(id)) }

func asTopic(v any, _ bool) *Topic {
	topic, _ := v.(*Topic)
	return topic
}

// add enters a topic. Invariant: a topic that is found by its name is found by its id too.
func (t *topicTable) add(topic *Topic) {
	t.ids.Store(topic.ID, topic)
	t.names.Store(topic.Name, topic)
}

// remove removes a topic, but not a newer one of the same name.
func (t *topicTable) remove(topic *Topic) {
	t.names.CompareAndDelete(topic.Name, topic)
	t.ids.Delete(topic.ID)
}

// all returns the topics that have a name, in no order. The result is not nil.
func (t *topicTable) all() []*Topic {
	all := []*Topic{}
	for _, topic := range t.names.Range {
		all = append(all, topic.(*Topic))
	}
	return all
}
