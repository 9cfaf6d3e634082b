package raft

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
)

// A snapshot is the whole image in a fixed order, so that equal images have equal bytes:
//
//	magic    8 bytes  "MRIMAGE" and the version: 1 below level 2, 2 below level 4, 3 below level 10,
//	                  4 at level 10, 5 at level 11, 6 at level 12, 7 at level 13, 8 below level 16, else 9, so that every
//	                  replica that supports the level can read it
//	body              see appendImage
//	crc      4 bytes  CRC-32C of everything before it, little endian
const (
	snapshotMagic   = "MRIMAGE"
	snapshotVersion = 9
)

// Errors of a snapshot that cannot be used.
var (
	ErrSnapshotDamaged = errors.New("raft: metadata snapshot is damaged")
	ErrSnapshotVersion = errors.New("raft: metadata snapshot was written by a newer version")
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// encodeSnapshot returns the bytes of an image.
func encodeSnapshot(m *Image) []byte {
	e := encoder{b: make([]byte, 0, 4096+64*m.partitions)}
	e.b = append(e.b, snapshotMagic...)
	e.byte(snapshotVersionOf(m.Level))
	appendImage(&e, m)
	return binary.LittleEndian.AppendUint32(e.b, crc32.Checksum(e.b, castagnoli))
}

// readSnapshot decodes what encodeSnapshot wrote, to the end of r. Nothing limits the size of an image, so a node must read any
// snapshot that it has written. The transport limits those of other nodes.
func readSnapshot(r io.Reader) (*Image, error) {
	b, err := io.ReadAll(r)
	if err != nil {
		return nil, fmt.Errorf("read metadata snapshot: %w", err)
	}
	return decodeSnapshot(b)
}

func decodeSnapshot(b []byte) (*Image, error) {
	const head, tail = len(snapshotMagic) + 1, 4
	if len(b) < head+tail || string(b[:len(snapshotMagic)]) != snapshotMagic {
		return nil, fmt.Errorf("%w: no header", ErrSnapshotDamaged)
	}
	body := b[:len(b)-tail]
	if crc32.Checksum(body, castagnoli) != binary.LittleEndian.Uint32(b[len(body):]) {
		return nil, fmt.Errorf("%w: checksum", ErrSnapshotDamaged)
	}
	v := b[len(snapshotMagic)]
	if v > snapshotVersion {
		return nil, fmt.Errorf("%w: %w: %d", ErrTooOld, ErrSnapshotVersion, v)
	}
	d := newDecoder(body[head:])
	m, err := readImage(d)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrSnapshotDamaged, err)
	}
	if v != snapshotVersionOf(m.Level) {
		return nil, fmt.Errorf("%w: version %d of level %d", ErrSnapshotDamaged, v, m.Level)
	}
	return m, nil
}

func snapshotVersionOf(level uint16) byte {
	switch {
	case level < clusterLevel:
		return 1
	case level < SecurityLevel:
		return 2
	case level < SeveralDirsLevel:
		return 3
	case level == SeveralDirsLevel:
		return 4
	case level < BalanceLevel:
		return 5
	case level < WitnessLevel:
		return 6
	case level < RefillLevel:
		return 7
	case level < RecoveryLevel:
		return 8
	default:
		return 9
	}
}

// Hash is equal for equal images. Invariant: replicas at the same index have the same hash.
func (m *Image) Hash() [32]byte { return sha256.Sum256(encodeSnapshot(m)) }

