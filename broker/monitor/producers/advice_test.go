package producers

import (
	"regexp"
	"strings"
	"testing"

	"millrace/engine/batch"
)

// wellTuned is a busy producer on three nodes that has nothing to change.
func wellTuned(library Library) *subject {
	return &subject{
		Producer: &Producer{
			Library: library, Topic: "orders", RecordsPerSecond: 1e6, BatchesPerSecond: 500, RequestsPerSecond: 500, RecordsPerBatch: 2000, BytesPerBatch: 200_000,
			Codec: "lz4", Acks: "all", Idempotent: true, Partitions: 1, TopicPartitions: 12, Connections: 1, InFlight: 4, InFlightMax: 5, RequestMillis: 7, Waiting: 0.9,
		},
		requests: 2500, streams: 1, clientPartitions: 12, nodes: []Node{{Shards: 1}, {Shards: 1}, {Shards: 1}},
	}
}

// sends gives a producer so many requests a second, each with one batch of so many records, which never overlap and take half a millisecond.
func (s *subject) sends(requests, records float64) {
	s.RequestsPerSecond, s.BatchesPerSecond, s.RecordsPerSecond, s.requests = requests, requests, requests*records, 5*requests
	s.RecordsPerBatch, s.BytesPerBatch, s.InFlight, s.InFlightMax = records, 60+110*records, 1, 1
	s.RequestMillis, s.Waiting = 0.5, requests/2000
}

// keyed gives a producer so many batches a second, of so many bytes, which it spreads over 300 partitions.
func (s *subject) keyed(batches, bytes float64) {
	s.streams, s.Partitions, s.TopicPartitions, s.clientPartitions = 300, 300, 300, 300
	s.BatchesPerSecond, s.BytesPerBatch, s.RecordsPerBatch = batches, bytes, bytes/140
	s.RecordsPerSecond, s.BytesPerSecond = batches*s.RecordsPerBatch, batches*bytes
}

func (s *subject) fillsDefaultBatches() {
	s.RecordsPerBatch, s.BytesPerBatch, s.LargestBatch = 140, 16_000, 16_350
	s.RecordsPerSecond, s.BytesPerSecond = 70_000, 8e6
}

// summary has the kind, the change and the ways of an advice on one line.
func summary(a Advice) string {
	text := a.Kind + ": " + a.Change
	for _, w := range a.Ways {
		if w.Case != "" {
			text += " [" + w.Case + ": " + w.Change + "]"
		}
	}
	if a.Safer != "" {
		text += " [safer: " + a.Safer + "]"
	}
	return strings.Join(strings.Fields(text), " ")
}

// adviceCase changes a well-tuned producer. In the summary that it wants, "..." stands for any text.
type adviceCase struct {
	name    string
	library Library
	change  func(*subject)
	want    string
}

func checkAdvice(t *testing.T, cases []adviceCase) {
	t.Helper()
	for _, c := range cases {
		s := wellTuned(c.library)
		c.change(s)
		a := advise(s)
		want := regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(c.want), `\.\.\.`, `[^\[\]]*`) + "$")
		if !want.MatchString(summary(a)) || a.Reason == "" || (a.Ways[0].Case == "") != (a.Ways[1].If == "") {
			t.Errorf("%s:\n got %s\nwant %s\n%+v", c.name, summary(a), c.want, a)
		}
	}
}

