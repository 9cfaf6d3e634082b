package e2e

import (
	"bytes"
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"millrace/broker"
	"millrace/broker/protocol/errcode"
	"millrace/engine/batch"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestProducedRecordsAreConsumed(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir())
	const n = 1000
	for _, tc := range []struct {
		name string
		opts []kgo.Opt
	}{
		{"defaults", nil},
		{"acks-1", []kgo.Opt{kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.LeaderAck())}},
		{"gzip", []kgo.Opt{kgo.ProducerBatchCompression(kgo.GzipCompression())}},
		{"lz4", []kgo.Opt{kgo.ProducerBatchCompression(kgo.Lz4Compression())}},
		{"zstd", []kgo.Opt{kgo.ProducerBatchCompression(kgo.ZstdCompression())}},
		{"none", []kgo.Opt{kgo.ProducerBatchCompression(kgo.NoCompression())}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			topic := "t-" + tc.name
			testcluster.ProduceN(t, testcluster.Client(t, b, append(tc.opts, kgo.DefaultProduceTopic(topic))...), topic, 0, n)
			testcluster.ConsumeAll(t, testcluster.Client(t, b, kgo.ConsumeTopics(topic)), n)
		})
	}
}

func TestAcksZeroRecordsArriveWithoutAnswers(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir())
	c := testcluster.Client(t, b, kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite())
	testcluster.ProduceN(t, c, "zero", 0, 100)
	testcluster.ConsumeN(t, testcluster.Client(t, b, kgo.ConsumeTopics("zero")), 100)
}

func TestRestartKeepsRecordsTopicsAndGroups(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b, stop := testcluster.StartBroker(t, dir)
	testcluster.ProduceN(t, testcluster.Client(t, b), "kept", 0, 500)
	g := testcluster.Client(t, b, kgo.ConsumeTopics("kept"), kgo.ConsumerGroup("g"), kgo.DisableAutoCommit())
	testcluster.ConsumeN(t, g, 500)
	if err := g.CommitUncommittedOffsets(testcluster.Context(t)); err != nil {
		t.Fatal(err)
	}
	g.Close()
	stop()

	b, _ = testcluster.StartBroker(t, dir)
	testcluster.ProduceN(t, testcluster.Client(t, b), "kept", 500, 500)
	testcluster.ConsumeAll(t, testcluster.Client(t, b, kgo.ConsumeTopics("kept")), 1000)
	offsets, err := kadm.NewClient(testcluster.Client(t, b)).FetchOffsets(testcluster.Context(t), "g")
	if err != nil {
		t.Fatal(err)
	}
	if o, ok := offsets.Lookup("kept", 0); !ok || o.At != 500 {
		t.Fatalf("committed offset after the restart: %+v", offsets)
	}
}

func TestGroupMembersShareAndHandOver(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir())
	testcluster.CreateTopic(t, testcluster.Client(t, b), "shared", 4)
	seen := make(chan *kgo.Record, 4096)
	ctx := testcluster.Context(t)
	member := func() *kgo.Client {
		c := testcluster.Client(t, b, kgo.ConsumeTopics("shared"), kgo.ConsumerGroup("team"))
		go func() {
			for {
				f := c.PollFetches(ctx)
				if f.IsClientClosed() || ctx.Err() != nil {
					return
				}
				f.EachRecord(func(r *kgo.Record) { seen <- r })
			}
		}()
		return c
	}
	one, two := member(), member()
	testcluster.ProduceN(t, testcluster.Client(t, b, kgo.RecordPartitioner(kgo.RoundRobinPartitioner())), "shared", 0, 400)
	await := func(n int) {
		t.Helper()
		for range n {
			select {
			case <-seen:
			case <-ctx.Done():
				t.Fatal("records are missing")
			}
		}
	}
	await(400)
	one.Close() // leaves the group: the other takes over
	testcluster.ProduceN(t, testcluster.Client(t, b, kgo.RecordPartitioner(kgo.RoundRobinPartitioner())), "shared", 400, 400)
	await(400)
	two.Close()
}

func TestUnknownApiVersionsVersionIsAnsweredInVersionZero(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir())
	conn, err := net.Dial("tcp", b.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	// key 18, version 99, correlation id 7, no client id
	if _, err := conn.Write([]byte{0, 0, 0, 10, 0, 18, 0, 99, 0, 0, 0, 7, 0xff, 0xff}); err != nil {
		t.Fatal(err)
	}
	buf := make([]byte, 1024)
	if err := conn.SetReadDeadline(time.Now().Add(testcluster.ClientPatience)); err != nil {
		t.Fatal(err)
	}
	n, err := conn.Read(buf)
	if err != nil {
		t.Fatal(err)
	}
	if n < 8 || buf[7] != 7 {
		t.Fatalf("answer %x", buf[:n])
	}
	resp := kmsg.NewPtrApiVersionsResponse()
	if err := resp.ReadFrom(buf[8:n]); err != nil {
		t.Fatal(err)
	}
	if resp.ErrorCode != 35 || len(resp.ApiKeys) != 1 || resp.ApiKeys[0].ApiKey != 18 {
		t.Fatalf("answer %+v", resp)
	}
}

