package producers

import (
	"strings"

	"millrace/engine/batch"
)

// Library is a client library whose settings the advice can name.
type Library string

// The libraries. Librdkafka includes those that wrap it, such as confluent-kafka for Python, Go and .NET.
const (
	Unknown     Library = "unknown"
	Java        Library = "java"
	Librdkafka  Library = "librdkafka"
	FranzGo     Library = "franz-go"
	Sarama      Library = "sarama"
	KafkaGo     Library = "kafka-go"
	KafkaPython Library = "kafka-python"
	KafkaJS     Library = "kafkajs"
	Aiokafka    Library = "aiokafka"
)

// signs has parts of software names, software versions and default client ids. The first that matches counts.
var signs = []struct {
	text    string
	library Library
}{
	{"apache-kafka-java", Java},
	{"rdkafka", Librdkafka},
	{"confluent-kafka", Librdkafka},
	{"kafka-python", KafkaPython},
	{"aiokafka", Aiokafka},
	{"sarama", Sarama},
	{"kafka-go", KafkaGo},
	{"kafkajs", KafkaJS},
	{"franz-go", FranzGo},
}

// libraryOf recognizes a library by the name that it sends, or else by its batches or its default client id. kafka-go, KafkaJS
// and aiokafka send no name, and neither do old versions of the others.
func libraryOf(c Client, produceVersion int16, likeKafkaJS bool) Library {
	name := c.Software + " " + c.Version
	if c.Software == "" {
		if c.ClientID == "" && produceVersion == kafkaGoProduceVersion {
			return KafkaGo
		}
		if likeKafkaJS && produceVersion == kafkaJSProduceVersion {
			return KafkaJS
		}
		name = c.ClientID
	}
	if c.Software == "kgo" || name == "kgo" { // too short to be searched for
		return FranzGo
	}
	for _, s := range signs {
		if strings.Contains(strings.ToLower(name), s.text) {
			return s.library
		}
	}
	return Unknown
}

// kafkaGoProduceVersion is what kafka-go's Writer uses. It has no client id by default.
const kafkaGoProduceVersion = 8

// kafkaJSProduceVersion is the highest that KafkaJS 2 knows.
const kafkaJSProduceVersion = 7

// likeKafkaJS reports whether a batch has the header that KafkaJS writes without idempotence. Other libraries have -1 for the producer's epoch.
func likeKafkaJS(h *batch.Header) bool {
	return !h.HasProducer() && h.ProducerEpoch == 0 && h.BaseSequence == 0 && h.LeaderEpoch == 0
}

// dialect has the changes in the words of one library.
type dialect struct {
	async, compression, idempotence string
	// linger sets a linger time of LINGER milliseconds, and noLinger the shortest. noLinger is empty for a library that never lingers.
	linger, noLinger string
	// batchSize sets a limit of BYTES, and is joined to linger with separator. It is empty if linger has all that larger batches need.
	batchSize, separator string
	// defaultLimit says that the library limits its batches to defaultBatchBytes by default.
	defaultLimit bool
	// inFlight is empty for a library that sends only one batch of a partition at a time.
	inFlight string
}

var javaDialect = dialect{
	async:        "pass a callback to send(), and do not call get() or flush() after each record",
	linger:       "linger.ms=LINGER",
	noLinger:     "linger.ms=0",
	batchSize:    "batch.size=BYTES",
	separator:    " ",
	defaultLimit: true,
	inFlight:     "max.in.flight.requests.per.connection=5 enable.idempotence=true",
	compression:  "compression.type=lz4",
	idempotence:  "enable.idempotence=true acks=all",
}

var dialects = map[Library]dialect{
	Java: javaDialect,
	Unknown: { // it may have no linger time at all
		async:       "send asynchronously or pass many records to each call, and do not wait or flush after each record",
		linger:      "collect records for LINGER ms and send them together, or set the library's linger time to that and raise its batch size",
		noLinger:    "set the library's linger time or batch timeout, if it has one, to the lowest value",
		inFlight:    "allow 5 requests in flight, with idempotence to keep their order",
		compression: "turn on lz4 or another compression",
		idempotence: "require acknowledgements from all replicas, and turn on idempotence if the library has it",
	},
	Librdkafka: {
		async:       "call poll(0) after produce(), and flush() only at the end",
		linger:      "linger.ms=LINGER",
		noLinger:    "linger.ms=0",
		inFlight:    "max.in.flight=5 enable.idempotence=true",
		compression: "compression.type=lz4",
		idempotence: "enable.idempotence=true acks=all",
	},
	FranzGo: {
		async:       "call Produce with a promise instead of ProduceSync, and Flush only at the end",
		linger:      "kgo.ProducerLinger(LINGER*time.Millisecond), and the default of kgo.ProducerBatchMaxBytes",
		noLinger:    "kgo.ProducerLinger(0)",
		inFlight:    "remove kgo.DisableIdempotentWrite(), or add kgo.MaxProduceRequestsInflightPerBroker(5)",
		compression: "kgo.ProducerBatchCompression(kgo.Lz4Compression())",
		idempotence: "remove kgo.DisableIdempotentWrite(), and use kgo.RequiredAcks(kgo.AllISRAcks())",
	},
	Sarama: {
		async:       "use an AsyncProducer, or pass many messages to SendMessages",
		linger:      "Producer.Flush.Frequency = LINGER*time.Millisecond, Producer.Flush.Bytes = 8388608", // of a whole request
		noLinger:    "Producer.Flush.Frequency = 0, Producer.Flush.Bytes = 0, Producer.Flush.Messages = 0",
		compression: "Producer.Compression = sarama.CompressionLZ4",
		idempotence: "Producer.Idempotent = true, Producer.RequiredAcks = sarama.WaitForAll, Net.MaxOpenRequests = 1",
	},
	KafkaGo: {
		async:       "keep one Writer, and set Async: true and a Completion function, so that WriteMessages does not wait",
		linger:      "BatchSize: 10000, BatchTimeout: LINGER*time.Millisecond",
		noLinger:    "BatchTimeout: 1*time.Millisecond",
		compression: "Compression: kafka.Lz4",
		idempotence: "RequiredAcks: kafka.RequireAll (the Writer cannot be idempotent)",
	},
	KafkaPython: {
		async:        "use add_callback() on the result of send(), and do not call get() or flush() after each record",
		linger:       "linger_ms=LINGER",
		noLinger:     "linger_ms=0",
		batchSize:    "batch_size=BYTES",
		separator:    ", ",
		defaultLimit: true,
		inFlight:     "max_in_flight_requests_per_connection=5",
		compression:  "compression_type='lz4'",
		idempotence:  "enable_idempotence=True, acks='all'",
	},
	Aiokafka: {
		async:        "await send() instead of send_and_wait(), and await the futures that it returns later",
		linger:       "linger_ms=LINGER",
		noLinger:     "linger_ms=0",
		batchSize:    "max_batch_size=BYTES",
		separator:    ", ",
		defaultLimit: true,
		compression:  "compression_type='lz4'",
		idempotence:  "enable_idempotence=True, acks='all'",
	},
	KafkaJS: {
		async:       "pass many messages to each send() or sendBatch()",
		linger:      "collect messages for LINGER ms, and pass them to one send() or sendBatch()",
		inFlight:    "leave maxInFlightRequests unset, and start the next send() before awaiting the last",
		compression: "compression: CompressionTypes.GZIP in send()",
		idempotence: "idempotent: true in producer(), and acks: -1 in send()",
	},
}