func TestAdviceNamesTheChangeThatHelpsMost(t *testing.T) {
	alone := func(s *subject) { s.InFlight, s.InFlightMax = 1, 1 }
	checkAdvice(t, []adviceCase{
		{"well tuned", Java, func(*subject) {}, "none:"},
		{
			"errors come first", Java, func(s *subject) { s.fillsDefaultBatches(); s.Refused, s.Error = 0.5, "NOT_ENOUGH_REPLICAS" },
			"errors: ...NOT_ENOUGH_REPLICAS",
		},
		{"a quota", Java, func(s *subject) { s.fillsDefaultBatches(); s.Throttled = 0.8 }, "quota: ...millrace quota..."},
		{"bulk that yields", Java, func(s *subject) { s.Yielding = 0.8 }, "sharing: ...millrace.produce.queue.ms"},
		{"bulk that yields now and then", Java, func(s *subject) { s.Yielding = 0.1 }, "none:"},
		{"large single records", Java, func(s *subject) { s.RecordsPerBatch = 1 }, "none:"},
		{"one request in flight", Librdkafka, alone, "in-flight: [need-not-wait: call poll...] [does-not-wait: max.in.flight=5...]"},
		{"one batch for each partition", Sarama, func(s *subject) { alone(s); s.TopicPartitions = 3 }, "partitions: ...add-partitions orders --partitions 12"},
		{"one partition on three nodes", Java, func(s *subject) { s.TopicPartitions = 1 }, "partitions: ...--partitions 3"},
		{"one idle partition", Java, func(s *subject) { s.TopicPartitions, s.Waiting = 1, 0.1 }, "none:"},
		{"decompression", Java, func(s *subject) { s.Checking = 0.8 }, "validation: ...topic:orders millrace.compressed.validation=header"},
		{"a disk at its limit", KafkaJS, func(s *subject) { s.Codec, s.Stalled = "none", 0.5 }, "compression: [compressible: ...GZIP...] [incompressible: ]"},
		{"a disk with room", Java, func(s *subject) { s.Codec = "none" }, "none:"},
		{"duplicates", Librdkafka, func(s *subject) { s.Idempotent = false }, "idempotence: [safer: enable.idempotence=true acks=all]"},
		{"no acknowledgements", KafkaGo, func(s *subject) { s.Idempotent, s.Acks = false, "0" }, "idempotence: [safer: ...kafka.RequireAll...]"},
		{"a risk beside a change", Librdkafka, func(s *subject) { s.Acks, s.Throttled = "1", 0.5 }, "quota: ... [safer: enable.idempotence=true acks=all]"},
		{"a library without idempotence", KafkaGo, func(s *subject) { s.Idempotent = false }, "none:"},
	})
}

func TestCallersThatWaitAreNeverToldToLinger(t *testing.T) {
	checkAdvice(t, []adviceCase{
		{"16 callers that linger", Java, func(s *subject) { s.sends(170, 16); s.Held = 0.85 }, "linger: linger.ms=0"},
		{
			"the same, or bursts by a timer", Java, func(s *subject) { s.sends(100, 16); s.Held = 0.55 },
			"linger: [waits: linger.ms=0] [does-not-wait: ...linger.ms=50]",
		},
		{
			"the same on three brokers in turn", Java, func(s *subject) { s.sends(10, 16); s.Held, s.Connections = 0.3, 3 },
			"linger: [waits: linger.ms=0] [does-not-wait: ]",
		},
		{
			"the same with another clock", Java, func(s *subject) { s.sends(170, 16) },
			"batches: [does-not-wait: ...linger.ms=20] [waits: linger.ms=0]",
		},
		{"callers that do not linger", Sarama, func(s *subject) { s.sends(800, 8); s.Fresh = 0.9 }, "batches: [does-not-wait: ...Frequency = 10*...] [waits: ]"},
		{
			"a flush that takes longer than the linger time", Java, func(s *subject) { s.sends(70, 16); s.Waiting, s.Held = 0.65, 0.33 },
			"batches: [does-not-wait: ...] [waits: ]",
		},
		{"commits that wait for 1000 records", Sarama, func(s *subject) { s.sends(500, 150); s.Transactional = true }, "none:"},
		{"a client that compresses slowly", FranzGo, func(s *subject) { s.sends(20, 5000); s.BytesPerBatch, s.Held = 40_000, 0.9 }, "none:"},
		{
			"100 messages a call", KafkaGo, func(s *subject) { s.sends(3, 33); s.Partitions = 3 },
			"linger: [waits: BatchTimeout: 1*time.Millisecond] [does-not-wait: ]",
		},
		{"the same after the change", KafkaGo, func(s *subject) { s.sends(1500, 33); s.Partitions = 3 }, "batches: [does-not-wait: ...] [waits: ]"},
		{"a library that never lingers", KafkaJS, func(s *subject) { s.sends(170, 16); s.Held = 0.85 }, "batches: [does-not-wait: collect...] [waits: ]"},
	})
}

