package group

import (
	"slices"
	"strings"
	"unicode/utf8"

	"millrace/internal/printable"
)

// Kafka replaces the bytes of a group id that are not UTF-8, and so merges groups whose ids differ only in such bytes. A Machine
// keeps an id as it was sent, and also finds the group by the replaced id. Both forms have the same partition.

// StoredID returns the id of the group that a client means by id: the group with that very id if there is one, and otherwise one
// with the other form of it. A group has the replaced form if Java's tools or a mirror have created it.
func (s *Machine) StoredID(id string) string {
	if !strings.ContainsRune(id, utf8.RuneError) || s.anyGroup(id) != nil { // the rune also matches bytes that are not UTF-8
		return id
	}
	if valid := printable.Valid(id); s.anyGroup(valid) != nil {
		return valid
	}
	return printable.Original(id, slices.Values(s.unsortedIDs()))
}

// listedIDs returns ids as UTF-8, except for those that would then stand for several groups.
func listedIDs(ids []string) []string {
	groups := map[string]int{}
	for _, id := range ids {
		if strings.ContainsRune(id, utf8.RuneError) {
			groups[printable.Valid(id)]++
		}
	}
	listed := slices.Clone(ids)
	for i, id := range ids {
		if valid := printable.Valid(id); groups[valid] == 1 {
			listed[i] = valid
		}
	}
	return listed
}

// newMemberID returns an id that is UTF-8, because the group's leader may be a Java consumer, which must send it back unchanged.
func (s *Machine) newMemberID(prefix string) string {
	return printable.Valid(prefix) + "-" + s.cfg.NewMemberUUID()
}
