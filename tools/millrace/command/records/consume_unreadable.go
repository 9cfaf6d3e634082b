package records

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/engine/batch"
	"millrace/tools/millrace/command/connect"
	"millrace/tools/millrace/command/group"
	"millrace/tools/millrace/command/selection"
)

// A broker that does not look into compressed batches may store one that no client can read. The client's error does not say where
// that batch is, so consume finds it again.

// unreadableBatch is a batch that the client cannot decompress or decode.
type unreadableBatch struct {
	at          selection.Place
	first, next int64 // next is the offset behind it
	cause       error
}

func (e *unreadableBatch) Unwrap() error { return e.cause }

func (e *unreadableBatch) Error() string {
	return fmt.Sprintf("the batch at offset %d cannot be read: %v. To read on behind it: millrace consume %s --partition %d --from %d. "+
		"To delete it and all records before it: millrace topic trim %[3]s:%[4]d --before %[5]d", e.first, e.cause, e.at.Topic, e.at.Partition, e.next)
}

// firstUnreadable returns the first of some batches that cannot be read, or else the offset behind the last whole one.
func firstUnreadable(at selection.Place, batches []byte) (bad *unreadableBatch, next int64) {
	for {
		h, err := batch.ParseHeader(batches)
		if err != nil || h.Size() > len(batches) {
			return nil, next
		}
		one := kmsg.NewFetchResponseTopicPartition()
		one.RecordBatches, batches, next = batches[:h.Size()], batches[h.Size():], h.NextOffset()
		if read, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{}, &one, kgo.DefaultDecompressor(), nil); read.Err != nil {
			return &unreadableBatch{at, h.BaseOffset, next, read.Err}, next
		}
	}
}

// locate replaces the error of a partition by an unreadableBatch, if such a batch follows the records that were passed.
func (c *consumer) locate(ctx context.Context, o *connect.ClientOptions, client *kgo.Client, at selection.Place, failure error) error {
	ctx, cancel := o.Within(ctx)
	defer cancel()
	admin := kadm.NewClient(client)
	topics, err := admin.ListTopicsWithInternal(ctx, at.Topic)
	if err != nil {
		return failure
	}
	topic := topics[at.Topic]
	offset, known := c.next[at]
	if !known { // a group that has passed no record
		offset = client.CommittedOffsets()[at.Topic][at.Partition].Offset
	}
	for offset = max(offset, selection.StartOf(ctx, client, at)); ; {
		batches, _ := group.FetchBatches(ctx, client, &topic, at.Partition, offset) // after an error there are none
		bad, next := firstUnreadable(at, batches)
		if bad != nil {
			return bad
		} else if next <= offset {
			return failure
		}
		offset = next
	}
}
