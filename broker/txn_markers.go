package broker

import (
	"context"
	"time"

	"millrace/broker/errcode"
	"millrace/broker/group"
	"millrace/broker/txn"
	"millrace/broker/wire"
	"millrace/engine/producer"
	"millrace/raft"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// sendMarkers sends the markers of a transaction to the leaders of its partitions. The coordinator gets an answer for
// each partition, and repeats those that failed.
func (t *transactions) sendMarkers(ctx context.Context, c *transactionCoordinator, m *txn.Markers) {
	newest := func(img *raft.Image) *raft.Image { return t.newestImage(ctx, img) }
	t.distribute(m, newest, func(p txn.Partition, code int16) { t.markerAnswered(c, m, p, code) })
}

// distribute sends the markers of m. answered is called once for each partition. newest returns the newest metadata, or nil.
func (t *transactions) distribute(m *txn.Markers, newest func(*raft.Image) *raft.Image, answered func(p txn.Partition, code int16)) {
	marker := producer.Marker{
		Transaction: producer.Transaction(m.Transaction), MarkerEpoch: m.MarkerEpoch, Commit: m.Commit, CoordinatorEpoch: m.CoordinatorEpoch,
	}
	img, absent := t.b.meta.Image(), errcode.None // absent is the answer for partitions that img lacks, once newest was called
	asked := false
	for _, p := range m.Partitions {
		part := img.Topic(p.Topic).Partition(p.Partition)
		if part == nil && !asked {
			asked = true
			if now := newest(img); now != nil {
				img, part = now, now.Topic(p.Topic).Partition(p.Partition)
			} else {
				absent = errcode.UnknownTopicOrPartition // the partition may be new
			}
		}
		done := func(code int16) { answered(p, code) }
		switch {
		case part == nil:
			done(absent) // without an error it is deleted, and needs no marker
		case part.Leader == t.b.nodeID:
			t.b.endHere(p, marker, done)
		case part.Leader == raft.NoLeader:
			done(errcode.LeaderNotAvailable)
		default:
			t.peers.Ask(part.Leader, appendMarker(nil, &marker, p), func(body []byte, err error) {
				r := wire.NewReader(body)
				code := r.Int16()
				if err != nil || peerErr(&r) != nil {
					code = errcode.RequestTimedOut
				}
				done(code)
			})
		}
	}
}

// newestImage returns the newest metadata by a quorum read, because a partition that this broker's image lacks may be
// new. It returns nil if the read fails.
func (t *transactions) newestImage(ctx context.Context, img *raft.Image) *raft.Image {
	if !t.b.member.MayBeBehind() {
		return img
	}
	ctx, cancel := context.WithTimeout(ctx, newsPatience)
	defer cancel()
	newest, err := t.b.meta.Latest(ctx)
	if err != nil {
		return nil
	}
	return newest
}

func (t *transactions) markerAnswered(c *transactionCoordinator, m *txn.Markers, p txn.Partition, code int16) {
	if code == errcode.TransactionCoordinatorFenced {
		t.b.log.Warn("partition refused a transaction marker: it has one from a newer coordinator", "topic", p.Topic, "partition", p.Partition,
			"transactional_id", m.ID, "coordinator_epoch", m.CoordinatorEpoch)
	}
	c.Run(func(now time.Time, s *txn.Machine) txn.Effects { return s.MarkerAnswered(now, m, p, code) })
}

// unknownEpoch is the epoch that DescribeProducers shows for a transaction whose marker was lost in an unclean election.
// Admin tools abort the transaction with it.
const unknownEpoch int16 = -1

// endHere writes a transaction marker to a partition that this broker leads. done is called once, when the marker is
// committed and flushed, or with an error code.
func (b *Broker) endHere(p txn.Partition, m producer.Marker, done func(code int16)) {
	if m.MarkerEpoch == unknownEpoch {
		m.Epoch, m.MarkerEpoch = 0, 0 // the lowest epoch, which is refused if the partition knows a higher one
	}
	if m.ProducerID < 0 || m.MarkerEpoch < 0 { // invalid marker of an admin tool; coordinators do not send such markers
		done(errcode.InvalidRequest)
		return
	}
	if p.Topic != offsetsTopic {
		b.endTransaction(p.Topic, p.Partition, m, done)
		return
	}
	s := b.groups.of(p.Partition)
	if s == nil {
		done(errcode.NotLeaderOrFollower)
		return
	}
	var to answerTo = func(r kmsg.Response) { done(r.(*kmsg.EndTxnResponse).ErrorCode) }
	if code := s.Run(func(now time.Time, st *group.Machine) group.Effects {
		return st.EndTransaction(now, to, group.Marker{
			Transaction: group.Transaction(m.Transaction), MarkerEpoch: m.MarkerEpoch, Commit: m.Commit, CoordinatorEpoch: m.CoordinatorEpoch,
		})
	}); code != errcode.None {
		done(code)
	}
}
