package e2e

import (
	"testing"
	"time"

	"millrace/broker/config"
	"millrace/broker/protocol/errcode"
	"millrace/engine/batch"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// garbled replaces the records of a batch by bytes that no codec can read, under a right CRC.
func garbled(raw []byte) []byte {
	for i := batch.HeaderSize; i < len(raw); i++ {
		raw[i] = 0xff
	}
	return resealed(raw)
}

func withMaxTimestamp(millis int64) func([]byte) []byte {
	return func(raw []byte) []byte {
		batch.SetMaxTimestamp(raw, millis)
		return raw
	}
}

// trustingTopic creates a topic of one partition that checks compressed batches only by their header.
func trustingTopic(t *testing.T, b *testcluster.Broker, name string, settings ...string) {
	testcluster.CreateTopic(t, testcluster.Client(t, b), name, 1, append(settings, config.CompressedValidation, "header")...)
}

func sendBatch(c *testcluster.Conn, topic string, raw []byte) kmsg.ProduceResponseTopicPartition {
	return c.Produce(testcluster.ProduceRequest(topic, -1, raw)).Topics[0].Partitions[0]
}

func TestTrustedTopicSkipsOnlyTheRecordsOfPlausibleCompressedBatches(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir())
	testcluster.CreateTopic(t, testcluster.Client(t, b), "usual", 1)
	trustingTopic(t, b, "trusted", config.MessageTimestampBeforeMs, "86400000")
	trustingTopic(t, b, "compacted", config.CleanupPolicy, "compact")
	trustingTopic(t, b, "recompressed", config.CompressionType, "gzip")
	trustingTopic(t, b, "limited", "max.decompressed.message.bytes", "5")
	conn, now := testcluster.Dial(t, b), time.Now().UnixMilli()
	const day = 86_400_000
	for _, c := range []struct {
		name, topic string
		batch       sent
		want        int16
	}{
		{"garbage by default", "usual", sent{codec: batch.Zstd, raw: garbled}, errcode.InvalidRecord},
		{"garbage in zstd", "trusted", sent{codec: batch.Zstd, raw: garbled}, errcode.None},
		{"garbage in gzip", "trusted", sent{codec: batch.Gzip, raw: garbled}, errcode.None},
		{"a wrong count", "trusted", sent{codec: batch.LZ4, raw: counted(4)}, errcode.None},
		{"more records than bytes", "trusted", sent{codec: batch.LZ4, raw: counted(1 << 30)}, errcode.InvalidRecord},
		{"uncompressed garbage", "trusted", sent{raw: garbled}, errcode.InvalidRecord},
		{"a wrong CRC", "trusted", sent{codec: batch.Zstd, raw: func(raw []byte) []byte { raw[len(raw)-1]++; return raw }}, errcode.CorruptMessage},
		{"a future time", "trusted", sent{codec: batch.Zstd, time: func(i int32) int64 { return now + int64(i)*day }}, errcode.InvalidTimestamp},
		{"an old time", "trusted", sent{codec: batch.Zstd, time: func(i int32) int64 { return now + int64(i-2)*day }}, errcode.InvalidTimestamp},
		{"garbage without a max timestamp", "trusted", sent{codec: batch.Zstd, raw: func(raw []byte) []byte { return withMaxTimestamp(-1)(garbled(raw)) }}, errcode.InvalidRecord},
		{"no key", "compacted", sent{codec: batch.Zstd, key: func(int32) []byte { return nil }}, errcode.InvalidRecord},
		{"a record above the limit", "limited", sent{codec: batch.Zstd}, errcode.InvalidRecord},
		{"garbage in another codec", "recompressed", sent{codec: batch.Zstd, raw: garbled}, errcode.InvalidRecord},
	} {
		c.batch.count, c.batch.value = 3, []byte("value")
		if got := sendBatch(conn, c.topic, c.batch.build(now)).ErrorCode; got != c.want {
			t.Errorf("%s: error %d, want %d", c.name, got, c.want)
		}
	}
}

