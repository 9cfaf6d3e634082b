package topology

import (
	"cmp"
	"slices"
	"unicode/utf16"
)

// kafkaOrder returns the subtopologies in the order in which Kafka's coordinator handles them, that of a Java hash table with their ids
// as keys. If a subtopology reads a topic that a later one writes, partition counts depend on this order. An application that moves here
// from Kafka already has topics with these counts, and would be refused if Configure expected others.
func kafkaOrder(subs []Subtopology) []*Subtopology {
	buckets := uint32(16)
	for uint64(len(subs)) > uint64(buckets)/4*3 {
		buckets *= 2
	}
	type entry struct {
		bucket uint32
		sub    *Subtopology
	}
	entries := make([]entry, len(subs))
	for i := range subs {
		entries[i] = entry{javaHash(subs[i].ID) % buckets, &subs[i]}
	}
	slices.SortStableFunc(entries, func(a, b entry) int { return cmp.Compare(a.bucket, b.bucket) })
	ordered := make([]*Subtopology, len(entries))
	for i, e := range entries {
		ordered[i] = e.sub
	}
	return ordered
}

// javaHash returns the hash of a string as Java's hash tables use it.
func javaHash(s string) (h uint32) {
	for _, unit := range utf16.Encode([]rune(s)) {
		h = 31*h + uint32(unit)
	}
	return h ^ h>>16
}
