package request

// Seen has the names that a request contained so far. The broker answers each name once. Otherwise a small request that
// repeats a topic's name would get the topic's thousand partitions as many times.
type Seen[K comparable] map[K]struct{}

// Add adds k and reports whether it is new.
func (s Seen[K]) Add(k K) bool {
	before := len(s)
	s[k] = struct{}{}
	return len(s) > before
}

// Has reports whether k was added.
func (s Seen[K]) Has(k K) bool {
	_, ok := s[k]
	return ok
}

// Partition names a partition as requests do: by its topic's name or id.
type Partition struct {
	Topic   string
	TopicID [16]byte
	Index   int32
}
