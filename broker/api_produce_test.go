package broker

import (
	"errors"
	"io"
	"math"
	"testing"

	"millrace/broker/errcode"
	"millrace/broker/replica"
	"millrace/broker/wire"
	"millrace/engine"
	"millrace/engine/batch"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A partition may be deleted or lose its leader between the append and the moment in which the loop notes the offset.
func TestBatchThatIsRefusedAfterItsAppendHasNoOffset(t *testing.T) {
	p := &produceRequest{
		s: &session{}, version: 8, topics: []produceTopic{{name: "t"}},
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

// A producer that wants no answers has no other way to hear that a batch was refused.
func TestRefusedBatchWithoutAcksClosesItsConnection(t *testing.T) {
	a := newAPICaller(t)
	req := a.valid(0, 9).(*kmsg.ProduceRequest)
	req.Acks = 0
	records := req.Topics[0].Partitions[0].Records
	records[len(records)-1] ^= 1
	if _, err := a.conn.Write(framed(req, 1)); err != nil {
		t.Fatal(err)
	}
	if _, _, err := a.conn.receive(clientPatience); !errors.Is(err, io.EOF) {
		t.Errorf("the connection goes on: %v", err)
	}
}

// A client tells the application which records were to blame (KIP-467).
func TestAllRecordsWithoutKeyAreNamed(t *testing.T) {
	b, _ := startBroker(t, t.TempDir())
	c := client(t, b)
	mustCreate(t, c, "compact", 1, "cleanup.policy", "compact")
	records := batch.NewBuilder(0, -1)
	for i := range int32(5) {
		key := []byte("k")
		if i%2 == 1 {
			key = nil
		}
		records.AppendAt(i, 1000, key, []byte("v"), nil)
	}
	r := produceRaw(t, b, "compact", records.Build())
	wantCode(t, "records without a key", r.ErrorCode, kerr.InvalidRecord)
	if len(r.ErrorRecords) != 2 || r.ErrorRecords[0].RelativeOffset != 1 || r.ErrorRecords[1].RelativeOffset != 3 {
		t.Errorf("%+v", r.ErrorRecords)
	}
}

func TestBatchesAreStoredWithTheCodecOfTheirTopic(t *testing.T) {
	b, _ := startBroker(t, t.TempDir())
	for _, stored := range []string{"uncompressed", "gzip", "snappy", "lz4", "zstd", "producer"} {
		mustCreate(t, client(t, b), stored, 1, "compression.type", stored)
		c := client(t, b, kgo.ConsumeTopics(stored), kgo.ProducerBatchCompression(kgo.SnappyCompression()))
		produceN(t, c, stored, 0, 500)
		produceN(t, c, stored, 500, 500)
		consumeAll(t, c, 1000)
		want := codecs[stored]
		if stored == "producer" {
			want = codecs["snappy"]
		}
		spans, _, err := b.partitions.TopicByName([]byte(stored)).Partition(0).Log().Read(engine.ReadRequest{UpTo: math.MaxInt64, MaxBytes: 1, MinOne: true, MayBlock: true}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if h, err := batch.ParseHeader(spans[0].Mem); err != nil || h.Codec() != *want {
			t.Errorf("%s: stored with %v, %v", stored, h.Codec(), err)
		}
		spans[0].Owner.Release()
	}
}

// What unfolds to more than the topic takes is refused as if it had come so.
func TestBatchThatIsTooLargeInItsTopicsCodecIsRefused(t *testing.T) {
	b, _ := startBroker(t, t.TempDir())
	c := client(t, b, kgo.ProducerBatchCompression(kgo.GzipCompression()))
	mustCreate(t, c, "t", 1, "compression.type", "uncompressed", "max.message.bytes", "10000")
	err := c.ProduceSync(testContext(t), &kgo.Record{Topic: "t", Value: make([]byte, 20_000)}).FirstErr()
	if !errors.Is(err, kerr.MessageTooLarge) {
		t.Errorf("%v", err)
	}
	produceN(t, c, "t", 0, 10)
}
