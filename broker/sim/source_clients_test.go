package sim

import (
	"time"

	"millrace/broker/protocol/errcode"
	"millrace/engine/batch"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The producer ids of the source's own clients. This cluster has given them out too, before its mirror began.
const (
	directProducer int64 = 7
	sourceTxnID    int64 = 8
)

// numbered builds a batch of some records. Its timestamp is unique in a run.
func (s *source) numbered(producer int64, epoch int16, sequence int32, transactional bool) []byte {
	return s.keyed(producer, epoch, sequence, transactional, 0, make([]byte, 20))
}

// keyed is numbered with the key and the value of the records.
func (s *source) keyed(producer int64, epoch int16, sequence int32, transactional bool, key byte, value []byte) []byte {
	b := batch.NewBuilder(0, 0)
	if b.SetProducer(producer, epoch, sequence); transactional {
		b.SetTransactional()
	}
	s.ids++
	for range recordsPerBatch {
		b.Append(batchID(0, s.ids), []byte{key}, value, nil)
	}
	return b.Build()
}

const recordsPerBatch = 2

// commonKeys is the number of keys that the clients of a compacted topic write again and again.
const commonKeys = 12

// write is a client of the source with acks=1: its batch is acknowledged at once.
func (p *sourcePartition) write() {
	if w := p.s.w; p.topic.compacted {
		p.writeKey(byte(1+w.rng.IntN(commonKeys)), w.chance(40))
	} else {
		p.writeKey(0, false)
	}
}

func (p *sourcePartition) writeKey(key byte, tombstone bool) {
	sequence, value := int32(0), make([]byte, 20)
	if tombstone {
		value = nil
	}
	for b := p.last; b != nil && sequence == 0; b = b.prev {
		if b.ProducerID == directProducer {
			sequence = b.LastSequence() + 1
		}
	}
	b, _ := p.append(p.s.keyed(directProducer, 0, sequence, false, key, value))
	b.direct, b.key, b.tombstone = true, key, tombstone
}

// erase writes a key that no other client uses, and deletes it for good. The source's operator lowers delete.retention.ms until the
// tombstone is purged, and restores it. The mirror may get no records meanwhile.
func (p *sourcePartition) erase() {
	s, w := p.s, p.s.w
	key := byte(commonKeys + 1 + w.rng.IntN(200))
	p.writeKey(key, false)
	w.pass(w.between(100*ms, time.Second))
	w.tracef("%s erases key %d", p, key)
	if s.lowered = true; w.chance(70) {
		p.slow = w.now + time.Second
	}
	p.writeKey(key, true)
	p.write()
	for range 2 {
		w.pass(w.between(100*ms, 400*ms))
		p.compact()
	}
	s.lowered = false
}

// transact runs transactions over two partitions until the clients stop. The markers of the last one may be far apart.
func (s *source) transact() {
	s.transacting = true
	s.txnEpoch++
	w, parts, epoch := s.w, s.group.reads.topic.partitions[:2], s.txnEpoch
	for _, p := range parts {
		b, _ := p.append(s.numbered(sourceTxnID, epoch, 0, true))
		b.direct = true
	}
	outcome := map[bool]batch.Marker{true: batch.Commit, false: batch.Abort}[w.chance(70)]
	var mark func(p *sourcePartition)
	mark = func(p *sourcePartition) {
		s.ids++
		b, _ := p.append(batch.BuildMarker(0, 0, sourceTxnID, epoch, batchID(0, s.ids), outcome, 3))
		var watch func()
		watch = func() {
			switch {
			case s.txnEpoch != epoch: // the next transaction's marker ends this one too
			case b.lost:
				mark(p) // the coordinator, or an operator, writes it again
			default:
				w.after(time.Second, watch)
			}
		}
		w.after(time.Second, watch)
	}
	w.after(w.between(100*ms, 1500*ms), func() {
		mark(parts[0])
		last, delay := s.stopped, w.between(ms, 50*ms)
		if last && w.chance(50) {
			delay = w.between(6*time.Second, 15*time.Second)
		}
		w.after(delay, func() {
			mark(parts[1])
			if s.transacting = false; !last {
				s.transact()
			}
		})
	})
}

// sourceGroup is the group that reads one partition at the source.
type sourceGroup struct {
	reads    *sourcePartition
	offset   int64 // -1: none
	occupied bool
}

const movingGroup = "moving"

// read commits the high watermark. Now and then an operator rewinds the group.
func (g *sourceGroup) read(w *world) {
	if g.occupied {
		g.offset = g.reads.hw
	}
	if g.occupied && w.chance(5) {
		g.offset /= 2
	}
}

// serveCoordinator handles the requests about groups and transactions.
func (s *source) serveCoordinator(req kmsg.Request) kmsg.Response {
	g := &s.group
	state := map[bool]string{false: "Empty", true: "Stable"}[g.occupied]
	switch req := req.(type) {
	case *kmsg.FindCoordinatorRequest:
		return &kmsg.FindCoordinatorResponse{Coordinators: []kmsg.FindCoordinatorResponseCoordinator{{Key: req.CoordinatorKeys[0], NodeID: 1}}}
	case *kmsg.ListGroupsRequest:
		return &kmsg.ListGroupsResponse{Groups: []kmsg.ListGroupsResponseGroup{{Group: movingGroup, GroupState: state}}}
	case *kmsg.DescribeGroupsRequest:
		return &kmsg.DescribeGroupsResponse{Groups: []kmsg.DescribeGroupsResponseGroup{{Group: movingGroup, State: state}}}
	case *kmsg.OffsetFetchRequest:
		p := kmsg.OffsetFetchResponseGroupTopicPartition{Partition: g.reads.index, Offset: g.offset}
		t := kmsg.OffsetFetchResponseGroupTopic{Topic: g.reads.topic.name, Partitions: []kmsg.OffsetFetchResponseGroupTopicPartition{p}}
		return &kmsg.OffsetFetchResponse{Groups: []kmsg.OffsetFetchResponseGroup{{Group: movingGroup, Topics: []kmsg.OffsetFetchResponseGroupTopic{t}}}}
	case *kmsg.ListTransactionsRequest:
		return &kmsg.ListTransactionsResponse{ErrorCode: errcode.None}
	}
	s.w.fail("the source gets a %T", req)
	return nil
}

// trouble does one bad thing at the source.
func (s *source) trouble() {
	w, m := s.w, s.w.mirror
	t := s.topics[w.rng.IntN(len(s.topics))]
	p := t.partitions[w.rng.IntN(len(t.partitions))]
	switch w.rng.IntN(12) {
	case 0, 1, 2:
		p.elect(p.committed + w.rng.Int64N(p.end-p.committed+1))
	case 3, 4:
		if m.unclean {
			p.elect(p.committed - w.rng.Int64N(12))
			for range w.rng.IntN(10) * w.rng.IntN(2) {
				if !s.stopped {
					p.write() // its log may be as long as before when the mirror next looks
				}
			}
		}
	case 5:
		b := 1 + w.rng.IntN(sourceBrokers)
		s.down[b] = w.now + w.between(100*ms, 4*time.Second)
		w.tracef("broker %d of the source is down until %v", b, s.down[b])
	case 6:
		if w.chance(40) {
			until := w.now + w.between(time.Second, 2*tombstoneLife)
			s.down = [...]time.Duration{0, until, until, until}
			w.tracef("the source is unreachable until %v", until)
		}
	case 7:
		p.slow = w.now + w.between(100*ms, 2*time.Second)
	case 8:
		if !t.compacted && m.retention {
			p.retain(p.hw - w.rng.Int64N(30))
		}
	case 9:
		if len(t.partitions) < 3 && w.chance(50) {
			w.tracef("the source adds %s", s.grow(t))
		}
	case 10:
		if m.unclean && t != s.group.reads.topic && w.chance(50) {
			w.tracef("the source creates %s again", t.name)
			s.topics = s.topics[:1]
			s.create(t.name, 1, t.compacted)
		}
	case 11:
		s.stalled = w.now + w.between(100*ms, time.Second)
	}
}
