package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/tools/millrace/command/connect"
	"millrace/tools/millrace/command/selection"
)

// sharePlace is a partition as the requests of share groups name it.
type sharePlace struct {
	topic     [16]byte
	partition int32
}

// shareSession is the share session of a member with one broker. Its partitions never change.
type shareSession struct {
	broker *kgo.Broker
	places []sharePlace
	epoch  int32 // of the next request; 0 opens the session anew
	// acknowledging is the ShareAcknowledge in flight, which owns epoch. The next request of the session waits for it.
	acknowledging sync.WaitGroup
}

// acquired is the result of one ShareFetch.
type acquired struct {
	session *shareSession
	ranges  []acquiredRange
	records []*kgo.Record // of all ranges, in their order
	stale   bool          // a partition had a retriable error, such as a new leader
	failed  error         // the other errors of partitions
}

// acquiredRange is a range of offsets that a member holds. Offsets without a record were compacted or hold control
// records, unless the batches were unreadable.
type acquiredRange struct {
	sharePlace
	first, last int64
	records     []*kgo.Record
	unreadable  bool
}

const (
	shareFetchBytes = 50 << 20
	recordLimitMode = 1 // ShareAcquireMode of KIP-1206: the broker splits batches to keep the limit
	gapAck          = 0 // the acknowledgement type of an offset without a record
)

// fetch sends one ShareFetch. The end of ctx does not cancel it, because the broker may have handed out records already.
func (m *shareMember) fetch(ctx context.Context, limit int32) (acquired, error) {
	s, wait := m.nextSession()
	s.acknowledging.Wait()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), wait+m.timeout)
	defer cancel()
	req := kmsg.NewPtrShareFetchRequest()
	req.GroupID, req.MemberID, req.ShareSessionEpoch = &m.group, &m.id, s.epoch
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes = int32(wait.Milliseconds()), 1, shareFetchBytes
	req.MaxRecords, req.BatchSize, req.ShareAcquireMode = limit, limit, recordLimitMode
	if s.epoch == 0 {
		req.Topics = s.topics()
	}
	m.empty++
	resp, err := req.RequestWith(ctx, s.broker)
	if err == nil {
		err = connect.RefusedBecause(resp.ErrorCode, resp.ErrorMessage)
	}
	if s.advance(err); err != nil {
		return acquired{}, err
	}
	got := acquired{session: s}
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			got.add(m.topicNames[t.TopicID], t.TopicID, &t.Partitions[i])
		}
	}
	if len(got.ranges) > 0 {
		m.empty = 0
	}
	return got, nil
}

// topics returns the partitions for the request that opens the session.
func (s *shareSession) topics() (all []kmsg.ShareFetchRequestTopic) {
	for _, at := range s.places {
		if len(all) == 0 || all[len(all)-1].TopicID != at.topic {
			all = append(all, kmsg.ShareFetchRequestTopic{TopicID: at.topic})
		}
		t := &all[len(all)-1]
		t.Partitions = append(t.Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: at.partition, PartitionMaxBytes: shareFetchBytes})
	}
	return all
}

// advance sets the epoch of the next request after a request that ended with err.
func (s *shareSession) advance(err error) {
	if err != nil {
		s.epoch = 0
		return
	}
	s.epoch = max(s.epoch+1, 1) // after the highest epoch comes 1
}

