package retention

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/tools/millrace/internal/permitted"
)

// logs has what the leaders report about some topics.
type logs struct {
	starts, ends kadm.ListedOffsets
	localStarts  kadm.ListedOffsets           // of tiered topics
	firstSince   map[int64]kadm.ListedOffsets // the first offsets that a retention.ms keeps
	sizes        map[string]map[int32]int64   // of the largest replica; empty without the permission
	failed       map[string]bool              // topics of which an offset is missing
}

// partition is one partition of logs. bytes is negative if it is not known.
type partition struct {
	index                         int32
	start, localStart, end, bytes int64
}

// measure asks for what the effects of some steps depend on. The number of requests grows only with the different values of retention.ms.
func measure(ctx context.Context, client *kgo.Client, steps []step, now time.Time) (*logs, error) {
	var topics, tiered, bySize []string
	byAge := map[int64][]string{}
	for i := range steps {
		s := &steps[i]
		if topics = append(topics, s.topic); s.before.Tier.Enabled {
			tiered = append(tiered, s.topic)
		}
		total := s.total()
		if total.millis >= 0 {
			byAge[total.millis] = append(byAge[total.millis], s.topic)
		}
		if total.bytes > 0 {
			bySize = append(bySize, s.topic)
		}
	}
	admin := kadm.NewClient(client)
	l := &logs{firstSince: map[int64]kadm.ListedOffsets{}, sizes: map[string]map[int32]int64{}, failed: map[string]bool{}}
	var first error
	keep := func(listed kadm.ListedOffsets, err error) kadm.ListedOffsets {
		if first == nil {
			first = l.noteFailures(listed, err)
		}
		return listed
	}
	l.starts, l.ends = keep(admin.ListStartOffsets(ctx, topics...)), keep(admin.ListEndOffsets(ctx, topics...))
	if len(tiered) > 0 {
		l.localStarts = keep(admin.ListLocalLogStartOffsets(ctx, tiered...))
	}
	for millis, topics := range byAge {
		l.firstSince[millis] = keep(admin.ListOffsetsAfterMilli(ctx, max(now.UnixMilli()-millis, 0), topics...))
	}
	if len(bySize) > 0 && permitted.OnCluster(ctx, client, kmsg.ACLOperationDescribe) {
		l.addSizes(ctx, admin, bySize)
	}
	return l, first
}

// noteFailures marks the topics of which a response lacks a partition. It returns err unless that is the failure of some leaders.
func (l *logs) noteFailures(listed kadm.ListedOffsets, err error) error {
	listed.Each(func(o kadm.ListedOffset) { l.failed[o.Topic] = l.failed[o.Topic] || o.Err != nil })
	shards, ok := errors.AsType[*kadm.ShardErrors](err)
	if !ok || shards.AllFailed {
		return err
	}
	for _, shard := range shards.Errs {
		if req, ok := shard.Req.(*kmsg.ListOffsetsRequest); ok {
			for _, t := range req.Topics {
				l.failed[t.Topic] = true
			}
		}
	}
	return nil
}

func (l *logs) addSizes(ctx context.Context, admin *kadm.Client, topics []string) {
	var asked kadm.TopicsSet
	for _, topic := range topics {
		l.sizes[topic] = map[int32]int64{}
		for p := range l.ends[topic] {
			asked.Add(topic, p)
		}
	}
	all, _ := admin.DescribeAllLogDirs(ctx, asked) // a size that is missing counts as unknown
	for _, dirs := range all {
		dirs.EachPartition(func(p kadm.DescribedLogDirPartition) {
			if sizes := l.sizes[p.Topic]; sizes != nil {
				sizes[p.Partition] = max(sizes[p.Partition], p.Size)
			}
		})
	}
}

// below returns the records of a topic that lie before an offset in each partition. It leaves out partitions whose offsets are missing.
func (l *logs) below(topic string, cut func(partition) int64) Effect {
	e := Effect{Topic: topic, Below: map[int32]int64{}}
	for index, end := range l.ends[topic] {
		start, ok := l.starts.Lookup(topic, index)
		if !ok || start.Err != nil || end.Err != nil {
			continue
		}
		p := partition{index: index, start: start.Offset, localStart: l.localStarts[topic][index].Offset, end: end.Offset, bytes: -1}
		if bytes, ok := l.sizes[topic][index]; ok {
			p.bytes = bytes
		}
		e.Below[index] = max(p.start, min(cut(p), p.end))
		e.Records += e.Below[index] - p.start
	}
	return e
}