func appendImage(e *encoder, m *Image) {
	e.uint(m.Index)
	e.uint(uint64(m.Level))
	e.string(m.ClusterID)
	e.int32(m.Controller.NodeID)
	e.uint(m.Controller.Epoch)
	e.int(m.NextProducerID)
	e.int(m.prunedAt)
	v2 := m.Level >= clusterLevel
	if v2 {
		e.uint(m.Controller.Term)
	}
	list(e, m.sortedReplicas(), func(e *encoder, r **Replica) {
		encodeReplica(e, *r)
		if v2 {
			e.string((*r).Addr)
			e.bool((*r).Removed)
		}
	})
	list(e, m.SortedBrokers(), func(e *encoder, b **Broker) { encodeBroker(e, *b, m.Level) })
	list(e, m.SortedTopics(), func(e *encoder, t **Topic) { encodeTopic(e, *t, m.Level) })
	list(e, m.SortedConfigs(), func(e *encoder, r *ConfigResource) {
		encodeResource(e, *r)
		e.stringMap(m.Config(*r))
	})
	list(e, m.sortedDeleted(), func(e *encoder, t **DeletedTopic) {
		e.uuid((*t).ID)
		e.string((*t).Name)
		e.int((*t).AtMillis)
	})
	if m.Level >= SecurityLevel {
		appendSecurity(e, m)
	}
	if m.Level >= MirrorLevel {
		appendMirrors(e, m)
	}
	if m.Level >= TierLevel {
		appendTiers(e, m)
	}
	if m.Level >= TokensLevel {
		appendTokens(e, m)
	}
	if m.Level >= BalanceLevel {
		e.uint(uint64(m.FirstLevel))
	}
}

func readImage(d *decoder) (*Image, error) {
	m := newImage()
	m.Index = d.Uint()
	m.Level = d.Uint16()
	m.ClusterID = d.string()
	m.Controller = Controller{NodeID: d.Int32(), Epoch: d.Uint()}
	m.NextProducerID = d.Int()
	m.prunedAt = d.Int()
	v2 := m.Level >= clusterLevel
	if v2 {
		m.Controller.Term = d.Uint()
	}
	for range d.count(18) {
		var r Replica
		decodeReplica(d, &r)
		if v2 {
			r.Addr, r.Removed = d.string(), d.bool()
		}
		m.Replicas[r.ID] = &r
	}
	for range d.count(40) {
		b := decodeBroker(d, m.Level)
		m.Brokers[b.ID] = b
	}
	for range d.count(20) {
		t := decodeTopic(d, m.Level)
		if d.Bad || m.Topic(t.Name) != nil || m.TopicByID(t.ID) != nil {
			d.Fail()
			break
		}
		m.putTopic(t)
	}
	for range d.count(3) {
		r := decodeResource(d)
		c := d.stringMap()
		if d.Bad {
			break
		}
		m.putConfig(r, c)
	}
	for range d.count(18) {
		t := &DeletedTopic{ID: d.uuid(), Name: d.string(), AtMillis: d.Int()}
		if d.Bad {
			break
		}
		m.deleted = m.deleted.with(t.ID, t)
	}
	if m.Level >= SecurityLevel {
		readSecurity(d, m)
	}
	if m.Level >= MirrorLevel {
		readMirrors(d, m)
	}
	if m.Level >= TierLevel {
		readTiers(d, m)
	}
	if m.Level >= TokensLevel {
		readTokens(d, m)
	}
	if m.Level >= BalanceLevel {
		m.FirstLevel = d.Uint16()
	}
	if err := d.finish(); err != nil {
		return nil, err
	}
	return m, nil
}

func encodeBroker(e *encoder, b *Broker, level uint16) {
	e.int32(b.ID)
	e.int(b.Epoch)
	e.uuid(b.DirectoryID)
	e.uuid(b.IncarnationID)
	e.string(b.Host)
	e.int32(b.Port)
	e.string(b.Rack)
	e.bool(b.Fenced)
	e.uint(uint64(b.MaxLevel))
	if level >= clusterLevel {
		e.bool(b.ShuttingDown)
		e.bool(b.Draining)
		list(e, b.Listeners, encodeListener)
	}
	if level >= SeveralDirsLevel {
		e.bool(b.Cordoned)
	}
	if level >= BalanceLevel {
		e.byte(byte(b.Space))
	}
}

