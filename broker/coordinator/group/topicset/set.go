package topicset

import (
	"cmp"
	"slices"
)

// NamesMax is the number of different topic names that the members of one group may subscribe to.
const NamesMax = 100_000

// Cluster is an immutable view of the topics that exist.
type Cluster interface {
	// Version changes whenever a topic is created, deleted or gets more partitions.
	Version() uint64
	Topic(name string) (id [16]byte, partitions int32, ok bool)
}

// Topic is a subscribed name. The topic need not exist.
type Topic[T any] struct {
	Name string
	// ID and Partitions are those that the last call of Set.Existing has found. Partitions is 0 if it has not found the topic.
	ID         [16]byte
	Partitions int32
	// Data belongs to the owner of the Set.
	Data T

	exists bool
	users  int
}

// Set is a union of subscriptions. The zero value is empty.
type Set[T any] struct {
	byName map[string]*Topic[T]

	// What Existing has found, and what has changed since.
	existing []*Topic[T] // ascending by name
	revision uint64
	known    bool   // false if all names must be looked up
	version  uint64 // of the cluster
	added    []*Topic[T]
	outdated bool // existing has topics without users, or is out of order
}

// Len returns the number of names.
func (s *Set[T]) Len() int { return len(s.byName) }

// Has reports whether a subscription has a name.
func (s *Set[T]) Has(name string) bool { return s.byName[name] != nil }

// Fits reports whether the set stays within NamesMax if names are added, or does not grow.
func (s *Set[T]) Fits(names []string) bool {
	room := max(NamesMax-s.Len(), 0)
	if len(names) <= room {
		return true
	}
	for _, name := range names {
		if !s.Has(name) {
			if room--; room < 0 {
				return false
			}
		}
	}
	return true
}

// Add adds a subscription, and returns its topics in the order of names.
func (s *Set[T]) Add(names []string) []*Topic[T] {
	if s.byName == nil {
		s.byName = make(map[string]*Topic[T], len(names))
	}
	topics := make([]*Topic[T], len(names))
	for i, name := range names {
		t := s.byName[name]
		if t == nil {
			t = &Topic[T]{Name: name}
			s.byName[name] = t
			s.added = append(s.added, t)
		}
		t.users++
		topics[i] = t
	}
	return topics
}

// Remove removes a subscription. topics must be a result of Add.
func (s *Set[T]) Remove(topics []*Topic[T]) {
	for _, t := range topics {
		if t.users--; t.users == 0 {
			delete(s.byName, t.Name)
			s.outdated = s.outdated || t.exists
		}
	}
	if len(s.added) > s.Len() { // during a replay nobody calls Existing
		s.added, s.known = nil, false
	}
	if s.Len() == 0 {
		s.byName = nil // a map does not shrink
	}
}

// Existing returns the subscribed topics that exist, ascending by name. The list is valid until the next call. revision changes when
// the list, an id or a partition count does, and is 0 until then. Existing looks up only the names that were added since the last call,
// unless the cluster has a new version.
func (s *Set[T]) Existing(c Cluster) (topics []*Topic[T], revision uint64) {
	if !s.known || s.version != c.Version() {
		for _, t := range s.byName {
			s.lookUp(c, t)
		}
	} else {
		for _, t := range s.added {
			s.lookUp(c, t)
		}
	}
	s.known, s.version, s.added = true, c.Version(), nil
	if s.outdated {
		s.existing = slices.DeleteFunc(s.existing, func(t *Topic[T]) bool { return !t.exists || t.users == 0 })
		slices.SortFunc(s.existing, func(a, b *Topic[T]) int { return cmp.Compare(a.Name, b.Name) })
		s.outdated = false
		s.revision++
	}
	return s.existing, s.revision
}

func (s *Set[T]) lookUp(c Cluster, t *Topic[T]) {
	id, partitions, ok := c.Topic(t.Name)
	if t.users == 0 || !ok && !t.exists || ok && t.exists && id == t.ID && partitions == t.Partitions {
		return
	}
	if !t.exists {
		s.existing = append(s.existing, t)
	}
	t.ID, t.Partitions, t.exists, s.outdated = id, partitions, ok, true
}

// Names returns the names of topics. Subscriptions that keep them share the memory of their strings.
func Names[T any](topics []*Topic[T]) []string {
	names := make([]string, len(topics))
	for i, t := range topics {
		names[i] = t.Name
	}
	return names
}