func TestSingleRecordsAreToldApartByTheirCause(t *testing.T) {
	checkAdvice(t, []adviceCase{
		{"get() after each record", Java, func(s *subject) { s.sends(1500, 1) }, "async: ...get()... [need-not-wait: ...get()...] [must-wait: ]"},
		{"ProduceSync", FranzGo, func(s *subject) { s.sends(1500, 1) }, "async: ...ProduceSync... [need-not-wait: ...] [must-wait: ]"},
		{"a caller that lingers", Java, func(s *subject) { s.sends(10, 1); s.Held = 0.98 }, "async: ...get()... [need-not-wait: ...] [must-wait: linger.ms=0]"},
		{
			"a timer, or a distant caller", Librdkafka, func(s *subject) { s.sends(100, 1); s.Fresh = 1 },
			"async: [need-not-wait: ...] [does-not-wait: linger.ms=50]",
		},
		{"the same with a linger time", Librdkafka, func(s *subject) { s.sends(100, 1); s.Held = 0.55 }, "async: [need-not-wait: ...] [must-wait: linger.ms=0]"},
		{"a fast timer", Java, func(s *subject) { s.sends(1500, 1); s.InFlightMax = 2 }, "async: [need-not-wait: ...] [does-not-wait: ...linger.ms=10]"},
		{"a record a second in kafka-go", KafkaGo, func(s *subject) { s.sends(1, 1) }, "async: [need-not-wait: ...Async...] [must-wait: BatchTimeout: 1*...]"},
		{"a record a second elsewhere", Java, func(s *subject) { s.sends(1, 1) }, "none:"},
		{"a producer for each", Librdkafka, func(s *subject) { s.sends(25, 1); s.Connections = 123 }, "connections: [short-lived: ...reuse...] [long-lived: ]"},
		{"busy processes", Java, func(s *subject) { s.Connections = 123 }, "none:"},
		{"kafka-go's pool", KafkaGo, func(s *subject) { s.Connections, s.requests = 12, 12 }, "none:"},
		{
			"a transaction for each", Java, func(s *subject) { s.sends(40, 1); s.Transactional = true },
			"transactions: [small-transactions: commit...] [large-transactions: ...get()...]",
		},
		{"large transactions", Java, func(s *subject) { s.Transactional = true }, "none:"},
	})
}

func TestBatchSizesFitTheRecordsAndTheBuffer(t *testing.T) {
	checkAdvice(t, []adviceCase{
		{"full batches", Java, (*subject).fillsDefaultBatches, "batches: batch.size=262144"},
		{"in kafka-python", KafkaPython, (*subject).fillsDefaultBatches, "batches: batch_size=262144"},
		{"in aiokafka", Aiokafka, (*subject).fillsDefaultBatches, "batches: max_batch_size=262144"},
		{"on 100 partitions", Java, func(s *subject) { s.fillsDefaultBatches(); s.clientPartitions = 100 }, "batches: batch.size=262144 buffer.memory=134217728"},
		{"on 300", Java, func(s *subject) { s.fillsDefaultBatches(); s.clientPartitions = 300 }, "batches: batch.size=131072 buffer.memory=134217728"},
		{"a slow application", KafkaPython, func(s *subject) { s.fillsDefaultBatches(); s.Waiting = 0.05 }, "none:"},
		{
			"a higher limit", Java, func(s *subject) { s.fillsDefaultBatches(); s.LargestBatch = 30_000 },
			"batches: [does-not-wait: batch.size=262144 linger.ms=10] [waits: ]",
		},
		{"an unknown library", Unknown, (*subject).fillsDefaultBatches, "batches: [does-not-wait: collect records for 10 ms...] [waits: ]"},
		{"tiny batches", Java, func(s *subject) { s.sends(1500, 2) }, "batches: [does-not-wait: linger.ms=10] [waits: ]"},
		{"tiny batches with keys", Java, func(s *subject) { s.keyed(8700, 330) }, "batches: [does-not-wait: batch.size=16384 linger.ms=100] [waits: ]"},
		{
			"larger ones with keys", Java, func(s *subject) { s.keyed(6000, 5000); s.RecordsPerSecond = 30_000 },
			"batches: [does-not-wait: batch.size=32768 linger.ms=100] [waits: ]",
		},
		{
			"and with further topics", Java, func(s *subject) { s.keyed(8700, 330); s.clientPartitions = 1000 },
			"batches: [does-not-wait: batch.size=16384 buffer.memory=67108864 linger.ms=100] [waits: ]",
		},
		{"more records than a buffer holds", FranzGo, func(s *subject) { s.keyed(31_000, 540); s.RecordsPerSecond = 860_000 }, "none:"},
		{"more bytes than a request holds", Sarama, func(s *subject) { s.keyed(10_000, 20_000); s.RecordsPerSecond = 20_000 }, "none:"},
		{"keys in librdkafka", Librdkafka, func(s *subject) { s.keyed(30_000, 170) }, "batches: [does-not-wait: linger.ms=50] [waits: ]"},
		{"too few records for any linger time", Java, func(s *subject) { s.keyed(2500, 330) }, "none:"},
	})
}

