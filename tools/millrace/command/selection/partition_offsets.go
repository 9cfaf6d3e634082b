package selection

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// OffsetLister lists offsets of topics, as kadm.Client does.
type OffsetLister interface {
	ListStartOffsets(ctx context.Context, topics ...string) (kadm.ListedOffsets, error)
	ListEndOffsets(ctx context.Context, topics ...string) (kadm.ListedOffsets, error)
	ListCommittedOffsets(ctx context.Context, topics ...string) (kadm.ListedOffsets, error)
	ListOffsetsAfterMilli(ctx context.Context, millis int64, topics ...string) (kadm.ListedOffsets, error)
}

// SomePartitions is an OffsetLister that asks only for the wanted partitions, so that it neither waits for the leaders of the
// others nor fails with them. Those are listed with the offset -1.
type SomePartitions struct {
	Client *kgo.Client
	Wanted func(topic string, partition int32) bool
}

// The timestamps with which ListOffsets asks for the ends of a partition.
const (
	timestampOfEnd   = -1
	timestampOfStart = -2
)

// ListStartOffsets implements OffsetLister.
func (s SomePartitions) ListStartOffsets(ctx context.Context, topics ...string) (kadm.ListedOffsets, error) {
	return s.list(ctx, timestampOfStart, false, topics)
}

// ListEndOffsets implements OffsetLister.
func (s SomePartitions) ListEndOffsets(ctx context.Context, topics ...string) (kadm.ListedOffsets, error) {
	return s.list(ctx, timestampOfEnd, false, topics)
}

// ListCommittedOffsets implements OffsetLister.
func (s SomePartitions) ListCommittedOffsets(ctx context.Context, topics ...string) (kadm.ListedOffsets, error) {
	return s.list(ctx, timestampOfEnd, true, topics)
}

// ListOffsetsAfterMilli implements OffsetLister. A partition without such a record is listed with its end.
func (s SomePartitions) ListOffsetsAfterMilli(ctx context.Context, millis int64, topics ...string) (kadm.ListedOffsets, error) {
	ends, err := s.ListEndOffsets(ctx, topics...) // first, so that no record falls between the two requests
	if err != nil {
		return nil, err
	}
	found, err := s.list(ctx, millis, false, topics)
	found.Each(func(o kadm.ListedOffset) {
		if end, listed := ends.Lookup(o.Topic, o.Partition); listed && o.Err == nil && o.Offset < 0 {
			found[o.Topic][o.Partition] = end
		}
	})
	return found, err
}

func (s SomePartitions) list(ctx context.Context, timestamp int64, committed bool, topics []string) (kadm.ListedOffsets, error) {
	details, err := kadm.NewClient(s.Client).ListTopicsWithInternal(ctx, topics...)
	if err != nil {
		return nil, err
	}
	listed, req := kadm.ListedOffsets{}, kmsg.NewPtrListOffsetsRequest()
	if committed {
		req.IsolationLevel = 1
	}
	for name, topic := range details {
		listed[name] = map[int32]kadm.ListedOffset{}
		if topic.Err != nil {
			listed[name][-1] = kadm.ListedOffset{Topic: name, Partition: -1, Err: topic.Err}
		}
		asked := kmsg.ListOffsetsRequestTopic{Topic: name}
		for index := range topic.Partitions {
			listed[name][index] = kadm.ListedOffset{Topic: name, Partition: index, Offset: -1}
			if s.Wanted(name, index) {
				p := kmsg.NewListOffsetsRequestTopicPartition()
				p.Partition, p.Timestamp = index, timestamp
				asked.Partitions = append(asked.Partitions, p)
			}
		}
		if len(asked.Partitions) > 0 {
			req.Topics = append(req.Topics, asked)
		}
	}
	if len(req.Topics) == 0 {
		return listed, nil
	}
	resp, err := req.RequestWith(ctx, s.Client)
	if err != nil {
		return nil, err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if partitions := listed[t.Topic]; partitions != nil {
				partitions[p.Partition] = kadm.ListedOffset{
					Topic: t.Topic, Partition: p.Partition, Timestamp: p.Timestamp, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch, Err: kerr.ErrorForCode(p.ErrorCode),
				}
			}
		}
	}
	return listed, nil
}

// StartOf returns the first offset of a partition, or no offset above 0 if that is not known.
func StartOf(ctx context.Context, client *kgo.Client, at Place) int64 {
	starts, _ := SomePartitions{client, func(_ string, p int32) bool { return p == at.Partition }}.ListStartOffsets(ctx, at.Topic)
	return starts[at.Topic][at.Partition].Offset
}

// Place names a partition.
type Place struct {
	Topic     string
	Partition int32
}
