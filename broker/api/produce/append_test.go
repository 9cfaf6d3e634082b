package produce

import (
	"testing"

	"millrace/broker/protocol/errcode"
	"millrace/broker/protocol/wire"
	"millrace/broker/replica"
	"millrace/engine"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A partition may be deleted or lose its leader between the append and the moment in which the loop notes the offset.
func TestBatchThatIsRefusedAfterItsAppendHasNoOffset(t *testing.T) {
	p := &produceRequest{
		client: &Client{}, version: 8, topics: []produceTopic{{name: "t"}},
		results: []wire.ProduceResult{{BaseOffset: -1, LogAppendMillis: -1, LeaderID: -1}},
	}
	p.pending.Store(2) // the batch, and the walk that goes on
	p.Acked(0, replica.ErrPartitionGone, false)
	p.results[0].BaseOffset = 7
	resp := kmsg.NewPtrProduceResponse()
	resp.Version = 8
	if err := resp.ReadFrom(p.encode(nil)[4:]); err != nil { // after the correlation id
		t.Fatal(err)
	}
	if r := resp.Topics[0].Partitions[0]; r.ErrorCode != errcode.UnknownTopicOrPartition || r.BaseOffset != -1 {
		t.Errorf("answer %+v", r)
	}
}

// librdkafka and sarama give up a batch and raise their epoch after most other codes.
func TestPassingFailureOfAnAppendHasACodeThatAllClientsRetry(t *testing.T) {
	for _, err := range []error{
		engine.ErrClosed, engine.ErrStaleEpoch, engine.ErrDiskFull, engine.ErrFailed, engine.ErrQuarantined, engine.ErrDropped,
		replica.ErrNotLeader, replica.ErrNotEnough, replica.ErrOffline, replica.ErrStopped, replica.ErrMirrored,
	} {
		switch code := appendCode(err); code {
		case errcode.NotLeaderOrFollower, errcode.KafkaStorageError, errcode.NotEnoughReplicas, errcode.UnknownTopicOrPartition:
		default:
			t.Errorf("%v: error %d", err, code)
		}
	}
}
