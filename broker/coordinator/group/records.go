package group

import (
	"encoding/binary"
	"fmt"

	"millrace/broker/coordinator/group/record"
)

// The schema of __consumer_offsets (OffsetCommitKey/Value.json and GroupMetadataKey/Value.json of Kafka's group
// coordinator). All versions are read. Written versions are those of Kafka 4.
const (
	offsetKeyVersionMax = 1 // versions 0 and 1 have the same encoding
	offsetKeyVersion    = 1
	groupKeyVersion     = 2

	offsetValueVersionMax    = 4
	offsetValueVersion       = 3
	offsetValueVersionExpire = 1 // the only version with an expiry timestamp
	offsetValueVersionTopic  = 4 // with the topic's id (Kafka 4.1)
	offsetValueTagTopic      = 0
	groupValueVersionMax     = 4
	groupValueVersion        = 3

	stringBytesMax = record.StringBytesMax
)

// offsetKey identifies a committed offset.
type offsetKey struct {
	group, topic string
	partition    int32
}

// offset is a committed offset.
type offset struct {
	offset            int64
	leaderEpoch       int32 // -1 if unknown
	metadata          string
	commitTimestampMs int64
	expireTimestampMs int64 // -1 if the broker's retention applies
	// topicID distinguishes the topic from a later one with the same name; zero if unknown.
	topicID [16]byte
}

// groupRecord has the fields of GroupMetadataValue.
type groupRecord struct {
	protocolType          string
	generation            int32
	protocol              *string
	leader                *string
	currentStateTimestamp int64 // -1 if unknown
	members               []memberRecord
}

type memberRecord struct {
	memberID         string
	instanceID       *string
	clientID         string
	clientHost       string
	rebalanceTimeout int32 // milliseconds; -1 means the session timeout
	sessionTimeout   int32 // milliseconds
	subscription     []byte
	assignment       []byte
}

func appendOffsetKey(b []byte, k offsetKey) []byte {
	b = binary.BigEndian.AppendUint16(b, offsetKeyVersion)
	b = record.AppendString(b, k.group)
	b = record.AppendString(b, k.topic)
	return binary.BigEndian.AppendUint32(b, uint32(k.partition))
}

func appendGroupKey(b []byte, group string) []byte {
	b = binary.BigEndian.AppendUint16(b, groupKeyVersion)
	return record.AppendString(b, group)
}

func appendOffsetValue(b []byte, o offset) []byte {
	version := uint16(offsetValueVersion)
	switch {
	case o.expireTimestampMs >= 0:
		version = offsetValueVersionExpire
	case o.topicID != [16]byte{}:
		version = offsetValueVersionTopic
	}
	b = binary.BigEndian.AppendUint16(b, version)
	b = binary.BigEndian.AppendUint64(b, uint64(o.offset))
	if version >= 3 {
		b = binary.BigEndian.AppendUint32(b, uint32(o.leaderEpoch))
	}
	if version == offsetValueVersionTopic {
		b = binary.AppendUvarint(b, uint64(len(o.metadata)+1))
		b = append(b, o.metadata...)
	} else {
		b = record.AppendString(b, o.metadata)
	}
	b = binary.BigEndian.AppendUint64(b, uint64(o.commitTimestampMs))
	switch version {
	case offsetValueVersionExpire:
		b = binary.BigEndian.AppendUint64(b, uint64(o.expireTimestampMs))
	case offsetValueVersionTopic:
		b = append(b, 1, offsetValueTagTopic, byte(len(o.topicID))) // one tagged field
		b = append(b, o.topicID[:]...)
	}
	return b
}

