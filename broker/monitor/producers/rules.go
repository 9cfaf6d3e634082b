package producers

import (
	"fmt"
	"slices"
)

// Thresholds of the rules.
const (
	// activeBatches per second, from one client to one topic, are worth making larger.
	activeBatches = 50
	// mostly is the share of the time from which a wait limits a producer, and partly that from which it slows it down.
	mostly, partly = 0.5, 0.1
	// fewRecords in a request do not pay for a connection or a transaction.
	fewRecords = 10
)

func refused(s *subject) (a Advice) {
	if s.Refused < partly {
		return a
	}
	reason := fmt.Sprintf("The broker refused %s of the batches, the last with %s.", percent(s.Refused), s.Error)
	return Advice{Kind: "errors", Reason: reason, Change: "remove the cause of " + s.Error}
}

func throttled(s *subject) (a Advice) {
	if s.Throttled < partly {
		return a
	}
	reason := fmt.Sprintf("A quota pauses the producer %s of the time.", percent(s.Throttled))
	return Advice{Kind: "quota", Reason: reason, Change: "raise the quota that millrace quota throttled names"}
}

// shortLived finds a producer for each record. Many quiet processes with one client id on one host look the same.
func shortLived(s *subject) (a Advice) {
	ofOneProducer := len(s.nodes)
	if s.Library == KafkaGo { // it opens a connection for each request in flight
		ofOneProducer = s.clientPartitions
	}
	if s.Connections <= ofOneProducer || s.requests > 1.5*float64(s.Connections) {
		return a
	}
	return either("connections", fmt.Sprintf("The client used %d connections, most of them for a single request.", s.Connections),
		Way{"short-lived", "the application creates a producer for each record or request", "create one producer at the start, and reuse it in all threads"},
		Way{Case: "long-lived", If: "these are as many processes, which each keep their producer"})
}

// smallTransactions finds a transaction for each record. A Produce request does not say whether it begins a transaction.
func smallTransactions(s *subject) (a Advice) {
	if !s.Transactional || s.RecordsPerSecond < 2 || s.RecordsPerBatch >= fewRecords || s.RecordsPerSecond >= fewRecords*s.RequestsPerSecond {
		return a
	}
	other := Way{Case: "large-transactions", If: "transactions are large"}
	if s.single() {
		other = Way{"large-transactions", "transactions are large, but the application waits for each record", s.async}
	}
	return either("transactions", "The transactional producer's requests have few records. Each commit waits for several flushes.",
		Way{"small-transactions", "each transaction has only one or a few records", "commit a transaction after 1000 records or 100 ms"}, other)
}

// single reports whether the requests have one record each, and hardly overlap.
func (s *subject) single() bool {
	return s.RecordsPerBatch < 1.5 && s.InFlight < 1.1 && s.BatchesPerSecond < 1.5*s.RequestsPerSecond && s.BytesPerBatch < goodBatchBytes
}

func synchronous(s *subject) (a Advice) {
	busy := s.Acks != "0" && (s.Waiting >= partly || s.RequestsPerSecond >= activeBatches)
	if !s.single() || !busy && !s.holdsBack() && s.Library != KafkaGo {
		return a
	}
	// Records that come by a timer or from many callers overlap now and then, or leave the producer idle.
	certain := s.RecordsPerBatch == 1 && s.InFlightMax == 1 && s.Library != KafkaGo && (s.Waiting >= mostly || s.lingersAfterResponses())
	reason := "Each request has one record, and the next follows only after the response."
	switch {
	case s.holdsBack() && certain:
		reason += " " + s.heldBack()
	case s.holdsBack():
		reason += " " + s.heldBack() + " An application that does not wait for its records has nothing to change."
	case !certain:
		change := s.largerBatches()
		return either("async", s.withNeeds(reason, change), needNotWait.then(s.async), doesNotWait.then(change))
	}
	a = either("async", reason, needNotWait.then(s.async), mustWait.then(s.shorterLinger()))
	if certain {
		a.Change = s.async
	}
	return a
}

// waitsAlone reports whether the producer spends most of its time waiting for a single request.
func (s *subject) waitsAlone() bool { return s.InFlightMax == 1 && s.Waiting >= mostly }

func oneInFlight(s *subject) (a Advice) {
	if !s.waitsAlone() || s.inFlight == "" || s.Transactional {
		return a
	}
	change := s.inFlight
	if s.Library == FranzGo && s.Idempotent { // it allows five requests already
		change = ""
	}
	reason := fmt.Sprintf("Only one request is in flight, and the producer waits for it %s of the time.", percent(s.Waiting))
	pipelined := Way{needNotWait.Case, "the application waits for its records, but could go on without the results", s.async}
	return either("in-flight", reason, pipelined, doesNotWait.then(change))
}

func fewPartitions(s *subject) (a Advice) {
	if s.Waiting < mostly || s.TopicPartitions == 0 {
		return a
	}
	shards := 0
	for _, n := range s.nodes {
		shards += n.Shards
	}
	wanted := shards
	reason := fmt.Sprintf("The topic has fewer partitions (%d) than the cluster has shards (%d), and each partition uses one.", s.TopicPartitions, shards)
	if s.inFlight == "" && s.waitsAlone() && s.TopicPartitions < 4*len(s.nodes) {
		wanted, reason = max(shards, 4*len(s.nodes)), "The library sends one batch of a partition at a time, and mostly waits for it."
	}
	if s.TopicPartitions >= wanted {
		return a
	}
	return Advice{
		Kind: "partitions", Reason: reason + " More partitions change which partition a key goes to.",
		Change: fmt.Sprintf("millrace topic add-partitions %s --partitions %d", s.Topic, wanted),
	}
}

func expensiveChecks(s *subject) (a Advice) {
	if s.Codec == "none" || s.Checking < mostly {
		return a
	}
	return Advice{
		Kind: "validation",
		Reason: fmt.Sprintf("The producer waits %s of the time while the broker decompresses its batches. A topic of trusted producers can skip that.",
			percent(s.Checking)),
		Change: "millrace config set topic:" + s.Topic + " millrace.compressed.validation=header",
	}
}

func uncompressed(s *subject) (a Advice) {
	diskBound := s.Stalled >= partly || slices.ContainsFunc(Awaited(s.nodes), Node.WritesAtFullSpeed)
	if s.Codec != "none" || s.Waiting < mostly || s.BytesPerBatch < goodBatchBytes || !diskBound {
		return a
	}
	return either("compression", "The producer waits for a busy disk, and its batches are not compressed.",
		Way{"compressible", "the values are text or JSON, and the producer's machine has CPU time to spare", s.compression},
		Way{Case: "incompressible", If: "they are compressed or encrypted already, or that machine is busy"})
}

// risk returns a sentence about what can happen to the producer's records, or "" if its library cannot do better.
func (s *subject) risk() string {
	switch {
	case s.Acks == "0":
		return "With acks=0 the producer does not learn of lost records."
	case s.Acks == "1":
		return "With acks=1 a change of the leader can lose records, and a retry can write them twice."
	case !s.Idempotent && s.Library != KafkaGo:
		return "The producer is not idempotent, so a retry can write records twice or out of order."
	}
	return ""
}