func TestACaseWithoutAChangeStillHearsOfItsRisk(t *testing.T) {
	s := wellTuned(KafkaGo)
	s.sends(3, 33)
	s.Acks = "0"
	if a := advise(s); a.Kind != "linger" || !strings.Contains(a.Reason, "lost records") {
		t.Errorf("%+v", a)
	}
}

func TestReasonsNameWhatTheBrokerCannotSee(t *testing.T) {
	starved, keyed, idle := wellTuned(KafkaPython), wellTuned(Librdkafka), wellTuned(Java)
	starved.sends(100, 16)
	starved.Held = 0.55
	keyed.keyed(30_000, 170)
	idle.Waiting = 0.02
	for want, s := range map[string]*subject{"lacks CPU time": starved, "batch.num.messages at their defaults": keyed, "look at the application's CPU time": idle} {
		if a := advise(s); !strings.Contains(a.Reason, want) {
			t.Errorf("%q lacks %q", a.Reason, want)
		}
	}
}

func TestEveryLibraryHasItsOwnWords(t *testing.T) {
	for _, s := range signs {
		d := dialects[s.library]
		if d.async == "" || !strings.Contains(d.linger, "LINGER") || d.compression == "" || d.idempotence == "" ||
			d.defaultLimit != strings.Contains(d.batchSize, "BYTES") {
			t.Errorf("%s: %+v", s.library, d)
		}
	}
}

func TestKafkaJSIsKnownByItsBatches(t *testing.T) {
	for header, want := range map[batch.Header]Library{
		{ProducerID: -1}:                    KafkaJS,
		{ProducerID: -1, ProducerEpoch: -1}: Unknown,
		{ProducerID: 7}:                     Unknown,
	} {
		if got := libraryOf(Client{ClientID: "my-app"}, kafkaJSProduceVersion, likeKafkaJS(&header)); got != want {
			t.Errorf("%+v is %s, want %s", header, got, want)
		}
	}
}

func TestLibrariesAreKnownByTheirNameOrDefaultClientID(t *testing.T) {
	for client, want := range map[Client]Library{
		{Software: "apache-kafka-java", ClientID: "sarama-replacement"}:    Java,
		{Software: "confluent-kafka-python", Version: "2.16-rdkafka-2.16"}: Librdkafka,
		{Software: "my-wrapper", Version: "1-librdkafka-2.3"}:              Librdkafka,
		{Software: "kgo"}:                                      FranzGo,
		{Software: "other", ClientID: "kgo"}:                   Unknown,
		{ClientID: "kafka-python-producer-1"}:                  KafkaPython,
		{ClientID: "app@host (github.com/segmentio/kafka-go)"}: KafkaGo,
		{ClientID: "aiokafka-producer-1"}:                      Aiokafka,
		{ClientID: "kafkajs"}:                                  KafkaJS,
		{ClientID: "billing"}:                                  Unknown,
		{ClientID: "backgone"}:                                 Unknown,
		{}:                                                     KafkaGo,
	} {
		if got := libraryOf(client, kafkaGoProduceVersion, false); got != want {
			t.Errorf("%+v is %s, want %s", client, got, want)
		}
	}
}