// add takes the response of one partition. Its batches may hold more records than were acquired.
func (a *acquired) add(topic string, id [16]byte, p *kmsg.ShareFetchResponseTopicPartition) {
	fetched := kmsg.NewFetchResponseTopicPartition()
	fetched.Partition, fetched.RecordBatches = p.Partition, p.Records
	read, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Topic: topic, Partition: p.Partition}, &fetched, kgo.DefaultDecompressor(), nil)
	// The client stops at a batch that it cannot decompress, and reports no error if records came before it.
	if n := len(p.AcquiredRecords); read.Err != nil || n > 0 && next <= p.AcquiredRecords[n-1].LastOffset {
		if bad, _ := firstUnreadable(selection.Place{Topic: topic, Partition: p.Partition}, p.Records); bad != nil {
			read.Err = bad
		}
	}
	from := func(offset int64) int {
		i, _ := slices.BinarySearchFunc(read.Records, offset, func(r *kgo.Record, offset int64) int { return cmp.Compare(r.Offset, offset) })
		return i
	}
	for _, r := range p.AcquiredRecords {
		records := read.Records[from(r.FirstOffset):from(r.LastOffset+1)]
		a.ranges = append(a.ranges, acquiredRange{sharePlace{id, p.Partition}, r.FirstOffset, r.LastOffset, records, read.Err != nil})
		a.records = append(a.records, records...)
	}
	refused := connect.RefusedBecause(p.ErrorCode, p.ErrorMessage)
	if kerr.IsRetriable(refused) || errors.Is(refused, kerr.FencedStateEpoch) {
		a.stale, refused = true, nil
	}
	if err := cmp.Or(refused, read.Err); err != nil {
		a.failed = errors.Join(a.failed, fmt.Errorf("%s:%d: %w", topic, p.Partition, err))
	}
}

// acknowledgements accept the first printed records, and release the others.
func (a *acquired) acknowledgements(printed int) (all []kmsg.ShareAcknowledgeRequestTopic) {
	for _, r := range a.ranges {
		types := slices.Repeat([]int8{gapAck}, int(r.last-r.first+1))
		if r.unreadable {
			types = slices.Repeat([]int8{int8(kgo.AckRelease)}, len(types))
		}
		for _, record := range r.records {
			if printed--; printed >= 0 {
				types[record.Offset-r.first] = int8(kgo.AckAccept)
			} else {
				types[record.Offset-r.first] = int8(kgo.AckRelease)
			}
		}
		if len(all) == 0 || all[len(all)-1].TopicID != r.topic {
			all = append(all, kmsg.ShareAcknowledgeRequestTopic{TopicID: r.topic})
		}
		t := &all[len(all)-1]
		if len(t.Partitions) == 0 || t.Partitions[len(t.Partitions)-1].Partition != r.partition {
			t.Partitions = append(t.Partitions, kmsg.ShareAcknowledgeRequestTopicPartition{Partition: r.partition})
		}
		p := &t.Partitions[len(t.Partitions)-1]
		p.AcknowledgementBatches = append(p.AcknowledgementBatches,
			kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{FirstOffset: r.first, LastOffset: r.last, AcknowledgeTypes: types})
	}
	return all
}

// acknowledge tells the broker that the first printed records of got are done. It does so in the background, so that other
// brokers can be asked meanwhile, and calls failed there after an error. The end of ctx does not cancel it.
func (m *shareMember) acknowledge(ctx context.Context, got acquired, printed int, failed func(error)) {
	if len(got.ranges) == 0 {
		return
	}
	got.session.acknowledging.Go(func() {
		if err := m.sendAcknowledgements(ctx, got, printed); err != nil {
			failed(err)
		}
	})
}

func (m *shareMember) sendAcknowledgements(ctx context.Context, got acquired, printed int) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), m.timeout)
	defer cancel()
	req := kmsg.NewPtrShareAcknowledgeRequest()
	req.GroupID, req.MemberID, req.ShareSessionEpoch, req.Topics = &m.group, &m.id, got.session.epoch, got.acknowledgements(printed)
	resp, err := req.RequestWith(ctx, got.session.broker)
	if err == nil {
		err = connect.RefusedBecause(resp.ErrorCode, resp.ErrorMessage)
	}
	if got.session.advance(err); err != nil {
		return err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			err = cmp.Or(err, connect.RefusedBecause(p.ErrorCode, p.ErrorMessage))
		}
	}
	return err
}

// closeSession frees a session at its broker. After a failure the session ends with its connection.
func (m *shareMember) closeSession(ctx context.Context, s *shareSession) {
	if s.acknowledging.Wait(); s.epoch == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	req := kmsg.NewPtrShareAcknowledgeRequest()
	req.GroupID, req.MemberID, req.ShareSessionEpoch = &m.group, &m.id, -1
	_, _ = req.RequestWith(ctx, s.broker)
}