// Only the batch says whether it is transactional, as in Kafka: brod sends an empty id with every request.
func TestATransactionalIDAloneIsNoTransaction(t *testing.T) {
	t.Parallel()
	a := testcluster.NewCaller(t)
	for _, id := range []string{"", "tx"} {
		req := a.Valid(0, 7).(*kmsg.ProduceRequest)
		req.TransactionID = &id
		if code := a.Call(req).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode; code != errcode.None {
			t.Errorf("plain records with the transactional id %q: error code %d", id, code)
		}
	}
}

func TestBadBatchesAreRefusedWithKafkasCodes(t *testing.T) {
	b, _ := testcluster.StartBroker(t, t.TempDir())
	c := testcluster.Client(t, b)
	testcluster.ProduceN(t, c, "strict", 0, 1)
	good := captureBatch(t, b, "strict")
	for name, tc := range map[string]struct {
		change func([]byte) []byte
		code   int16
	}{
		"empty":       {func([]byte) []byte { return nil }, errcode.InvalidRecord},
		"flipped bit": {func(r []byte) []byte { r[len(r)-1] ^= 1; return r }, errcode.CorruptMessage},
		"magic 1":     {func(r []byte) []byte { r[16] = 1; return r }, errcode.InvalidRecord},
		"truncated":   {func(r []byte) []byte { return r[:len(r)-3] }, errcode.CorruptMessage},
		"two batches": {func(r []byte) []byte { return append(r, r...) }, errcode.InvalidRecord},
	} {
		t.Run(name, func(t *testing.T) {
			if got := produceRaw(t, b, "strict", tc.change(append([]byte(nil), good...))).ErrorCode; got != tc.code {
				t.Errorf("error code %d, want %d", got, tc.code)
			}
		})
	}
}

// produceRaw sends records as they are to a topic's first partition.
func produceRaw(t *testing.T, b *testcluster.Broker, topic string, records []byte) kmsg.ProduceResponseTopicPartition {
	t.Helper()
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = -1, 1000
	rt := kmsg.NewProduceRequestTopic()
	rt.Topic, rt.TopicID = topic, b.Meta.Image().Topic(topic).ID
	rp := kmsg.NewProduceRequestTopicPartition()
	rp.Records = records
	rt.Partitions = append(rt.Partitions, rp)
	req.Topics = append(req.Topics, rt)
	return testcluster.Ask(t, testcluster.Client(t, b), req).Topics[0].Partitions[0]
}

// sarama before 1.45.1 sends batches without their max timestamp: a search by time must find their records all the same.
func TestRecordsAreFoundByTimeWhateverTheirHeaderSays(t *testing.T) {
	b, _ := testcluster.StartBroker(t, t.TempDir())
	c := testcluster.Client(t, b)
	now := b.Now().UnixMilli()
	for name, tc := range map[string]struct {
		codec  batch.Codec
		change func(raw []byte)
	}{
		"no max timestamp":             {batch.None, func(raw []byte) { batch.SetMaxTimestamp(raw, batch.NoTimestamp) }},
		"no max timestamp, compressed": {batch.Gzip, func(raw []byte) { batch.SetMaxTimestamp(raw, batch.NoTimestamp) }},
		"too early a max timestamp":    {batch.None, func(raw []byte) { batch.SetMaxTimestamp(raw, now) }},
		"too early a max, gzip":        {batch.Gzip, func(raw []byte) { batch.SetMaxTimestamp(raw, now) }},
		"too early a max, lz4":         {batch.LZ4, func(raw []byte) { batch.SetMaxTimestamp(raw, now+10) }},
		"too late a max, zstd":         {batch.Zstd, func(raw []byte) { batch.SetMaxTimestamp(raw, now+1000) }},
		"the broker's kind of time":    {batch.Gzip, func(raw []byte) { batch.SetLogAppendTime(raw, now+10) }},
	} {
		t.Run(name, func(t *testing.T) {
			topic := strings.NewReplacer(" ", "-", ",", "", "'", "").Replace(name)
			testcluster.CreateTopic(t, c, topic, 1)
			build := batch.NewBuilder(0, 0)
			build.SetCodec(tc.codec)
			for i := range int64(3) {
				build.Append(now+i*10, nil, []byte("value"), nil)
			}
			raw := build.Build()
			tc.change(raw)
			if r := produceRaw(t, b, topic, raw); r.ErrorCode != 0 {
				t.Fatalf("refused: error %d", r.ErrorCode)
			}
			found, err := kadm.NewClient(c).ListOffsetsAfterMilli(testcluster.Context(t), now+15, topic)
			if err != nil {
				t.Fatal(err)
			}
			if o, _ := found.Lookup(topic, 0); o.Err != nil || o.Offset != 2 || o.Timestamp != now+20 {
				t.Errorf("from %d: %+v; want offset 2 of %d", now+15, o, now+20)
			}
		})
	}
}

