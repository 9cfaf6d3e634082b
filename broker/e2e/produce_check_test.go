package e2e

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"testing"
	"time"

	"millrace/broker"
	"millrace/broker/api/check"
	"millrace/broker/protocol/errcode"
	"millrace/engine/batch"
	"millrace/engine/disk/simclock"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// sent is a batch that a producer may send, with something wrong in it.
type sent struct {
	codec batch.Codec
	count int32
	value []byte
	time  func(i int32) int64
	key   func(i int32) []byte
	raw   func(raw []byte) []byte // changes what was built
}

func (s sent) build(now int64) []byte {
	b := batch.NewBuilder(0, -1)
	b.SetCodec(s.codec)
	for i := range s.count {
		t, key := now, []byte("key")
		if s.time != nil {
			t = s.time(i)
		}
		if s.key != nil {
			key = s.key(i)
		}
		b.AppendAt(i, t, key, s.value, nil)
	}
	raw := b.Build()
	if s.raw != nil {
		raw = s.raw(raw)
	}
	return raw
}

// resealed gives a batch that was changed its right CRC.
func resealed(raw []byte) []byte {
	batch.SetMaxTimestamp(raw, batch.PeekMaxTimestamp(raw))
	return raw
}

// counted has a header that says n records.
func counted(n int32) func([]byte) []byte {
	return func(raw []byte) []byte {
		binary.BigEndian.PutUint32(raw[23:], uint32(n-1)) // last offset delta
		binary.BigEndian.PutUint32(raw[57:], uint32(n))
		return resealed(raw)
	}
}

// flagged has a bit of the attributes set.
func flagged(bit byte) func([]byte) []byte {
	return func(raw []byte) []byte {
		raw[22] |= bit
		return resealed(raw)
	}
}

func produceVersioned(a *testcluster.Caller, version int16, topic string, records []byte) kmsg.ProduceResponseTopicPartition {
	req := a.Valid(0, version).(*kmsg.ProduceRequest)
	req.Topics[0].Topic, req.Topics[0].TopicID = topic, a.Broker.Meta.Image().Topic(topic).ID
	req.Topics[0].Partitions[0].Records = records
	return a.Call(req).(*kmsg.ProduceResponse).Topics[0].Partitions[0]
}

