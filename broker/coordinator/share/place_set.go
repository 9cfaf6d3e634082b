package share

// placeSet is a set of partitions. Neighbouring partitions of a topic share an entry, with one bit for each: an event
// loop fills the set, and a map with an entry for each partition takes several times as long.
type placeSet map[Place]uint64

// entry returns the key and the bit of a partition.
func (placeSet) entry(p Place) (Place, uint64) {
	return Place{p.Topic, p.Partition >> 6}, 1 << (p.Partition & 63)
}

func (s placeSet) has(p Place) bool {
	key, bit := s.entry(p)
	return s[key]&bit != 0
}

func (s placeSet) add(p Place) {
	key, bit := s.entry(p)
	s[key] |= bit
}

// remove removes a partition, and reports whether the set had it.
func (s placeSet) remove(p Place) bool {
	key, bit := s.entry(p)
	had := s[key]
	if had&^bit == 0 {
		delete(s, key)
	} else {
		s[key] = had &^ bit
	}
	return had&bit != 0
}
