package topic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/batch"
	"millrace/tools/millrace/command/selection"
	"millrace/tools/millrace/internal/permitted"
)

// A search by time passes over records without a timestamp, however new they are. So a trim by time reads the newest records that it
// would delete. A record that lies before checkedOffsets others, all older than the time, is taken to be older too.

const (
	checkedOffsets  = 1000
	checkFetchBytes = 1 << 20
	checkWaitMillis = 500 // a broker may have to download the records first
	checksAtOnce    = 16
)

// offsetRange has the offsets [from, to).
type offsetRange struct{ from, to int64 }

// refuseUnstamped returns an error unless the timestamps show that some ranges of a topic's partitions may be deleted for their age.
func refuseUnstamped(ctx context.Context, client *kgo.Client, topic string, ranges map[int32]offsetRange) error {
	if len(ranges) == 0 {
		return nil
	}
	if !permitted.OnTopic(ctx, client, kmsg.ACLOperationRead, topic) {
		return fmt.Errorf("%s: nothing was deleted: a trim by time needs READ on the topic, to see that its records have timestamps; a trim by offset does not", topic)
	}
	details, err := kadm.NewClient(client).ListTopicsWithInternal(ctx, topic)
	if err != nil {
		return err
	}
	detail := details[topic]
	partitions, slots := slices.Sorted(maps.Keys(ranges)), make(chan struct{}, checksAtOnce)
	refusals := make([]error, len(partitions))
	var checking sync.WaitGroup
	for i, p := range partitions {
		slots <- struct{}{}
		checking.Go(func() {
			defer func() { <-slots }()
			r := ranges[p]
			switch offset, found, err := firstUnstamped(ctx, client, &detail, p, offsetRange{max(r.from, r.to-checkedOffsets), r.to}); {
			case err != nil:
				refusals[i] = fmt.Errorf("%s:%d: nothing was deleted, because the records' timestamps could not be read; a trim by offset does not need them: %w", topic, p, err)
			case found:
				refusals[i] = fmt.Errorf("%s:%d: nothing was deleted: the record at offset %d has no timestamp, so its age is not known. "+
					"Trim by offset (millrace topic trim %[1]s:%[2]d --before OFFSET), or lower retention.ms, which counts from the arrival of such records", topic, p, offset)
			}
		})
	}
	checking.Wait()
	return cmp.Or(refusals...)
}

// firstUnstamped returns the offset of the first record in a range that has no timestamp.
func firstUnstamped(ctx context.Context, client *kgo.Client, topic *kadm.TopicDetail, partition int32, r offsetRange) (offset int64, found bool, err error) {
	for r.from < r.to {
		req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, r.from, checkFetchBytes
		req.MinBytes, req.MaxWaitMillis = 1, checkWaitMillis
		req.Topics = []kmsg.FetchRequestTopic{{Topic: topic.Topic, TopicID: topic.ID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
		resp, err := req.RequestWith(ctx, client.Broker(int(topic.Partitions[partition].Leader)))
		if err != nil {
			return 0, false, err
		}
		if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
			return 0, false, errors.New("the fetch response omits the partition")
		}
		fetched := &resp.Topics[0].Partitions[0]
		if errors.Is(kerr.ErrorForCode(fetched.ErrorCode), kerr.OffsetOutOfRange) {
			if start := selection.StartOf(ctx, client, selection.Place{Topic: topic.Topic, Partition: partition}); start > r.from { // retention was faster
				r.from = start
				continue
			}
		}
		if err := kerr.ErrorForCode(fetched.ErrorCode); err != nil {
			return 0, false, err
		}
		for rest := fetched.RecordBatches; len(rest) >= batch.HeaderSize && r.from < r.to; {
			h, err := batch.ParseHeader(rest)
			if err != nil {
				return 0, false, err
			}
			if h.Size() > len(rest) {
				break
			}
			if offset, found := unstampedIn(rest[:h.Size()], &h, r); found {
				return offset, true, nil
			}
			r.from, rest = max(r.from, h.NextOffset()), rest[h.Size():]
		}
	}
	return 0, false, nil
}

// unstampedIn is firstUnstamped for one batch. The header decides if the records cannot be read.
func unstampedIn(b []byte, h *batch.Header, r offsetRange) (offset int64, found bool) {
	if h.LogAppendTime() || h.IsControl() {
		return 0, false
	}
	err := batch.Scan(b, batch.NoLimit, func(rec *batch.Record) bool {
		offset = h.BaseOffset + int64(rec.OffsetDelta)
		found = r.from <= offset && offset < r.to && h.BaseTimestamp+rec.TimestampDelta < 0
		return !found
	})
	if err != nil {
		return max(h.BaseOffset, r.from), h.BaseOffset < r.to && h.Unstamped()
	}
	return offset, found
}