// The codes and the records that are named are Kafka's, with one exception: for a payload that does not unpack it says UNKNOWN_SERVER_ERROR unless the
// payload just ends too early.
func TestWhatIsWrongWithABatch(t *testing.T) {
	t.Parallel()
	a := testcluster.NewCaller(t)
	c := testcluster.Client(t, a.Broker)
	testcluster.CreateTopic(t, c, "plain", 1)
	testcluster.CreateTopic(t, c, "small", 1, "max.message.bytes", "1000")
	testcluster.CreateTopic(t, c, "compact", 1, "cleanup.policy", "compact")
	testcluster.CreateTopic(t, c, "append", 1, "message.timestamp.type", "LogAppendTime")
	testcluster.CreateTopic(t, c, "recent", 1, "message.timestamp.before.max.ms", "60000")
	testcluster.CreateTopic(t, c, "gzip", 1, "compression.type", "gzip")
	now := a.Broker.Now().UnixMilli()
	day := int64(24 * time.Hour / time.Millisecond)
	at := func(wrong int64, indexes ...int32) func(int32) int64 {
		return func(i int32) int64 {
			if slices.Contains(indexes, i) {
				return wrong
			}
			return now
		}
	}
	second := func(i int32) []byte {
		if i == 1 {
			return nil
		}
		return []byte("key")
	}
	type check struct {
		name    string
		topic   string
		version int16
		sent    sent
		want    *kerr.Error
		records []int32
	}
	checks := []check{
		{"nothing", "plain", 9, sent{raw: func([]byte) []byte { return nil }}, kerr.InvalidRecord, nil},
		{"an old format", "plain", 9, sent{count: 1, raw: func(raw []byte) []byte { raw[16] = 1; return raw }}, kerr.InvalidRecord, nil},
		{"two batches", "plain", 9, sent{count: 1, raw: func(raw []byte) []byte { return append(raw, raw...) }}, kerr.InvalidRecord, nil},
		{"a wrong CRC", "plain", 9, sent{count: 1, raw: func(raw []byte) []byte { raw[20]++; return raw }}, kerr.CorruptMessage, nil},
		{"too many bytes", "small", 9, sent{count: 1, value: make([]byte, 1000)}, kerr.MessageTooLarge, nil},
		{"a base offset", "plain", 9, sent{count: 1, raw: func(raw []byte) []byte { batch.SetBaseOffset(raw, 5); return raw }}, kerr.InvalidRecord, nil},
		{"zstd of an old client", "plain", 6, sent{count: 1, codec: batch.Zstd}, kerr.UnsupportedCompressionType, nil},
		{"zstd", "plain", 7, sent{count: 1, codec: batch.Zstd}, nil, nil},
		{"zstd into another codec", "gzip", 7, sent{count: 1, codec: batch.Zstd}, nil, nil},
		{"a control batch", "plain", 9, sent{count: 1, raw: flagged(0x20)}, kerr.InvalidRecord, nil},
		{"a codec that does not exist", "plain", 9, sent{count: 1, raw: flagged(7)}, kerr.InvalidRecord, nil},
		{"the broker's kind of time", "append", 9, sent{count: 2, raw: flagged(8)}, kerr.InvalidTimestamp, []int32{0, 1}},
		{"the broker's kind of time where it does not count", "plain", 9, sent{count: 2, raw: flagged(8)}, nil, nil},
	}
	// Small batches are looked into on the loop, large ones by a worker.
	for codec := batch.None; codec <= batch.Zstd; codec++ {
		for _, few := range []bool{true, false} {
			value, of := []byte("value"), fmt.Sprintf(", %v, small", codec)
			if !few {
				value, of = bytes.Repeat([]byte("0123456789abcdef"), 12<<10), fmt.Sprintf(", %v, large", codec)
			}
			for _, topic := range []string{"plain", "gzip"} {
				s := sent{codec: codec, count: 4, value: value}
				with := func(change func(*sent)) sent { s := s; change(&s); return s }
				checks = append(checks, []check{
					{"right" + of, topic, 9, s, nil, nil},
					{"more records than counted" + of, topic, 9, with(func(s *sent) { s.raw = counted(3) }), kerr.InvalidRecord, nil},
					{"fewer records than counted" + of, topic, 9, with(func(s *sent) { s.raw = counted(5) }), kerr.InvalidRecord, []int32{4}},
					{"a day ahead" + of, topic, 9, with(func(s *sent) { s.time = at(now+day, 1, 3) }), kerr.InvalidTimestamp, []int32{1, 3}},
				}...)
				if codec != batch.None {
					checks = append(checks, check{"half of the payload" + of, topic, 9, with(func(s *sent) {
						s.raw = func(raw []byte) []byte {
							raw = raw[:(batch.HeaderSize+len(raw))/2]
							binary.BigEndian.PutUint32(raw[8:], uint32(len(raw)-12))
							return resealed(raw)
						}
					}), kerr.InvalidRecord, nil})
				}
			}
			s := sent{codec: codec, count: 4, value: value}
			old, keyless := s, s
			old.time, keyless.key = at(now-day, 2), second
			checks = append(checks,
				check{"a day behind" + of, "recent", 9, old, kerr.InvalidTimestamp, []int32{2}},
				check{"a day behind where all is taken" + of, "plain", 9, old, nil, nil},
				check{"without a key" + of, "compact", 9, keyless, kerr.InvalidRecord, []int32{1}})
		}
	}
	for _, tc := range checks {
		r := produceVersioned(a, tc.version, tc.topic, tc.sent.build(now))
		var named []int32
		for _, e := range r.ErrorRecords {
			named = append(named, e.RelativeOffset)
		}
		code := int16(0)
		if tc.want != nil {
			code = tc.want.Code
		}
		if r.ErrorCode != code || tc.records != nil && !slices.Equal(named, tc.records) || tc.want == nil && named != nil {
			t.Errorf("%s, topic %s: %v, records %v; want %v, %v", tc.name, tc.topic, kerr.ErrorForCode(r.ErrorCode), named, tc.want, tc.records)
		}
	}
}

