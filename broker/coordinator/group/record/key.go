package record

import (
	"encoding/binary"
	"fmt"

	"millrace/broker/coordinator"
)

// Kind is the number at the beginning of a record's key.
type Kind int16

// The kinds of records of a consumer group. Kafka's other numbers in this topic are 0 and 1 for offsets and 2 for classic
// groups.
const (
	KindEpoch       Kind = 3
	KindMember      Kind = 5
	KindTargetEpoch Kind = 6
	KindTarget      Kind = 7
	KindCurrent     Kind = 8
	KindRegex       Kind = 16
)

// Key is the key of a record of a group.
type Key struct {
	Kind  Kind
	Group string
	// Of is the member id, the expression of a KindRegex, or the topic of a KindMove. It is empty for records of the group itself.
	Of string
}

func (k Kind) ofGroup() bool {
	switch k {
	case KindEpoch, KindTargetEpoch, KindShareEpoch, KindStreamsEpoch, KindStreamsTargetEpoch, KindTopology:
		return true
	}
	return false
}

// OfShareGroup reports whether records of this kind belong to a share group.
func (k Kind) OfShareGroup() bool {
	return k == KindShareMember || k == KindShareEpoch || k == KindShareState
}

// OfStreamsGroup reports whether records of this kind belong to a streams group.
func (k Kind) OfStreamsGroup() bool {
	return k == KindStreamsEpoch || k >= KindStreamsMember && k <= KindTopology
}

// Append appends the encoded key to b. Its strings must have been checked against StringBytesMax.
func (k Key) Append(b []byte) []byte {
	b = appendInt16(b, int16(k.Kind))
	b = AppendString(b, k.Group)
	if k.Kind.ofGroup() {
		return b
	}
	return AppendString(b, k.Of)
}

// AppendString appends a string with an int16 length.
func AppendString(b []byte, s string) []byte {
	if len(s) > StringBytesMax {
		panic(fmt.Sprintf("BUG: string of %d bytes reached a record", len(s)))
	}
	return append(binary.BigEndian.AppendUint16(b, uint16(len(s))), s...)
}

// DecodeKey decodes the key of a group's record. For unsupported kinds it returns coordinator.ErrUnknownRecord.
func DecodeKey(key []byte) (Key, error) {
	r := NewReader(key)
	k := Key{Kind: Kind(r.Int16())}
	switch k.Kind {
	case KindEpoch, KindTargetEpoch, KindShareEpoch, KindStreamsEpoch, KindStreamsTargetEpoch, KindTopology:
		k.Group = r.Text()
	case KindMember, KindTarget, KindCurrent, KindRegex, KindShareMember, KindShareState, KindStreamsMember, KindStreamsTarget, KindStreamsCurrent, KindMove:
		k.Group, k.Of = r.Text(), r.Text()
	default:
		return k, fmt.Errorf("%w: key version %d", coordinator.ErrUnknownRecord, k.Kind)
	}
	return k, r.Done("key of a consumer group")
}
