package broker

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"maps"
	"net"
	"strings"
	"testing"
	"time"

	"millrace/broker/config"
	"millrace/broker/errcode"
	"millrace/engine/batch"
	"millrace/tools/process"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// anyPort is one listener on loopback.
var anyPort = []config.Listener{{Name: "PLAINTEXT", Host: "127.0.0.1"}}

// startBroker runs a broker on dir and a free port until the test ends, or
// until stop is called.
func startBroker(t testing.TB, dir string, mod ...func(*Options)) (b *Broker, stop func()) {
	t.Helper()
	o := Options{DataDir: dir, NodeID: 1, Listeners: anyPort, Logger: slog.New(slog.NewTextHandler(testWriter{t}, &slog.HandlerOptions{Level: slog.LevelWarn}))}
	for _, m := range mod {
		m(&o)
	}
	if o.Config == nil {
		o.Config = testConfig(t)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	b, err := Start(ctx, o)
	if err != nil {
		t.Fatal(err)
	}
	stop = func() {
		ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		defer cancel()
		if err := b.Shutdown(ctx); err != nil {
			t.Errorf("shutdown: %v", err)
		}
	}
	t.Cleanup(stop)
	return b, stop
}

// testConfig is a small broker's, with these settings: names and values by turns.
func testConfig(t testing.TB, settings ...string) *config.Broker {
	t.Helper()
	values := map[string]string{"group.initial.rebalance.delay.ms": "0", "millrace.wal.bytes": "268435456", "millrace.tail.ring.bytes": "33554432"}
	for i := 0; i < len(settings); i += 2 {
		values[settings[i]] = settings[i+1]
	}
	if values["millrace.shards"] == "" { // else the test has a shape of its own
		maps.Copy(values, process.ManyCores())
	}
	c, err := config.New(values)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

type testWriter struct{ t testing.TB }

func (w testWriter) Write(p []byte) (int, error) {
	w.t.Logf("%s", p)
	return len(p), nil
}

func TestProducedRecordsAreConsumed(t *testing.T) {
	b, _ := startBroker(t, t.TempDir())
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
			produceN(t, client(t, b, append(tc.opts, kgo.DefaultProduceTopic(topic))...), topic, 0, n)
			consumeAll(t, client(t, b, kgo.ConsumeTopics(topic)), n)
		})
	}
}

func TestAcksZeroRecordsArriveWithoutAnswers(t *testing.T) {
	b, _ := startBroker(t, t.TempDir())
	c := client(t, b, kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite())
	produceN(t, c, "zero", 0, 100)
	consumeN(t, client(t, b, kgo.ConsumeTopics("zero")), 100)
}

func TestRestartKeepsRecordsTopicsAndGroups(t *testing.T) {
	dir := t.TempDir()
	b, stop := startBroker(t, dir)
	produceN(t, client(t, b), "kept", 0, 500)
	g := client(t, b, kgo.ConsumeTopics("kept"), kgo.ConsumerGroup("g"), kgo.DisableAutoCommit())
	consumeN(t, g, 500)
	if err := g.CommitUncommittedOffsets(testContext(t)); err != nil {
		t.Fatal(err)
	}
	g.Close()
	stop()

	b, _ = startBroker(t, dir)
	produceN(t, client(t, b), "kept", 500, 500)
	consumeAll(t, client(t, b, kgo.ConsumeTopics("kept")), 1000)
	offsets, err := kadm.NewClient(client(t, b)).FetchOffsets(testContext(t), "g")
	if err != nil {
		t.Fatal(err)
	}
	if o, ok := offsets.Lookup("kept", 0); !ok || o.At != 500 {
		t.Fatalf("committed offset after the restart: %+v", offsets)
	}
}

