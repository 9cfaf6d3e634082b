package broker

import (
	"maps"
	"slices"
	"testing"

	"millrace/broker/errcode"
	"millrace/broker/txn"
	"millrace/raft"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A topic was deleted, or is new, and no controller can be asked. Its partitions hid those behind them, whose markers were never sent again.
func TestEveryMarkerIsAnswered(t *testing.T) {
	a := newAPICaller(t)
	here, absent, other := txn.Partition{Topic: apisTopic}, txn.Partition{Topic: "absent"}, txn.Partition{Topic: "absent", Partition: 1}
	m := &txn.Markers{ID: "id", Transaction: txn.Transaction{ProducerID: 1 << 40, Start: 1}, MarkerEpoch: 1, Partitions: []txn.Partition{absent, here, other}}
	for name, c := range map[string]struct {
		newest *raft.Image
		want   map[txn.Partition]int16
	}{
		"no controller": {nil, map[txn.Partition]int16{absent: errcode.UnknownTopicOrPartition, here: errcode.None, other: errcode.UnknownTopicOrPartition}},
		"deleted":       {a.b.meta.Image(), map[txn.Partition]int16{absent: errcode.None, here: errcode.None, other: errcode.None}},
	} {
		type answer struct {
			p    txn.Partition
			code int16
		}
		answers, asked := make(chan answer, 2*len(m.Partitions)), 0
		newest := func(*raft.Image) *raft.Image { asked++; return c.newest }
		a.b.txns.distribute(m, newest, func(p txn.Partition, code int16) { answers <- answer{p, code} })
		got := map[txn.Partition]int16{}
		for range m.Partitions {
			select {
			case x := <-answers:
				got[x.p] = x.code
			case <-testContext(t).Done():
				t.Fatalf("%s: only %v", name, got)
			}
		}
		if !maps.Equal(got, c.want) || asked != 1 {
			t.Errorf("%s: %v, want %v; the newest metadata was asked for %d times", name, got, c.want, asked)
		}
	}
}

// An unclean election has taken the marker, and with it what the log knew of the producer's epoch. DescribeProducers shows epoch -1, with
// which tools were refused, so nothing could end the transaction.
func TestTransactionOfAnUnknownEpochCanBeAborted(t *testing.T) {
	a := newTxnCaller(t)
	a.want("a record", a.produce(12, &a.id, a.epoch), errcode.None)
	id := a.producer
	a.end(5, false)
	log := a.b.partitions.Get(apisTopic, 0).Log()
	eventually(t, "the marker is settled", func() bool { return log.LastStableOffset(log.AppendedEnd()) == log.AppendedEnd() })
	if err := log.Truncate(log.AppendedEnd()-1, log.LeaderEpoch()); err != nil {
		t.Fatal(err)
	}
	describe := kmsg.NewPtrDescribeProducersRequest()
	describe.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: apisTopic, Partitions: []int32{0}}}
	producer := func() kmsg.DescribeProducersResponseTopicPartitionActiveProducer {
		t.Helper()
		found := a.call(describe).(*kmsg.DescribeProducersResponse).Topics[0].Partitions[0].ActiveProducers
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
	m.Topics = []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: apisTopic, Partitions: []int32{0}}}
	abort.Markers = append(abort.Markers, m)
	a.want("abort", a.call(abort).(*kmsg.WriteTxnMarkersResponse).Markers[0].Topics[0].Partitions[0].ErrorCode, errcode.None)
	if open = producer(); open.CurrentTxnStartOffset != -1 {
		t.Errorf("%+v: the transaction is still open", open)
	}
}
