package e2e

import (
	"errors"
	"io"
	"math"
	"testing"

	"millrace/engine"
	"millrace/engine/batch"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A producer that wants no answers has no other way to hear that a batch was refused.
func TestRefusedBatchWithoutAcksClosesItsConnection(t *testing.T) {
	t.Parallel()
	a := testcluster.NewCaller(t)
	req := a.Valid(0, 9).(*kmsg.ProduceRequest)
	req.Acks = 0
	records := req.Topics[0].Partitions[0].Records
	records[len(records)-1] ^= 1
	if _, err := a.Conn.Write(testcluster.Framed(req, 1)); err != nil {
		t.Fatal(err)
	}
	if _, _, err := a.Conn.Receive(testcluster.ClientPatience); !errors.Is(err, io.EOF) {
		t.Errorf("the connection goes on: %v", err)
	}
}

// A client tells the application which records were to blame (KIP-467).
func TestAllRecordsWithoutKeyAreNamed(t *testing.T) {
	b, _ := testcluster.StartBroker(t, t.TempDir())
	c := testcluster.Client(t, b)
	testcluster.CreateTopic(t, c, "compact", 1, "cleanup.policy", "compact")
	records := batch.NewBuilder(0, -1)
	for i := range int32(5) {
		key := []byte("k")
		if i%2 == 1 {
			key = nil
		}
		records.AppendAt(i, 1000, key, []byte("v"), nil)
	}
	r := produceRaw(t, b, "compact", records.Build())
	testcluster.WantCode(t, "records without a key", r.ErrorCode, kerr.InvalidRecord)
	if len(r.ErrorRecords) != 2 || r.ErrorRecords[0].RelativeOffset != 1 || r.ErrorRecords[1].RelativeOffset != 3 {
		t.Errorf("%+v", r.ErrorRecords)
	}
}

func TestBatchesAreStoredWithTheCodecOfTheirTopic(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir())
	for stored, want := range map[string]batch.Codec{"uncompressed": batch.None, "gzip": batch.Gzip, "snappy": batch.Snappy, "lz4": batch.LZ4, "zstd": batch.Zstd, "producer": batch.Snappy} {
		testcluster.CreateTopic(t, testcluster.Client(t, b), stored, 1, "compression.type", stored)
		c := testcluster.Client(t, b, kgo.ConsumeTopics(stored), kgo.ProducerBatchCompression(kgo.SnappyCompression()))
		testcluster.ProduceN(t, c, stored, 0, 500)
		testcluster.ProduceN(t, c, stored, 500, 500)
		testcluster.ConsumeAll(t, c, 1000)
		spans, _, err := b.Partitions.TopicByName([]byte(stored)).Partition(0).Log().Read(engine.ReadRequest{UpTo: math.MaxInt64, MaxBytes: 1, MinOne: true, MayBlock: true}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if h, err := batch.ParseHeader(spans[0].Mem); err != nil || h.Codec() != want {
			t.Errorf("%s: stored with %v, %v", stored, h.Codec(), err)
		}
		spans[0].Owner.Release()
	}
}

// What unfolds to more than the topic takes is refused as if it had come so.
func TestBatchThatIsTooLargeInItsTopicsCodecIsRefused(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir())
	c := testcluster.Client(t, b, kgo.ProducerBatchCompression(kgo.GzipCompression()))
	testcluster.CreateTopic(t, c, "t", 1, "compression.type", "uncompressed", "max.message.bytes", "10000")
	err := c.ProduceSync(testcluster.Context(t), &kgo.Record{Topic: "t", Value: make([]byte, 20_000)}).FirstErr()
	if !errors.Is(err, kerr.MessageTooLarge) {
		t.Errorf("%v", err)
	}
	testcluster.ProduceN(t, c, "t", 0, 10)
}