// Records without a timestamp are not too old for message.timestamp.before.max.ms.
func TestRecordsWithoutTimestampAreNotTooOld(t *testing.T) {
	b, _ := testcluster.StartBroker(t, t.TempDir())
	testcluster.CreateTopic(t, testcluster.Client(t, b), "recent", 1, "message.timestamp.before.max.ms", "1000")
	for timestamp, want := range map[int64]int16{batch.NoTimestamp: errcode.None, 1000: errcode.InvalidTimestamp} {
		build := batch.NewBuilder(0, 0)
		build.Append(timestamp, nil, []byte("value"), nil)
		if r := produceRaw(t, b, "recent", build.Build()); r.ErrorCode != want {
			t.Errorf("timestamp %d: error %d, want %d", timestamp, r.ErrorCode, want)
		}
	}
}

// The first record of a batch need not be its oldest.
func TestOldRecordIsRefusedWhereverItStands(t *testing.T) {
	b, _ := testcluster.StartBroker(t, t.TempDir())
	testcluster.CreateTopic(t, testcluster.Client(t, b), "recent", 1, "message.timestamp.before.max.ms", "3600000")
	now := b.Now().UnixMilli()
	for _, codec := range []batch.Codec{batch.None, batch.Gzip} {
		build := batch.NewBuilder(0, 0)
		build.SetCodec(codec)
		for _, timestamp := range []int64{now, 1000, now} {
			build.Append(timestamp, nil, []byte("value"), nil)
		}
		if r := produceRaw(t, b, "recent", build.Build()); r.ErrorCode != errcode.InvalidTimestamp {
			t.Errorf("codec %v: error %d, want %d", codec, r.ErrorCode, errcode.InvalidTimestamp)
		}
	}
}

// captureBatch fetches the raw bytes of a topic's first batch.
func captureBatch(t *testing.T, b *testcluster.Broker, topic string) []byte {
	t.Helper()
	req := testcluster.FetchRequest(0, topic, 0) // of the version that the client chooses
	req.MaxWaitMillis, req.Topics[0].TopicID = 1000, b.Meta.Image().Topic(topic).ID
	raw := testcluster.Ask(t, testcluster.Client(t, b), req).Topics[0].Partitions[0].RecordBatches
	if len(raw) == 0 {
		t.Fatal("nothing was fetched")
	}
	return raw
}

// A batch may be larger than a commit; only the topic says what is too large. That makes a producer split its batch.
func TestBatchLargerThanACommitIsTaken(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir(), testcluster.With(t, "millrace.commit.max.bytes", "2097152"))
	testcluster.CreateTopic(t, testcluster.Client(t, b), "large", 1, "max.message.bytes", "12000000")
	p := testcluster.Client(t, b, kgo.ProducerBatchMaxBytes(20_000_000), kgo.ProducerBatchCompression(kgo.NoCompression()))
	value := bytes.Repeat([]byte("0123456789"), 1_100_000)
	for range 2 {
		if err := p.ProduceSync(testcluster.Context(t), &kgo.Record{Topic: "large", Value: value}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	err := p.ProduceSync(testcluster.Context(t), &kgo.Record{Topic: "large", Value: make([]byte, 13_000_000)}).FirstErr()
	if !errors.Is(err, kerr.MessageTooLarge) {
		t.Errorf("the producer was told: %v", err)
	}
	for i, r := range testcluster.ConsumeN(t, testcluster.Client(t, b, kgo.ConsumeTopics("large")), 2) {
		if !bytes.Equal(r.Value, value) {
			t.Errorf("record %d came back with %d bytes", i, len(r.Value))
		}
	}
}

func TestSecondProcessIsKeptOut(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	testcluster.StartBroker(t, dir)
	ctx, cancel := context.WithTimeout(t.Context(), testcluster.ClientPatience)
	defer cancel()
	b, err := broker.Start(ctx, broker.Options{DataDir: dir, NodeID: 1, Listeners: testcluster.AnyPort})
	if err == nil {
		err = errors.Join(errors.New("a second broker opened the data directory"), b.Shutdown(ctx))
		t.Fatal(err)
	}
}
