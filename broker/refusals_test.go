package broker

import (
	"testing"

	"millrace/broker/errcode"
	"millrace/raft"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A batch behind one that was refused is refused, too, although the log does not know the producer yet: the first one could never be taken.
func TestNoBatchOvertakesARefusedOne(t *testing.T) {
	a := newAPICaller(t)
	batches := idempotentBatches("late", raft.UUID{}, 3)
	send := func(c *apiCaller, i int, code int16, offset int64) {
		t.Helper()
		if p := c.call(batches[i]).(*kmsg.ProduceResponse).Topics[0].Partitions[0]; p.ErrorCode != code || p.BaseOffset != offset {
			t.Errorf("batch %d: %+v, want error %d, offset %d", i, p, code, offset)
		}
	}
	send(a, 0, errcode.UnknownTopicOrPartition, -1)
	send(a, 1, errcode.UnknownTopicOrPartition, -1)
	mustCreate(t, client(t, a.b), "late", 1)
	send(a, 2, errcode.OutOfOrderSequenceNumber, -1)
	send(a, 1, errcode.OutOfOrderSequenceNumber, -1)
	for i := range batches {
		send(a, i, 0, int64(i))
	}

	// Where nothing was refused a producer may go on anywhere, as in Kafka.
	batches = idempotentBatches("other", raft.UUID{}, 3)
	mustCreate(t, client(t, a.b), "other", 1)
	send(a, 2, 0, 0)
}
