package records

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/command/connect"
)

const (
	batchBytesDefault = 1_000_012 // the client's default
	batchBytesMax     = 2 * cli.LineMax

	// These are upper bounds for the bytes that the encoding adds to keys, values and headers.
	batchOverhead, recordOverhead, headerOverhead = 70, 36, 10
)

// describeRetention returns retention.ms of a topic, and whether the topic deletes records by the timestamps of producers.
func describeRetention(ctx context.Context, client *kgo.Client, topic string) (retention time.Duration, deletes bool) {
	s := connect.TopicSettings(ctx, client, topic, "retention.ms", "cleanup.policy", "message.timestamp.type")
	millis, err := strconv.ParseInt(s["retention.ms"], 10, 64)
	limited := err == nil && millis >= 0 && millis <= int64(math.MaxInt64/time.Millisecond)
	return time.Duration(millis) * time.Millisecond, limited && strings.Contains(s["cleanup.policy"], "delete") && s["message.timestamp.type"] != "LogAppendTime"
}

// sizeLimit is max.message.bytes of a topic, or 0 if that is unknown.
type sizeLimit int

func describeSizeLimit(ctx context.Context, client *kgo.Client, topic string) sizeLimit {
	n, _ := strconv.Atoi(connect.TopicSettings(ctx, client, topic, "max.message.bytes")["max.message.bytes"])
	return sizeLimit(n)
}

// batchSize returns the size of the client's largest batch. It is not below the default, because the broker checks a batch
// after its compression, and the client before.
func (l sizeLimit) batchSize() int32 { return int32(min(max(l, batchBytesDefault), batchBytesMax)) }

// belowBatchSize reports whether the client would fill batches beyond the limit, unless it is flushed before.
func (l sizeLimit) belowBatchSize() bool { return l > 0 && l < batchBytesDefault }

// holds reports whether a batch with records of that size is certain to be accepted.
func (l sizeLimit) holds(size int) bool {
	return batchOverhead+size <= int(min(cmp.Or(l, batchBytesDefault), batchBytesMax))
}

// refusal explains MESSAGE_TOO_LARGE for a record.
func (l sizeLimit) refusal(r *kgo.Record) string {
	size := recordBytesMax(r) - recordOverhead - len(r.Headers)*headerOverhead
	if l == 0 {
		return fmt.Sprintf("the record has %d bytes; max.message.bytes of %s is unknown, because the topic is new or may not be described, so batches of up to %d bytes are sent",
			size, r.Topic, batchBytesDefault)
	}
	return fmt.Sprintf("the record has %d bytes, and max.message.bytes of %s is %d, which includes about 70 bytes for the batch", size, r.Topic, l)
}

// recordBytesMax returns an upper bound for the size of a record in a batch.
func recordBytesMax(r *kgo.Record) int {
	n := recordOverhead + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		n += headerOverhead + len(h.Key) + len(h.Value)
	}
	return n
}
