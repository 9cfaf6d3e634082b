package txn

import (
	"encoding/binary"
	"fmt"
	"slices"

	"millrace/broker/coordinator"
	"millrace/broker/protocol/wire"
)

// The schema of __transaction_state (TransactionLogKey/Value.json of Kafka). Version 0 of the value has no tagged fields.
// It is read, but never written.
const (
	keyVersion      = 0
	valueVersion    = 1
	tagPreviousID   = 0
	tagNextID       = 1
	tagProtocol     = 2
	idBytesMax      = 1<<15 - 1
	tagValueIDBytes = 8
)

func appendKey(id string) []byte {
	b := binary.BigEndian.AppendUint16(make([]byte, 0, 4+len(id)), keyVersion)
	return wire.AppendString(b, false, id)
}

func decodeKey(key []byte) (id string, err error) {
	r := wire.NewReader(key)
	if version := r.Int16(); r.Err() == nil && version != keyVersion {
		return "", fmt.Errorf("key version %d: %w", version, coordinator.ErrUnknownRecord)
	}
	s, ok := r.String(false)
	if !ok || r.Left() > 0 {
		return "", fmt.Errorf("%w: key of %d bytes", errCorruptRecord, len(key))
	}
	return string(s), nil
}

func appendValue(e *entry) []byte {
	b := binary.BigEndian.AppendUint16(make([]byte, 0, 64), valueVersion)
	b = wire.AppendInt64(b, e.producerID)
	b = wire.AppendInt16(b, e.epoch)
	b = wire.AppendInt32(b, e.timeoutMs)
	b = append(b, byte(e.state))
	if e.state == Empty {
		b = wire.AppendUvarint(b, 0) // null
	} else {
		b = appendPartitions(b, e.partitions)
	}
	b = wire.AppendInt64(b, e.updatedMs)
	b = wire.AppendInt64(b, e.startMs)
	return appendTags(b, e)
}

func appendPartitions(b []byte, list []Partition) []byte {
	topics := 0
	for i := range list {
		if i == 0 || list[i].Topic != list[i-1].Topic {
			topics++
		}
	}
	b = wire.AppendCount(b, true, topics)
	for len(list) > 0 {
		n := sameTopic(list)
		b = wire.AppendString(b, true, list[0].Topic)
		b = wire.AppendCount(b, true, n)
		for _, p := range list[:n] {
			b = wire.AppendInt32(b, p.Partition)
		}
		b = wire.AppendNoTags(b, true)
		list = list[n:]
	}
	return b
}

func appendTags(b []byte, e *entry) []byte {
	var tags []byte
	count := uint32(0)
	id := func(tag uint32, v int64) {
		if v != noProducerID {
			count++
			tags = wire.AppendInt64(wire.AppendUvarint(wire.AppendUvarint(tags, tag), tagValueIDBytes), v)
		}
	}
	id(tagPreviousID, e.previousID)
	id(tagNextID, e.nextID)
	if e.protocol != olderProtocol {
		count++
		tags = wire.AppendInt16(wire.AppendUvarint(wire.AppendUvarint(tags, tagProtocol), 2), e.protocol)
	}
	return append(wire.AppendUvarint(b, count), tags...)
}

func decodeValue(value []byte) (entry, error) {
	e := entry{previousID: noProducerID, nextID: noProducerID}
	r := wire.NewReader(value)
	version := r.Int16()
	if r.Err() == nil && (version < 0 || version > valueVersion) {
		return e, fmt.Errorf("value version %d: %w", version, coordinator.ErrUnknownRecord)
	}
	flexible := version >= 1
	e.producerID, e.epoch, e.timeoutMs, e.state = r.Int64(), r.Int16(), r.Int32(), State(r.Int8())
	e.partitions = readPartitions(&r, flexible)
	e.updatedMs, e.startMs = r.Int64(), r.Int64()
	bad := false
	r.Tags(flexible, func(tag uint32, field []byte) {
		f := wire.NewReader(field)
		switch tag {
		case tagPreviousID:
			e.previousID = f.Int64()
		case tagNextID:
			e.nextID = f.Int64()
		case tagProtocol:
			e.protocol = f.Int16()
		}
		bad = bad || f.Err() != nil
	})
	if bad || r.Err() != nil || r.Left() > 0 || e.state < Empty || e.state > CompleteAbort {
		return e, fmt.Errorf("%w: value of %d bytes", errCorruptRecord, len(value))
	}
	return e, nil
}

func readPartitions(r *wire.Reader, flexible bool) []Partition {
	var list []Partition
	for range r.Count(flexible, 3) {
		name, _ := r.String(flexible)
		topic := string(name)
		for range r.Count(flexible, 4) {
			list = append(list, Partition{topic, r.Int32()})
		}
		r.Tags(flexible, nil)
	}
	slices.SortFunc(list, comparePartitions)
	return list
}