func decodeBroker(d *decoder, level uint16) *Broker {
	b := &Broker{
		ID: d.Int32(), Epoch: d.Int(), DirectoryID: d.uuid(), IncarnationID: d.uuid(),
		Host: d.string(), Port: d.Int32(), Rack: d.string(), Fenced: d.bool(), MaxLevel: d.Uint16(),
	}
	if level >= clusterLevel {
		b.ShuttingDown, b.Draining = d.bool(), d.bool()
		b.Listeners = unlist(d, 3, decodeListener)
	}
	if level >= SeveralDirsLevel {
		b.Cordoned = d.bool()
	}
	if level >= BalanceLevel {
		b.Space = Space(d.Byte())
	}
	return b
}

func encodeTopic(e *encoder, t *Topic, level uint16) {
	e.string(t.Name)
	e.uuid(t.ID)
	e.bool(t.Internal)
	e.uint(uint64(t.Partitions.Len()))
	for _, p := range t.Partitions.All() {
		e.int32s(p.Replicas)
		e.int32s(p.ISR)
		e.int32s(p.ELR)
		e.int32(p.Leader)
		e.int32(p.LeaderEpoch)
		e.int32(p.PartitionEpoch)
		e.int32(p.LastLeader)
		if level >= clusterLevel {
			e.int32s(p.Adding)
			e.int32s(p.Removing)
			e.int32(p.UncleanEpoch)
			e.bool(p.Recovering)
		}
		if level >= SeveralDirsLevel {
			e.int32s(p.Offline)
		}
		if level >= BalanceLevel {
			e.byte(byte(p.MoveReason))
		}
		if level >= WitnessLevel {
			e.int(p.Flushed)
		}
		if level >= RefillLevel {
			e.int32s(p.Refilling)
		}
		if level >= RecoveryLevel {
			encodeRecovery(e, p)
		}
	}
}

func decodeTopic(d *decoder, level uint16) *Topic {
	t := &Topic{Name: d.string(), ID: d.uuid(), Internal: d.bool()}
	partitions := unlist(d, 7, func(d *decoder, p **Partition) {
		n := &Partition{Replicas: d.int32s(), ISR: d.int32s(), ELR: d.int32s()}
		n.Leader, n.LeaderEpoch = d.Int32(), d.Int32()
		n.PartitionEpoch, n.LastLeader = d.Int32(), d.Int32()
		if level >= clusterLevel {
			n.Adding, n.Removing = d.int32s(), d.int32s()
			n.UncleanEpoch, n.Recovering = d.Int32(), d.bool()
		}
		if level >= SeveralDirsLevel {
			n.Offline = d.int32s()
		}
		if level >= BalanceLevel {
			n.MoveReason = MoveReason(d.Byte())
		}
		if level >= WitnessLevel {
			n.Flushed = d.Int()
		}
		if level >= RefillLevel {
			n.Refilling = d.int32s()
		}
		if level >= RecoveryLevel {
			decodeRecovery(d, n)
		}
		if slices.Equal(n.Replicas, n.ISR) {
			n.ISR = n.Replicas // share one slice, as addPartitions does
		}
		*p = n
	})
	t.Partitions = t.Partitions.plus(partitions)
	return t
}

func (m *Image) sortedReplicas() []*Replica {
	out := make([]*Replica, 0, len(m.Replicas))
	for _, r := range m.Replicas {
		out = append(out, r)
	}
	slices.SortFunc(out, func(a, b *Replica) int { return cmp.Compare(a.ID, b.ID) })
	return out
}

func (m *Image) sortedDeleted() []*DeletedTopic {
	out := make([]*DeletedTopic, 0, m.deleted.len)
	m.deleted.each(func(_ UUID, t *DeletedTopic) bool { out = append(out, t); return true })
	slices.SortFunc(out, func(a, b *DeletedTopic) int { return bytes.Compare(a.ID[:], b.ID[:]) })
	return out
}
