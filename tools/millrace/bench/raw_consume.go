package bench

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// rawFetchVersion is the last version with topic names. Later ones would need the topic id of every broker.
const rawFetchVersion = 12

// The sizes of a raw reader's requests. The first two are the Java client's defaults.
const (
	rawFetchBytes          = 50 << 20
	rawFetchPartitionBytes = 1 << 20
	rawFetchAnswerMax      = 256 << 20
)

// startRaw is start for raw mode. It decodes only batch headers, so that a reader uses little CPU time. bytes counts
// whole batches.
func (r *reading) startRaw(ctx context.Context, t target, from, ends map[int32]int64) (wait func(), err error) {
	byLeader := map[int32][]int32{}
	for _, p := range t.partitions {
		if ends == nil || ends[p] > from[p] {
			byLeader[t.leaders[p].NodeID] = append(byLeader[t.leaders[p].NodeID], p)
		}
	}
	var readers sync.WaitGroup
	for shard := range r.o.Consumers {
		for _, partitions := range byLeader {
			conn, err := r.o.dialLeader(ctx, t.leaders[partitions[0]])
			if err != nil {
				return nil, err
			}
			reader := &rawReader{conn: conn, topic: r.o.Topic, at: map[int32]int64{}, ends: ends}
			for _, p := range partitions {
				reader.at[p] = from[p]
			}
			if r.payload != nil {
				reader.valueAt = rawValueAt(r.o)
			}
			readers.Go(func() {
				defer func() { _ = conn.Close() }()
				if err := reader.run(ctx, func(s *seen) { r.book(shard, s) }); err != nil && ctx.Err() == nil {
					r.reasons.add(err)
				}
			})
		}
	}
	return readers.Wait, nil
}

// book counts the records of one answer.
func (r *reading) book(shard int, s *seen) {
	if s.records == 0 {
		return
	}
	r.records.Add(s.records)
	r.bytes.Add(s.bytes)
	r.ended.Store(s.now.UnixNano())
	if r.latency == nil {
		return
	}
	for i := range s.batches {
		if h, ours := r.payload.parse(s.batches[i].value[:]); ours {
			r.latency.record(shard, r.payload.began.Add(h.due), s.now)
		}
	}
}

// dialLeader opens and authenticates a connection with Go's net package.
func (o *Options) dialLeader(ctx context.Context, leader kadm.BrokerDetail) (net.Conn, error) {
	var d net.Dialer
	conn, err := d.DialContext(ctx, "tcp", addressOf(leader))
	if err != nil {
		return nil, err
	}
	if o.TLS != nil {
		conn = tls.Client(conn, o.TLS(leader.Host))
	}
	if o.SASL != nil {
		if _, err := (session{conn}).authenticate(ctx, o.SASL, addressOf(leader)); err != nil {
			_ = conn.Close()
			return nil, fmt.Errorf("authenticate at %s: %w", addressOf(leader), err)
		}
	}
	return conn, nil
}

// rawReader is one connection that reads partitions of one leader.
type rawReader struct {
	conn    net.Conn
	topic   string
	at      map[int32]int64 // next offset of each partition that is not at its end
	ends    map[int32]int64 // nil if there is no end
	valueAt int             // if above 0, the header of every batch's first value is read too
	check   bool            // verify the checksums of all batches
	stream  *rawStream
	seen    seen
}

// seen are the contents of one answer.
type seen struct {
	now            time.Time
	records, bytes int64
	batches        []rawSeen // only if values or checksums are read
}

type rawSeen struct {
	partition int32
	offset    int64
	records   int32
	value     [headerSize]byte
	intact    bool
	bodyCRC   uint32
	stampCRC  uint32
}

// run reads until all partitions are at their end or ctx ends, and calls report for every answer.
func (r *rawReader) run(ctx context.Context, report func(*seen)) error {
	stop := context.AfterFunc(ctx, func() { _ = r.conn.SetDeadline(time.Unix(1, 0)) }) // fails only on a closed connection
	defer stop()
	formatter := kmsg.NewRequestFormatter(kmsg.FormatterClientID("millrace-bench"))
	r.stream = newRawStream(r.conn)
	var frame []byte
	for correlation := int32(0); len(r.at) > 0 && ctx.Err() == nil; correlation++ {
		frame = formatter.AppendRequest(frame[:0], fetchRequest(r.topic, r.at), correlation)
		if _, err := r.conn.Write(frame); err != nil {
			return err
		}
		if err := r.answer(correlation); err != nil {
			return err
		}
		r.seen.now = time.Now()
		report(&r.seen)
	}
	return nil
}

