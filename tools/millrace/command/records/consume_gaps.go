package records

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/tools/millrace/command/connect"
	"millrace/tools/millrace/command/selection"
)

// The last offsets of a partition may have no records: repair and compaction leave empty batches, and retention deletes
// records while they are being read. The client passes such a gap without telling, so consume looks for it itself.

// gapPatience is how long consume --exit-at-end waits for a record before it looks for a gap.
const gapPatience = 500 * time.Millisecond

// poll waits for records, but only so long that the command can look for gaps and follow its topics.
func (c *consumer) poll(ctx context.Context, client *kgo.Client) kgo.Fetches {
	ctx, cancel := context.WithTimeout(ctx, gapPatience)
	defer cancel()
	return client.PollFetches(ctx)
}

// advance looks for gaps if no poll has passed a record for a while.
func (c *consumer) advance(ctx context.Context, o *connect.ClientOptions, client *kgo.Client, passed bool, ends map[selection.Place]int64) {
	if !passed {
		if time.Since(c.advanced) < gapPatience {
			return
		}
		c.finishAtGaps(ctx, o, client, ends)
	}
	c.advanced = time.Now()
}

// finishAtGaps removes the partitions from ends that have no record left before their end. It returns at the first one
// that has a record or does not respond, because the command has to wait for that one anyway.
func (c *consumer) finishAtGaps(ctx context.Context, o *connect.ClientOptions, client *kgo.Client, ends map[selection.Place]int64) {
	ctx, cancel := o.Within(ctx)
	defer cancel()
	metadata, err := kadm.NewClient(client).Metadata(ctx, c.topics...)
	if err != nil {
		return
	}
	for at, end := range ends {
		for c.next[at] < end {
			after := c.skipGap(ctx, client, metadata.Topics[at.Topic], at)
			if after <= c.next[at] {
				return
			}
			c.next[at] = after
		}
		delete(ends, at)
	}
}

// skipGap fetches one batch at the next offset of a partition. It returns the offset of the batch's first record, or the one
// after the batch if that has none. It returns the next offset itself if it learns nothing.
func (c *consumer) skipGap(ctx context.Context, client *kgo.Client, topic kadm.TopicDetail, at selection.Place) int64 {
	opts := kgo.ProcessFetchPartitionOpts{KeepControlRecords: true, Offset: c.next[at], Topic: at.Topic, Partition: at.Partition}
	req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = at.Partition, opts.Offset, 1
	req.MinBytes, req.MaxWaitMillis = 1, int32(gapPatience.Milliseconds())
	req.Topics = []kmsg.FetchRequestTopic{{Topic: at.Topic, TopicID: topic.ID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	if c.committed {
		req.IsolationLevel, opts.IsolationLevel = 1, kgo.ReadCommitted()
	}
	resp, err := req.RequestWith(ctx, client.Broker(int(topic.Partitions[at.Partition].Leader)))
	if err != nil || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return opts.Offset
	}
	fetched, after := kgo.ProcessFetchPartition(opts, &resp.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
	switch {
	case errors.Is(fetched.Err, kerr.OffsetOutOfRange):
		return max(opts.Offset, selection.StartOf(ctx, client, at))
	case fetched.Err != nil:
		return opts.Offset
	case len(fetched.Records) > 0:
		return fetched.Records[0].Offset
	}
	return after
}
