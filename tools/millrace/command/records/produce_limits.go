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

	"millrace/engine/batch"
	"millrace/tools/millrace/command/connect"
)

const (
	batchBytesDefault = 1_000_012  // the client's default
	requestBytes      = 1 << 20    // as in Java; the client would copy a larger request many times while its buffer grows
	requestBytesMax   = 1 << 30    // the most that the client can send
	limitDefault      = 1<<20 + 12 // max.message.bytes, unless a broker or a topic sets it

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

// batchSize returns the size up to which the client fills a batch, before its compression.
func (l sizeLimit) batchSize() int { return int(min(cmp.Or(l, batchBytesDefault), batchBytesDefault)) }

// recordsSize returns how many bytes the records of a batch may have after their compression.
func (l sizeLimit) recordsSize() int { return int(cmp.Or(l, limitDefault)) - batch.HeaderSize }

// refusal explains MESSAGE_TOO_LARGE for a record.
func (l sizeLimit) refusal(r *kgo.Record) string {
	size := dataBytes(r.Key, r.Value, r.Headers)
	if l == 0 {
		return fmt.Sprintf("the record has %d bytes; max.message.bytes of %s is unknown, because the topic is new or may not be described", size, r.Topic)
	}
	return fmt.Sprintf("the record has %d bytes, and max.message.bytes of %s is %d, which counts them after --compression, with about 70 more for the batch", size, r.Topic, l)
}

// bytesMax returns an upper bound for the size of a record in a batch.
func (r *lineRecord) bytesMax() int {
	return recordOverhead + len(r.headers)*headerOverhead + dataBytes(r.key, r.value, r.headers)
}

func dataBytes(key, value []byte, headers []kgo.RecordHeader) int {
	n := len(key) + len(value)
	for _, h := range headers {
		n += len(h.Key) + len(h.Value)
	}
	return n
}