// fetchRequest returns a request for partitions of a topic, each at its offset.
func fetchRequest(name string, offsets map[int32]int64) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.MaxWaitMillis, req.MinBytes, req.MaxBytes = rawFetchVersion, 500, 1, rawFetchBytes
	req.ReplicaID, req.SessionID, req.SessionEpoch = -1, 0, -1
	topic := kmsg.NewFetchRequestTopic()
	topic.Topic = name
	for p, at := range offsets {
		part := kmsg.NewFetchRequestTopicPartition()
		part.Partition, part.FetchOffset, part.PartitionMaxBytes, part.CurrentLeaderEpoch = p, at, rawFetchPartitionBytes, -1
		topic.Partitions = append(topic.Partitions, part)
	}
	req.Topics = append(req.Topics, topic)
	return req
}

// answer reads one Fetch response.
func (r *rawReader) answer(correlation int32) error {
	s := r.stream
	if err := s.begin(rawFetchAnswerMax); err != nil {
		return err
	}
	r.seen.records, r.seen.bytes, r.seen.batches = 0, 0, r.seen.batches[:0]
	if got := int32(s.uint32()); s.err == nil && got != correlation {
		return fmt.Errorf("response %d arrived where %d was expected", got, correlation)
	}
	s.tags()
	s.skip(4) // throttle time
	if err := kerr.ErrorForCode(int16(s.uint16())); err != nil {
		return err
	}
	s.skip(4) // session
	for range s.count() {
		s.skip(s.count()) // there is one topic
		for range s.count() {
			if err := r.partition(); err != nil {
				return err
			}
		}
		s.tags()
	}
	s.tags()
	s.skip(s.left)
	return s.err
}

func (r *rawReader) partition() error {
	s := r.stream
	partition, code := int32(s.uint32()), int16(s.uint16())
	if err := kerr.ErrorForCode(code); err != nil {
		return fmt.Errorf("partition %d: %w", partition, err)
	}
	s.skip(8 + 8 + 8)               // high watermark, last stable offset, log start
	s.skip(s.count() * (8 + 8 + 1)) // aborted transactions, whose tags are empty
	s.skip(4)                       // preferred replica
	for left := s.count(); left > 0 && s.err == nil; {
		left -= r.batch(partition, left)
	}
	s.tags()
	if r.ends != nil && r.at[partition] >= r.ends[partition] {
		delete(r.at, partition)
	}
	return s.err
}

// batch reads one batch from the remaining bytes of a partition's records, and returns its size.
func (r *rawReader) batch(partition int32, left int) int {
	s := r.stream
	if left < batchHeaderSize {
		s.skip(left)
		return left
	}
	h := s.peek(batchHeaderSize)
	if h == nil {
		return left
	}
	size := int(binary.BigEndian.Uint32(h[batchLengthAt:])) + batchOverhead
	if size > left { // the batch is cut at the end of the answer
		s.skip(left)
		return left
	}
	if size < batchHeaderSize {
		s.err = fmt.Errorf("partition %d: a batch shorter than its header", partition)
		return left
	}
	base := int64(binary.BigEndian.Uint64(h))
	b := rawSeen{partition: partition, offset: base, records: int32(binary.BigEndian.Uint32(h[batchCountAt:]))}
	next := base + int64(binary.BigEndian.Uint32(h[batchLastDeltaAt:])) + 1
	switch at, wanted := r.at[partition]; {
	case !wanted || next <= at:
		s.skip(size) // before the requested offset, or after the end
		return size
	case base > at && r.check:
		// An offset hole. The verification reports the missing records.
	case base > at:
		s.err = fmt.Errorf("partition %d: offset %d came where %d was due", partition, base, at)
		return left
	}
	r.at[partition] = next
	r.seen.records += int64(b.records)
	r.seen.bytes += int64(size)
	want := binary.BigEndian.Uint32(h[batchCRCAt:])
	var crc uint32
	if r.check {
		crc, b.stampCRC = crc32.Checksum(h[batchCRCFrom:], castagnoli), stampCRC(h)
	}
	if end := r.valueAt + headerSize; r.valueAt > 0 && size >= end {
		if head := s.peek(end); head != nil {
			copy(b.value[:], head[r.valueAt:])
		}
	}
	if r.check {
		s.skip(batchHeaderSize)
		crc, b.bodyCRC = s.checksum(crc, size-batchHeaderSize)
		b.intact = crc == want
	} else {
		s.skip(size)
	}
	if r.valueAt > 0 || r.check {
		r.seen.batches = append(r.seen.batches, b)
	}
	return size
}
