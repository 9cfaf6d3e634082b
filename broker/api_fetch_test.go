package broker_test

import (
	"encoding/binary"
	"io"
	"math"
	"testing"
	"time"

	"millrace/broker/api/fetch"
	"millrace/broker/protocol/errcode"
	"millrace/engine"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestFetchAnswersEveryPartitionItIsAskedFor(t *testing.T) {
	b, _ := testcluster.StartBroker(t, t.TempDir())
	honest(t, b)
	c := testcluster.Dial(t, b)
	for _, version := range []int16{4, 6, 11, 12} {
		resp := c.Fetch(testcluster.FetchRequest(version, "honest", -1, 0, 7, -2147483648), testcluster.ClientPatience)
		if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 4 {
			t.Fatalf("version %d: %+v", version, resp.Topics)
		}
		for i, want := range []int16{errcode.UnknownTopicOrPartition, errcode.None, errcode.UnknownTopicOrPartition, errcode.UnknownTopicOrPartition} {
			if p := resp.Topics[0].Partitions[i]; p.ErrorCode != want {
				t.Errorf("version %d, partition %d: error %d, want %d", version, p.Partition, p.ErrorCode, want)
			}
		}
	}
}

// The first batch is sent however small the limits are, or its consumer would never get past it.
func TestFetchOfZeroBytesGetsOneBatch(t *testing.T) {
	b, _ := testcluster.StartBroker(t, t.TempDir())
	honest(t, b)
	c := testcluster.Dial(t, b)
	req := testcluster.FetchRequest(12, "honest", 0)
	req.MaxBytes, req.Topics[0].Partitions[0].PartitionMaxBytes = 0, 0
	if r := c.Fetch(req, testcluster.ClientPatience); len(r.Topics) != 1 || len(r.Topics[0].Partitions[0].RecordBatches) == 0 {
		t.Errorf("nothing was sent: %+v", r)
	}
}

// An incremental answer names what changed, and nothing else.
func TestFetchSessionTellsOnlyWhatChanged(t *testing.T) {
	b, _ := testcluster.StartBroker(t, t.TempDir())
	p, _ := honest(t, b) // 20 records
	c := testcluster.Dial(t, b)
	req := testcluster.FetchRequest(11, "honest", 0)
	req.SessionEpoch, req.Topics[0].Partitions[0].FetchOffset = 0, 20
	first := c.Fetch(req, testcluster.ClientPatience)
	if first.SessionID == 0 || len(first.Topics) != 1 {
		t.Fatalf("no session: %+v", first)
	}
	next := testcluster.FetchRequest(11, "honest")
	next.Topics, next.SessionID, next.SessionEpoch, next.MaxWaitMillis = nil, first.SessionID, 1, 50
	if r := c.Fetch(next, testcluster.ClientPatience); r.ErrorCode != 0 || len(r.Topics) != 0 {
		t.Errorf("nothing changed, but: %+v", r)
	}
	next.SessionEpoch, next.MaxWaitMillis = 2, 600_000 // only the record can end the wait
	before := b.Fetches()
	go func() {
		for b.Fetches() == before && t.Context().Err() == nil {
			time.Sleep(time.Millisecond)
		}
		p.ProduceSync(t.Context(), kgo.StringRecord("x"))
	}()
	if r := c.Fetch(next, eventually.Patience); len(r.Topics) != 1 || len(r.Topics[0].Partitions[0].RecordBatches) == 0 {
		t.Errorf("new data was not told: %+v", r)
	}
	if r := c.Fetch(next, testcluster.ClientPatience); r.ErrorCode != errcode.InvalidFetchSessionEpoch {
		t.Errorf("an old session epoch: error %d", r.ErrorCode)
	}
	next.SessionID++
	if r := c.Fetch(next, testcluster.ClientPatience); r.ErrorCode != errcode.FetchSessionIDNotFound {
		t.Errorf("a foreign session: error %d", r.ErrorCode)
	}
}

// bulk fills a topic with records that stay in memory, a batch each.
func bulk(t *testing.T, b *testcluster.Broker, topic string, records, size int) {
	t.Helper()
	p := testcluster.Client(t, b, kgo.DefaultProduceTopic(topic), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0))
	for range records {
		if err := p.ProduceSync(testcluster.Context(t), &kgo.Record{Value: make([]byte, size)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
}

// Whole batches seldom fill an answer to its last byte: what is there and does not fit counts, too.
func TestFetchDoesNotWaitForBytesThatDoNotFit(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir())
	bulk(t, b, "bulk", 2, 600_000)
	req := testcluster.FetchRequest(12, "bulk", 0)
	req.MinBytes, req.MaxWaitMillis = 1<<20, 600_000
	if r := testcluster.Dial(t, b).Fetch(req, 20*time.Second); len(r.Topics[0].Partitions[0].RecordBatches) < 600_000 {
		t.Errorf("an answer without records: %+v", r)
	}
}

// What consumers do not take at once is copied: their answers must fit into that memory together.
func TestConsumersThatTakeTheirTimeStayConnected(t *testing.T) {
	b, _ := testcluster.StartBroker(t, t.TempDir())
	bulk(t, b, "bulk", 40, 500_000)
	req := testcluster.FetchRequest(12, "bulk", 0)
	req.MaxBytes, req.Topics[0].Partitions[0].PartitionMaxBytes = 50<<20, 50<<20
	consumers := make([]*testcluster.Conn, 20)
	for i := range consumers {
		consumers[i] = testcluster.Dial(t, b)
		_, _ = consumers[i].Write(testcluster.Framed(req, 1))
	}
	sizes := make([]uint32, len(consumers))
	for i, c := range consumers {
		must.OK(t, c.SetReadDeadline(time.Now().Add(eventually.Patience)))
		must.OK(t, binary.Read(c, binary.BigEndian, &sizes[i]))
	}
	// All responses have begun. A later timer of each loop shows that what did not fit the sockets has been copied.
	for _, loop := range b.Net.Loops() {
		fired := make(chan struct{})
		loop.Post(task(func() { loop.After(100*time.Millisecond, task(func() { close(fired) })) }))
		<-fired
	}
	for i, c := range consumers {
		if n, err := io.CopyN(io.Discard, c, int64(sizes[i])); err != nil || n < 500_000 {
			t.Fatalf("consumer %d got %d bytes: %v", i, n, err)
		}
	}
}

// task is a function that an event loop runs.
type task func()

func (f task) Run() { f() }

// An answer of more than 2 GiB does not fit its frame, and ended the broker. Beside the records it names topics and partitions.
func TestLargestFetchFitsItsFrame(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir(), testcluster.With(t, "fetch.max.bytes", "2147483647"))
	const each = 512 // bytes of a partition that has a topic of its own
	if room := math.MaxInt32 - int(b.FetchMaxBytes()); room < fetch.PartitionsMax*each+engine.MaxBatchBytes {
		t.Errorf("%d bytes of records leave %d to all else", b.FetchMaxBytes(), room)
	}
}
