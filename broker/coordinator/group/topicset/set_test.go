package topicset

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

type cluster struct {
	version uint64
	sizes   map[string]int32
}

func (c *cluster) Version() uint64 { return c.version }

func (c *cluster) Topic(name string) (id [16]byte, partitions int32, ok bool) {
	partitions, ok = c.sizes[name]
	return id, partitions, ok
}

func TestSetIsTheUnionOfItsSubscriptions(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	name := func() string { return fmt.Sprint(rng.IntN(12)) }
	c := &cluster{sizes: map[string]int32{}}
	var s Set[int]
	var added [][]*Topic[int]
	var last []string
	var lastRevision uint64
	for range 20_000 {
		switch n := rng.IntN(10); {
		case n < 3 && len(added) < 5:
			added = append(added, s.Add([]string{name(), name()}))
		case n < 6 && len(added) > 0:
			i := rng.IntN(len(added))
			s.Remove(added[i])
			added = slices.Delete(added, i, i+1)
		case n == 6:
			c.version++
			c.sizes[name()]++
			delete(c.sizes, name())
		default:
			union := map[string]bool{}
			for _, name := range Names(slices.Concat(added...)) {
				union[name] = true
			}
			var have, want []string
			for _, name := range slices.Sorted(maps.Keys(union)) {
				if n, ok := c.sizes[name]; ok {
					want = append(want, fmt.Sprint(name, ":", n))
				}
			}
			topics, revision := s.Existing(c)
			for _, topic := range topics {
				have = append(have, fmt.Sprint(topic.Name, ":", topic.Partitions))
			}
			if s.Len() != len(union) || !slices.Equal(have, want) {
				t.Fatalf("%d names with the topics %v, want %d with %v", s.Len(), have, len(union), want)
			}
			if revision == lastRevision && !slices.Equal(have, last) {
				t.Fatalf("%v and %v have the same revision", last, have)
			}
			last, lastRevision = have, revision
		}
	}
}
