package record

import "encoding/binary"

// KindMove is the kind of the record that says that a group has moved here for one mirrored topic, whose name is Key.Of. It is
// Millrace's own, and is written only at metadata levels that have mirrors.
const KindMove Kind = 1001

// MovePartitionsMax limits Move.Offsets, so that the record fits into a batch.
const MovePartitionsMax = 20_000

// Move is the first commit of a group in a mirrored topic. The group's offsets in that topic are not copied any more.
type Move struct {
	Topic TopicID
	// Offsets has the offsets that had been copied until then, by partition. It has -1 where there was none.
	Offsets []int64
}

// Append implements Value.
func (m *Move) Append(b []byte) []byte {
	b = appendLen(append(appendInt16(b, version), m.Topic[:]...), len(m.Offsets))
	for _, o := range m.Offsets {
		b = binary.AppendVarint(b, o)
	}
	return append(b, 0)
}

func (r *Reader) move() *Move {
	m := new(Move)
	copy(m.Topic[:], r.Take(len(m.Topic)))
	for range r.ArrayLen() {
		o, size := binary.Varint(r.Rest())
		r.Require(size > 0)
		if r.Take(max(size, 0)); r.Failed() {
			break
		}
		m.Offsets = append(m.Offsets, o)
	}
	return m
}