// Batches above LoopBytesMax get the same checks and timestamps from a checker, also those that go to the log in parts.
func TestHugeBatchesAreCheckedAndStamped(t *testing.T) {
	t.Parallel()
	a := testcluster.NewCaller(t)
	c := testcluster.Client(t, a.Broker)
	now := a.Broker.Now().UnixMilli()
	for _, size := range []int{check.LoopBytesMax, 3 * check.LoopBytesMax} {
		plain, appended := a.Fresh("plain"), a.Fresh("append")
		testcluster.CreateTopic(t, c, plain, 1, "max.message.bytes", "20000000")
		testcluster.CreateTopic(t, c, appended, 1, "max.message.bytes", "20000000", "message.timestamp.type", "LogAppendTime")
		send := func(topic string, change func([]byte) []byte) kmsg.ProduceResponseTopicPartition {
			s := sent{count: 4, value: make([]byte, size/4), time: func(i int32) int64 { return now - 5000 - int64(i) }, raw: change}
			return produceVersioned(a, 9, topic, s.build(now))
		}
		if r := send(plain, func(raw []byte) []byte { raw[len(raw)/3]++; return raw }); r.ErrorCode != errcode.CorruptMessage {
			t.Errorf("%d bytes, a wrong CRC: error %d", size, r.ErrorCode)
		}
		if r := send(plain, counted(5)); r.ErrorCode != errcode.InvalidRecord {
			t.Errorf("%d bytes, fewer records than counted: error %d", size, r.ErrorCode)
		}
		stored := func(topic string, r kmsg.ProduceResponseTopicPartition) batch.Header {
			req := a.Valid(1, 12).(*kmsg.FetchRequest)
			req.Topics[0].Topic = topic
			h, err := batch.Validate(a.Call(req).(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches)
			if err != nil || r.ErrorCode != errcode.None {
				t.Fatalf("%d bytes, %s: error %d, and the stored batch: %v", size, topic, r.ErrorCode, err)
			}
			return h
		}
		if h := stored(plain, send(plain, func(raw []byte) []byte { batch.SetMaxTimestamp(raw, -1); return raw })); h.MaxTimestamp != now-5000 {
			t.Errorf("%d bytes: max timestamp %d, want %d", size, h.MaxTimestamp, now-5000)
		}
		r := send(appended, nil)
		if h := stored(appended, r); !h.LogAppendTime() || h.MaxTimestamp < now || h.MaxTimestamp != r.LogAppendTime {
			t.Errorf("%d bytes: stored %+v, answered the time %d", size, h, r.LogAppendTime)
		}
	}
}

// A batch that a worker looks into holds up what its connection sends later.
func TestBatchesStayInOrderWhileOneIsLookedInto(t *testing.T) {
	t.Parallel()
	a := testcluster.NewCaller(t)
	now := a.Broker.Now().UnixMilli()
	value := bytes.Repeat([]byte("0123456789abcdef"), 40<<10)
	var out []byte
	const requests = 20
	for i := range int32(requests) {
		req := a.Valid(0, 9).(*kmsg.ProduceRequest)
		s := sent{codec: batch.LZ4, count: 1, value: value}
		if i%2 == 1 {
			s = sent{codec: batch.None, count: 1, value: value[:10]}
		}
		req.Topics[0].Partitions[0].Records = s.build(now)
		out = append(out, testcluster.Framed(req, i)...)
	}
	if _, err := a.Conn.Write(out); err != nil {
		t.Fatal(err)
	}
	for i, before := int32(0), int64(-1); i < requests; i++ {
		corr, body, err := a.Conn.Receive(testcluster.ClientPatience)
		if err != nil || corr != i {
			t.Fatalf("answer %d after %d: %v", corr, i-1, err)
		}
		resp := kmsg.NewPtrProduceResponse()
		resp.Version = 9
		if err := resp.ReadFrom(body[1:]); err != nil {
			t.Fatal(err)
		}
		r := resp.Topics[0].Partitions[0]
		if r.ErrorCode != 0 || before >= 0 && r.BaseOffset != before+1 {
			t.Fatalf("request %d: error %d, offset %d after %d", i, r.ErrorCode, r.BaseOffset, before)
		}
		before = r.BaseOffset
	}
}

func TestAppendTimeStaysWhileTheClockIsBehindIt(t *testing.T) {
	t.Parallel()
	var clock simclock.Clock
	a := testcluster.NewCaller(t, func(o *broker.Options) { o.Now = clock.Now })
	c := testcluster.Client(t, a.Broker)
	for _, codec := range []string{"producer", "zstd"} {
		topic := a.Fresh(codec)
		testcluster.CreateTopic(t, c, topic, 1, "max.message.bytes", "20000000", "message.timestamp.type", "LogAppendTime", "compression.type", codec)
		clock.Set(0)
		first := produceVersioned(a, 9, topic, sent{count: 1}.build(1)).LogAppendTime
		clock.Set(-30 * time.Minute)
		for _, size := range []int{10, 3 * check.LoopBytesMax} {
			if r := produceVersioned(a, 9, topic, sent{count: 1, value: make([]byte, size)}.build(1)); r.ErrorCode != errcode.None || r.LogAppendTime != first {
				t.Errorf("codec %s, %d bytes: error %d, append time %d after %d", codec, size, r.ErrorCode, r.LogAppendTime, first)
			}
		}
	}
}
