package coordinatorapi_test

import (
	"slices"
	"testing"

	"millrace/broker/coordinator/txn"
	"millrace/broker/protocol/errcode"
	"millrace/broker/request/topicname"
	"millrace/engine/producer"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// An unclean election has taken the marker, and with it what the log knew of the producer's epoch. DescribeProducers shows epoch -1, with
// which tools were refused, so nothing could end the transaction.
func TestTransactionOfAnUnknownEpochCanBeAborted(t *testing.T) {
	t.Parallel()
	a := testcluster.NewTxnCaller(t)
	a.Want("a record", a.Produce(12, &a.ID, a.Epoch), errcode.None)
	id := a.Producer
	a.End(5, false)
	log := a.Broker.Partitions.Get(testcluster.CallerTopic, 0).Log()
	eventually.True(t, "the marker is settled", func() bool { return log.LastStableOffset(log.AppendedEnd()) == log.AppendedEnd() })
	if err := log.Truncate(log.AppendedEnd()-1, log.LeaderEpoch()); err != nil {
		t.Fatal(err)
	}
	describe := kmsg.NewPtrDescribeProducersRequest()
	describe.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: testcluster.CallerTopic, Partitions: []int32{0}}}
	producer := func() kmsg.DescribeProducersResponseTopicPartitionActiveProducer {
		t.Helper()
		found := a.Call(describe).(*kmsg.DescribeProducersResponse).Topics[0].Partitions[0].ActiveProducers
		i := slices.IndexFunc(found, func(p kmsg.DescribeProducersResponseTopicPartitionActiveProducer) bool { return p.ProducerID == id })
		if i < 0 {
			t.Fatalf("producer %d is unknown: %+v", id, found)
		}
		return found[i]
	}
	open := producer()
	if open.ProducerEpoch != -1 || open.CurrentTxnStartOffset < 0 {
		t.Fatalf("%+v: the transaction is not open in an unknown epoch", open)
	}
	abort := kmsg.NewPtrWriteTxnMarkersRequest()
	abort.Version = 1
	m := kmsg.NewWriteTxnMarkersRequestMarker()
	m.ProducerID, m.ProducerEpoch = id, int16(open.ProducerEpoch)
	m.Topics = []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: testcluster.CallerTopic, Partitions: []int32{0}}}
	abort.Markers = append(abort.Markers, m)
	a.Want("abort", a.Call(abort).(*kmsg.WriteTxnMarkersResponse).Markers[0].Topics[0].Partitions[0].ErrorCode, errcode.None)
	if open = producer(); open.CurrentTxnStartOffset != -1 {
		t.Errorf("%+v: the transaction is still open", open)
	}
}

// TxnOffsetCommit takes the lock of a group coordinator while it holds that of a transaction coordinator. The response to a
// marker took the two locks in the other order, which could stop both coordinators for ever.
func TestGroupCoordinatorIsFreeWhileItsMarkerIsAcknowledged(t *testing.T) {
	t.Parallel()
	a := testcluster.NewCaller(t)
	name := a.Group()
	c, _ := a.Broker.Coordinators.GroupCoordinator(name)
	acknowledged, release := make(chan int16), make(chan struct{})
	defer close(release)
	marker := producer.Marker{Transaction: producer.Transaction{ProducerID: 1 << 40, Start: 1}, MarkerEpoch: 1}
	go a.Broker.Coordinators.Router().WriteMarker(txn.Partition{Topic: topicname.Offsets, Partition: offsetsOf(a, name).Index}, marker, func(code int16) {
		acknowledged <- code
		<-release
	})
	if code := <-acknowledged; code != errcode.None {
		t.Fatalf("error code %d", code)
	}
	eventually.True(t, "the group coordinator's lock is free", func() bool { return !c.Busy() })
}
