package agent

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Topic describes a topic and its records.
type Topic struct {
	Name               string
	Partitions         int32
	MinBytes, MaxBytes int   // of a value
	Batch              int64 // records that a producer sends at a time
	Keys               int64 // if positive, the topic is compacted, and its records have this many keys in turn
}

// Partition names a partition.
type Partition struct {
	Topic  string
	Number int32
}

// Ledger has, for each partition, the offset after the last acknowledged record.
type Ledger map[Partition]int64

// record returns the record that belongs at an offset.
func (t Topic) record(partition int32, offset int64) *kgo.Record {
	random := rand.NewPCG(uint64(crc32.ChecksumIEEE([]byte(t.Name)))<<32|uint64(partition), uint64(offset))
	size := t.MinBytes + int(random.Uint64()%uint64(t.MaxBytes-t.MinBytes+1))
	value := make([]byte, 0, size+8)
	for len(value) < size {
		value = binary.LittleEndian.AppendUint64(value, random.Uint64())
	}
	key := offset
	if t.Keys > 0 {
		key %= t.Keys
	}
	return &kgo.Record{Topic: t.Name, Partition: partition, Key: strconv.AppendInt(nil, key, 10), Value: value[:size]}
}

// Findings count what a verification has read.
type Findings struct {
	Records, Bytes int64
	Compacted      int64 // records that are gone and have a successor with their key
	Lost           int64 // acknowledged records beyond the end of their partition
}

// checker checks the records of one partition, in the order of their offsets.
type checker struct {
	topic     Topic
	partition int32
	end       int64 // of the partition
	next      int64
}

func (c *checker) check(got *kgo.Record, found *Findings) error {
	where := fmt.Sprintf("%s-%d", c.topic.Name, c.partition)
	want := c.topic.record(c.partition, got.Offset)
	switch {
	case got.Offset < c.next:
		return fmt.Errorf("%s: offset %d follows %d", where, got.Offset, c.next-1)
	case got.Offset > c.next && (c.topic.Keys == 0 || got.Offset-1+c.topic.Keys >= c.end):
		return fmt.Errorf("%s: the offsets %d to %d are missing", where, c.next, got.Offset-1)
	case !bytes.Equal(got.Key, want.Key) || !bytes.Equal(got.Value, want.Value):
		return fmt.Errorf("%s: the record at offset %d is not the one that was written", where, got.Offset)
	}
	found.Records++
	found.Bytes += int64(len(got.Value))
	found.Compacted += got.Offset - c.next
	c.next = got.Offset + 1
	return nil
}
