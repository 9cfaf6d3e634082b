package acl

import (
	"hash/maphash"
	"maps"
	"slices"

	"millrace/raft"
)

// indexParts is the number of maps in an index. A change copies one of them: about 100 entries with the most ACLs that a
// cluster may have.
const indexParts = 1024

// indexSeed is read-only after init.
var indexSeed = maphash.MakeSeed()

// index has the rules for each key, sorted by raft.CompareACLs. Its maps and slices are immutable, so that a copy shares
// all that it does not change.
type index[K key] struct {
	parts [indexParts]map[K][]*rule
}

// key is the key of an index.
type key interface {
	comparable
	text() string // the part that is hashed
}

func partOf[K key](k K) uint64 { return maphash.String(indexSeed, k.text()) % indexParts }

func (x *index[K]) get(k K) []*rule { return x.parts[partOf(k)][k] }

// change removes and adds rules. Both lists must be sorted.
func (x *index[K]) change(add, remove []*rule, keyOf func(*rule) K) {
	type edit struct{ add, remove []*rule }
	edits := map[K]edit{}
	for _, r := range add {
		e := edits[keyOf(r)]
		edits[keyOf(r)] = edit{append(e.add, r), e.remove}
	}
	for _, r := range remove {
		e := edits[keyOf(r)]
		edits[keyOf(r)] = edit{e.add, append(e.remove, r)}
	}
	var copied [indexParts]bool
	for k, e := range edits {
		i := partOf(k)
		if !copied[i] {
			part := make(map[K][]*rule, len(x.parts[i])+1)
			maps.Copy(part, x.parts[i])
			x.parts[i], copied[i] = part, true
		}
		if rules := inserted(removed(x.parts[i][k], e.remove), e.add); len(rules) > 0 {
			x.parts[i][k] = rules
		} else {
			delete(x.parts[i], k)
		}
	}
}

func compareRules(a, b *rule) int { return raft.CompareACLs(&a.ACL, &b.ACL) }

// removed returns a sorted list without the rules of another.
func removed(rules, remove []*rule) []*rule {
	if len(remove) == 0 {
		return rules
	}
	out := make([]*rule, 0, len(rules))
	for _, r := range remove {
		if i, found := slices.BinarySearchFunc(rules, r, compareRules); found {
			out, rules = append(out, rules[:i]...), rules[i+1:]
		}
	}
	return append(out, rules...)
}

// inserted returns a sorted list with the rules of another.
func inserted(rules, add []*rule) []*rule {
	if len(add) == 0 {
		return rules
	}
	out := make([]*rule, 0, len(rules)+len(add))
	for _, r := range add {
		i, _ := slices.BinarySearchFunc(rules, r, compareRules)
		out, rules = append(append(out, rules[:i]...), r), rules[i:]
	}
	return append(out, rules...)
}