func TestGroupMembersShareAndHandOver(t *testing.T) {
	b, _ := startBroker(t, t.TempDir())
	mustCreate(t, client(t, b), "shared", 4)
	seen := make(chan *kgo.Record, 4096)
	ctx := testContext(t)
	member := func() *kgo.Client {
		c := client(t, b, kgo.ConsumeTopics("shared"), kgo.ConsumerGroup("team"))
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
	produceN(t, client(t, b, kgo.RecordPartitioner(kgo.RoundRobinPartitioner())), "shared", 0, 400)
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
	produceN(t, client(t, b, kgo.RecordPartitioner(kgo.RoundRobinPartitioner())), "shared", 400, 400)
	await(400)
	two.Close()
}

func TestUnknownApiVersionsVersionIsAnsweredInVersionZero(t *testing.T) {
	b, _ := startBroker(t, t.TempDir())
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
	if err := conn.SetReadDeadline(time.Now().Add(10 * time.Second)); err != nil {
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
	a := newAPICaller(t)
	for _, id := range []string{"", "tx"} {
		req := a.valid(0, 7).(*kmsg.ProduceRequest)
		req.TransactionID = &id
		if code := a.call(req).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode; code != errcode.None {
			t.Errorf("plain records with the transactional id %q: error code %d", id, code)
		}
	}
}

func TestEveryAdvertisedVersionIsDecodable(t *testing.T) {
	for _, a := range apis {
		req := kmsg.RequestForKey(a.key)
		if req == nil {
			t.Fatalf("api key %d is unknown to kmsg", a.key)
		}
		if a.max > req.MaxVersion() {
			t.Errorf("%s: version %d is advertised, kmsg knows %d", kmsg.NameForKey(a.key), a.max, req.MaxVersion())
		}
		set := 0
		for _, on := range []bool{a.raw != nil, a.inline != nil, a.blocking != nil} {
			if on {
				set++
			}
		}
		if set != 1 {
			t.Errorf("%s has %d handlers", kmsg.NameForKey(a.key), set)
		}
	}
}

func TestBadBatchesAreRefusedWithKafkasCodes(t *testing.T) {
	b, _ := startBroker(t, t.TempDir())
	c := client(t, b)
	produceN(t, c, "strict", 0, 1)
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
func produceRaw(t *testing.T, b *Broker, topic string, records []byte) kmsg.ProduceResponseTopicPartition {
	t.Helper()
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = -1, 1000
	rt := kmsg.NewProduceRequestTopic()
	rt.Topic, rt.TopicID = topic, b.meta.Image().Topic(topic).ID
	rp := kmsg.NewProduceRequestTopicPartition()
	rp.Records = records
	rt.Partitions = append(rt.Partitions, rp)
	req.Topics = append(req.Topics, rt)
	return ask(t, client(t, b), req).Topics[0].Partitions[0]
}

// sarama before 1.45.1 sends batches without their max timestamp: a search by time must find their records all the same.
func TestRecordsAreFoundByTimeWhateverTheirHeaderSays(t *testing.T) {
	b, _ := startBroker(t, t.TempDir())
	c := client(t, b)
	now := b.now().UnixMilli()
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
			mustCreate(t, c, topic, 1)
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
			found, err := kadm.NewClient(c).ListOffsetsAfterMilli(testContext(t), now+15, topic)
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
	b, _ := startBroker(t, t.TempDir())
	mustCreate(t, client(t, b), "recent", 1, "message.timestamp.before.max.ms", "1000")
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
	b, _ := startBroker(t, t.TempDir())
	mustCreate(t, client(t, b), "recent", 1, "message.timestamp.before.max.ms", "3600000")
	now := b.now().UnixMilli()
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
func captureBatch(t *testing.T, b *Broker, topic string) []byte {
	t.Helper()
	req := fetchOf(0, topic, 0) // of the version that the client chooses
	req.MaxWaitMillis, req.Topics[0].TopicID = 1000, b.meta.Image().Topic(topic).ID
	raw := ask(t, client(t, b), req).Topics[0].Partitions[0].RecordBatches
	if len(raw) == 0 {
		t.Fatal("nothing was fetched")
	}
	return raw
}

// A batch may be larger than a commit; only the topic says what is too large. That makes a producer split its batch.
func TestBatchLargerThanACommitIsTaken(t *testing.T) {
	b, _ := startBroker(t, t.TempDir(), func(o *Options) { o.Config = testConfig(t, "millrace.commit.max.bytes", "2097152") })
	mustCreate(t, client(t, b), "large", 1, "max.message.bytes", "12000000")
	p := client(t, b, kgo.ProducerBatchMaxBytes(20_000_000), kgo.ProducerBatchCompression(kgo.NoCompression()))
	value := bytes.Repeat([]byte("0123456789"), 1_100_000)
	for range 2 {
		if err := p.ProduceSync(testContext(t), &kgo.Record{Topic: "large", Value: value}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	err := p.ProduceSync(testContext(t), &kgo.Record{Topic: "large", Value: make([]byte, 13_000_000)}).FirstErr()
	if !errors.Is(err, kerr.MessageTooLarge) {
		t.Errorf("the producer was told: %v", err)
	}
	for i, r := range consumeN(t, client(t, b, kgo.ConsumeTopics("large")), 2) {
		if !bytes.Equal(r.Value, value) {
			t.Errorf("record %d came back with %d bytes", i, len(r.Value))
		}
	}
}

func TestSecondProcessIsKeptOut(t *testing.T) {
	dir := t.TempDir()
	startBroker(t, dir)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	b, err := Start(ctx, Options{DataDir: dir, NodeID: 1, Listeners: anyPort})
	if err == nil {
		err = errors.Join(errors.New("a second broker opened the data directory"), b.Shutdown(ctx))
		t.Fatal(err)
	}
}