func appendGroupValue(b []byte, g groupRecord) []byte {
	b = binary.BigEndian.AppendUint16(b, groupValueVersion)
	b = record.AppendString(b, g.protocolType)
	b = binary.BigEndian.AppendUint32(b, uint32(g.generation))
	b = appendNullableString(b, g.protocol)
	b = appendNullableString(b, g.leader)
	b = binary.BigEndian.AppendUint64(b, uint64(g.currentStateTimestamp))
	b = binary.BigEndian.AppendUint32(b, uint32(len(g.members)))
	for i := range g.members {
		m := &g.members[i]
		b = record.AppendString(b, m.memberID)
		b = appendNullableString(b, m.instanceID)
		b = record.AppendString(b, m.clientID)
		b = record.AppendString(b, m.clientHost)
		b = binary.BigEndian.AppendUint32(b, uint32(m.rebalanceTimeout))
		b = binary.BigEndian.AppendUint32(b, uint32(m.sessionTimeout))
		b = appendBytes(b, m.subscription)
		b = appendBytes(b, m.assignment)
	}
	return b
}

func appendNullableString(b []byte, s *string) []byte {
	if s == nil {
		return binary.BigEndian.AppendUint16(b, 0xffff)
	}
	return record.AppendString(b, *s)
}

func appendBytes(b, p []byte) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(len(p)))
	return append(b, p...)
}

// decodeKey decodes a record's key: an offsetKey, or the group id of a group's record.
func decodeKey(key []byte) (o offsetKey, group string, isOffset bool, err error) {
	r := record.NewReader(key)
	switch version := r.Int16(); {
	case r.Failed():
		return o, "", false, fmt.Errorf("%w: key of %d bytes", ErrCorruptRecord, len(key))
	case version >= 0 && version <= offsetKeyVersionMax:
		o = offsetKey{r.Text(), r.Text(), r.Int32()}
		return o, o.group, true, r.Done("offset key")
	case version == groupKeyVersion:
		group = r.Text()
		return o, group, false, r.Done("group key")
	default:
		return o, "", false, fmt.Errorf("%w: key version %d", ErrUnknownRecord, version)
	}
}

func decodeOffsetValue(value []byte) (offset, error) {
	o := offset{leaderEpoch: -1, expireTimestampMs: -1}
	r := record.NewReader(value)
	version := r.Int16()
	if version < 0 || version > offsetValueVersionMax {
		return o, fmt.Errorf("%w: offset value version %d", ErrCorruptRecord, version)
	}
	r.Flexible = version >= 4
	o.offset = r.Int64()
	if version >= 3 {
		o.leaderEpoch = r.Int32()
	}
	o.metadata = r.Text()
	o.commitTimestampMs = r.Int64()
	if version == 1 {
		o.expireTimestampMs = r.Int64()
	}
	r.Tags(r.Flexible, func(tag uint32, field []byte) {
		if tag == offsetValueTagTopic {
			r.Require(copy(o.topicID[:], field) == len(field) && len(field) == len(o.topicID))
		}
	})
	return o, r.Done("offset value")
}

func decodeGroupValue(value []byte) (groupRecord, error) {
	g := groupRecord{currentStateTimestamp: -1}
	r := record.NewReader(value)
	version := r.Int16()
	if version < 0 || version > groupValueVersionMax {
		return g, fmt.Errorf("%w: group value version %d", ErrCorruptRecord, version)
	}
	r.Flexible = version >= 4
	g.protocolType = r.Text()
	g.generation = r.Int32()
	g.protocol = r.NullableText()
	g.leader = r.NullableText()
	if version >= 2 {
		g.currentStateTimestamp = r.Int64()
	}
	for range r.ArrayLen() {
		m := memberRecord{rebalanceTimeout: -1}
		m.memberID = r.Text()
		if version >= 3 {
			m.instanceID = r.NullableText()
		}
		m.clientID = r.Text()
		m.clientHost = r.Text()
		if version >= 1 {
			m.rebalanceTimeout = r.Int32()
		}
		m.sessionTimeout = r.Int32()
		m.subscription = r.Blob()
		m.assignment = r.Blob()
		r.Tags(r.Flexible, nil)
		if r.Failed() {
			break
		}
		g.members = append(g.members, m)
	}
	r.Tags(r.Flexible, nil)
	return g, r.Done("group value")
}
