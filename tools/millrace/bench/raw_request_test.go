package bench

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func TestRawSendsAndReplaysRealRequestsOnAClusterWithSASL(t *testing.T) {
	c, err := kfake.NewCluster(kfake.NumBrokers(3), kfake.EnableSASL(), kfake.Superuser("SCRAM-SHA-256", "alice", "secret"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	base := options(c)
	base.SASL = scram.Auth{User: "alice", Pass: "secret"}.AsSha256Mechanism()
	base.Access = []kgo.Opt{kgo.SASL(base.SASL)}
	base.Raw, base.Idempotent, base.Concurrency, base.Partitions, base.RequestPartitions, base.Rate = true, true, 4, 7, 3, 50_000
	generate, replay := base, base
	generate.Topics, generate.JSON, generate.Keys, generate.Headers, generate.Compression, generate.BatchRecords = 2, true, 10, 2, "snappy", 100
	replay.Topic, replay.Replay = "copy", generate.Topic
	for _, o := range []Options{generate, replay} {
		r, err := Run(t.Context(), o)
		if err != nil {
			t.Fatal(err)
		}
		if r.Acked%100 != 0 || r.Failed != 0 || r.Verify.Found != r.Acked || r.Sent > 17_500+300 {
			t.Errorf("%s: %d sent, %d acknowledged, failures %v, verification %+v", o.Topic, r.Sent, r.Acked, r.Failures, r.Verify)
		}
		client, err := kgo.NewClient(append(o.seedOpts(), kgo.ConsumeTopics(o.Topic))...)
		if err != nil {
			t.Fatal(err)
		}
		got := client.PollRecords(t.Context(), 1).Records()[0]
		client.Close()
		if len(got.Key) != len("user-0") || len(got.Value) != 100 || !bytes.Contains(got.Value, got.Key) || len(got.Headers) != 2 ||
			got.ProducerID < 0 || got.Attrs.CompressionType() != 2 || got.Timestamp.Before(r.Started.Add(-time.Second)) {
			t.Errorf("%s: a consumer gets %+v", o.Topic, got)
		}
	}
}

func TestRawRefusesWhatItCannotDo(t *testing.T) {
	base := options(broker(t))
	if _, err := prepareTopic(t.Context(), &base, true); err != nil {
		t.Fatal(err)
	}
	base.Raw, base.Topic = true, "copy"
	for want, change := range map[string]func(*Options){
		"no committed records": func(o *Options) { o.Replay = "bench" },
		"UNKNOWN_TOPIC":        func(o *Options) { o.Replay = "absent" },
		"which it replays":     func(o *Options) { o.Replay, o.Topics = "copy-1", 2 },
		"as they are":          func(o *Options) { o.Replay, o.Compression = "bench", "lz4" },
		"need --raw":           func(o *Options) { o.Raw, o.Headers = false, 1 },
		"plain records":        func(o *Options) { o.Mode, o.Keys = EndToEnd, 1 },
		"at most 5":            func(o *Options) { o.Idempotent, o.Inflight = true, 6 },
		"exceeds":              func(o *Options) { o.BatchRecords = 1 << 30 },
	} {
		o := base
		change(&o)
		if _, err := Run(t.Context(), o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}

// wideRequest returns a thread whose connection has queued batches of ten records for a-0, b-0 and b-1.
func wideRequest(copyMax int) (*rawThread, *rawConn) {
	o := &Options{Raw: true, Verify: true, MessageSize: 30, BatchRecords: 10}
	w := newWindow(time.Now(), 0, time.Hour)
	l := newLoad(o, w, newPayload(1, w.began, o.MessageSize, 0))
	l.raw = &rawPlan{
		batches: []rawBatch{newNumberedBatch(o)}, head: requestHead(o), firstPlace: map[string]int{"a": 0, "b": 2},
		places: []place{{topic: "a"}, {topic: "a", partition: 1}, {topic: "b"}, {topic: "b", partition: 1}},
	}
	thread, c := &rawThread{l: l}, &rawConn{copyMax: copyMax, under: make([]rawRequest, 1)}
	c.producer = rawProducer{places: []int{0, 1, 2, 3}, width: 3, nextPlace: 2, sequences: make([]int32, 4)}
	thread.push(c, w.began)
	return thread, c
}

func TestRawRequestSurvivesShortWrites(t *testing.T) {
	for _, step := range []int{1, 7, 500} {
		_, c := wideRequest(0)
		for want := slices.Concat(slices.Collect(c.unwritten)...); len(want) > 0; {
			n := min(step, len(want))
			c.advance(n)
			if want = want[n:]; !bytes.Equal(slices.Concat(slices.Collect(c.unwritten)...), want) {
				t.Fatalf("writes of %d bytes: the last %d bytes differ", step, len(want))
			}
		}
		if len(c.out)+len(c.large) != 0 {
			t.Errorf("writes of %d bytes: the buffers are not empty", step)
		}
	}
}

func TestRawResponseCountsForEachPartitionInAnyOrder(t *testing.T) {
	type partitions = []kmsg.ProduceResponseTopicPartition
	why := kmsg.StringPtr("no key")
	a := kmsg.ProduceResponseTopic{Topic: "a", Partitions: partitions{{BaseOffset: 70}}}
	b := kmsg.ProduceResponseTopic{Topic: "b", Partitions: partitions{
		{Partition: 1, ErrorCode: kerr.InvalidRecord.Code, ErrorMessage: why, ErrorRecords: []kmsg.ProduceResponseTopicPartitionErrorRecord{{ErrorMessage: why}}},
		{BaseOffset: 80},
	}}
	respond := func(topics ...kmsg.ProduceResponseTopic) (*load, *rawProducer, error) {
		thread, c := wideRequest(rawCopyMax)
		resp := kmsg.ProduceResponse{Version: rawProduceVersion, Topics: topics}
		return thread.l, &c.producer, thread.finish(c, resp.AppendTo(make([]byte, 5)), time.Now())
	}
	l, p, err := respond(b, a)
	if err != nil || l.acked.Load() != 20 || l.failures.total() != 10 || l.rawLedger.of(0)[0].offset != 70 || l.rawLedger.of(2)[0].offset != 80 {
		t.Errorf("%d acknowledged, %d failed, ledger %v, error %v", l.acked.Load(), l.failures.total(), l.rawLedger.threads, err)
	}
	if p.epoch != 1 || slices.Max(p.sequences) != 0 {
		t.Errorf("after a refusal the producer has epoch %d and sequences %v", p.epoch, p.sequences)
	}
	for _, wrong := range [][]kmsg.ProduceResponseTopic{{b}, {a, a, a}, {b, {Topic: "c", Partitions: a.Partitions}}} {
		if l, _, err := respond(wrong...); err == nil || l.acked.Load() != 0 {
			t.Errorf("the response %+v was accepted", wrong)
		}
	}
}