// offsetSince returns the result of ListOffsets for a time in a topic's first partition.
func offsetSince(t *testing.T, c *kgo.Client, topic string, millis int64) kmsg.ListOffsetsResponseTopicPartition {
	req := testcluster.LatestOffsets(0)
	req.Topics[0].Topic, req.Topics[0].Partitions[0].Timestamp = topic, millis
	resp, err := req.RequestWith(testcluster.Context(t), testcluster.Direct(c))
	if err != nil {
		t.Fatal(err)
	}
	return resp.Topics[0].Partitions[0]
}

func TestTrustedTopicKeepsItsTimeIndexAndSurvivesAnUnreadableBatch(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b, stop := testcluster.StartBroker(t, dir)
	trustingTopic(t, b, "trusted")
	conn, start := testcluster.Dial(t, b), time.Now().UnixMilli()-1000
	for i, change := range []func([]byte) []byte{nil, withMaxTimestamp(-1), garbled, nil} {
		s := sent{codec: batch.Zstd, count: 3, raw: change, time: func(j int32) int64 { return start + int64(10*i) + int64(j) }}
		if r := sendBatch(conn, "trusted", s.build(0)); r.ErrorCode != 0 || r.BaseOffset != int64(3*i) {
			t.Fatalf("batch %d: %+v", i, r)
		}
	}
	for round := range int64(2) { // from the ring, and after a restart
		c := testcluster.Client(t, b)
		if r := offsetSince(t, c, "trusted", start+21); r.ErrorCode == 0 {
			t.Errorf("a search in the unreadable batch has found offset %d", r.Offset)
		}
		for since, want := range map[int64]int64{1: 1, 12: 5, 31: 10} {
			if r := offsetSince(t, c, "trusted", start+since); r.ErrorCode != 0 || r.Offset != want {
				t.Errorf("round %d, %d ms: offset %d, error %d; want offset %d", round, since, r.Offset, r.ErrorCode, want)
			}
		}
		if r := sendBatch(testcluster.Dial(t, b), "trusted", sent{count: 1}.build(start)); r.ErrorCode != 0 || r.BaseOffset != 12+round {
			t.Errorf("round %d: the partition takes no more records: %+v", round, r)
		}
		if round == 0 {
			stop()
			b, _ = testcluster.StartBroker(t, dir)
		}
	}
}

func TestTrustedBatchesGetTheBrokersTime(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir())
	trustingTopic(t, b, "stamped", config.MessageTimestampType, "LogAppendTime")
	r := sendBatch(testcluster.Dial(t, b), "stamped", sent{codec: batch.Snappy, count: 3}.build(1000))
	for _, record := range testcluster.ConsumeN(t, testcluster.Client(t, b, kgo.ConsumeTopics("stamped")), 3) {
		if got := record.Timestamp.UnixMilli(); got != r.LogAppendTime || got <= 1000 {
			t.Errorf("a record has the time %d, and the response %d", got, r.LogAppendTime)
		}
	}
}

func TestCompactionThatBeginsLaterPassesAnUnreadableBatch(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir(), testcluster.With(t, "log.cleaner.backoff.ms", "10"))
	trustingTopic(t, b, "trusted", "internal.segment.bytes", "100", config.MinCleanableDirtyRatio, "0")
	conn, now := testcluster.Dial(t, b), time.Now().UnixMilli()
	send := func(change func([]byte) []byte) {
		if r := sendBatch(conn, "trusted", sent{codec: batch.Zstd, count: 3, value: []byte("value"), raw: change}.build(now)); r.ErrorCode != 0 {
			t.Fatalf("%+v", r)
		}
	}
	send(garbled)
	send(nil)
	testcluster.AlterResource(t, testcluster.Client(t, b), kmsg.ConfigResourceTypeTopic, "trusted", map[string]string{config.CleanupPolicy: "compact"}, 0)
	send(nil)
	send(nil)
	eventually.True(t, "the removal of the records that follow the unreadable batch", func() bool {
		c := testcluster.Client(t, b, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"trusted": {0: kgo.NewOffset().At(3)}}))
		defer c.Close()
		return testcluster.ConsumeN(t, c, 1)[0].Offset > 3
	})
}
