package acl

import (
	"hash/maphash"
	"slices"
)

// A key's hash selects a slot in each of three levels. That makes 32,768 buckets: three keys in each with the most ACLs that a
// cluster may have. So a change copies the same few nodes whatever the number of ACLs.
const (
	levelBits  = 5
	levelSlots = 1 << levelBits
)

// indexSeed is read-only after init.
var indexSeed = maphash.MakeSeed()

// index has the rules for each key. Its nodes are immutable once their change has ended, so that a copy shares all that it does not change.
type index[K key] struct {
	root    *level[*level[*level[[]entry[K]]]]
	changes uint64 // number of calls of change that have led to this index
}

type level[T any] struct {
	change uint64 // the change that made this node, and may write to it
	slots  [levelSlots]T
}

type entry[K key] struct {
	key   K
	rules ruleList
}

// key is the key of an index.
type key interface {
	comparable
	text() string // the part that is hashed
}

func slotsOf[K key](k K) (first, second, third uint64) {
	h := maphash.String(indexSeed, k.text())
	return h % levelSlots, h >> levelBits % levelSlots, h >> (2 * levelBits) % levelSlots
}

// at returns a slot. A nil level has empty ones.
func (l *level[T]) at(i uint64) (slot T) {
	if l != nil {
		slot = l.slots[i]
	}
	return slot
}

// writable returns a slot that a change may write to. It first replaces a node that other indexes may share by a copy.
func writable[T any](l **level[T], i, change uint64) *T {
	if old := *l; old == nil {
		*l = &level[T]{change: change}
	} else if old.change != change {
		*l = &level[T]{change, old.slots}
	}
	return &(*l).slots[i]
}

func (x *index[K]) get(k K) ruleList {
	first, second, third := slotsOf(k)
	bucket := x.root.at(first).at(second).at(third)
	for i := range bucket {
		if bucket[i].key == k {
			return bucket[i].rules
		}
	}
	return nil
}

// all yields the rules of each key.
func (x *index[K]) all(yield func(ruleList) bool) {
	for i := range uint64(levelSlots * levelSlots) {
		last := x.root.at(i / levelSlots).at(i % levelSlots)
		for j := 0; last != nil && j < levelSlots; j++ {
			for _, e := range last.slots[j] {
				if !yield(e.rules) {
					return
				}
			}
		}
	}
}

// change removes and adds rules. Both lists must be sorted.
func (x *index[K]) change(add, remove []*rule, keyOf func(*rule) K) {
	type edit struct{ add, remove []*rule }
	edits := make(map[K]edit, len(add)+len(remove))
	for _, r := range add {
		e := edits[keyOf(r)]
		edits[keyOf(r)] = edit{append(e.add, r), e.remove}
	}
	for _, r := range remove {
		e := edits[keyOf(r)]
		edits[keyOf(r)] = edit{e.add, append(e.remove, r)}
	}
	x.changes++
	for k, e := range edits {
		x.put(k, x.get(k).with(e.add, e.remove))
	}
}

// put replaces the rules of a key during a change.
func (x *index[K]) put(k K, rules ruleList) {
	first, second, third := slotsOf(k)
	bucket := writable(writable(writable(&x.root, first, x.changes), second, x.changes), third, x.changes)
	next := slices.DeleteFunc(append(make([]entry[K], 0, len(*bucket)+1), *bucket...), func(e entry[K]) bool { return e.key == k })
	if len(rules) > 0 {
		next = append(next, entry[K]{k, rules})
	}
	*bucket = next
}
