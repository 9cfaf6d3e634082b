package producers

import (
	"fmt"
	"strconv"
	"strings"
)

// Sizes of batches, in bytes.
const (
	// goodBatchBytes is the size from which larger batches gain little.
	goodBatchBytes = 64 << 10
	// fairBatchBytes is that size for a producer that hardly waits for the broker.
	fairBatchBytes = 8 << 10
	// defaultBatchBytes is the default limit of the Java client, kafka-python and aiokafka.
	defaultBatchBytes = 16 << 10
	// advisedBatchBytes is the highest limit that is advised.
	advisedBatchBytes = 256 << 10
)

// The Java client takes batch.size from buffer.memory for every batch, however few records it gets.
const (
	defaultBufferBytes = 32 << 20
	// advisedBufferBytes is the most that is advised for the sake of a larger batch.size.
	advisedBufferBytes = 128 << 20
	// batchesOfAPartition is how many batches a partition needs room for: one that is filled, and those in flight.
	batchesOfAPartition = 3
)

// lingers are the linger times that are advised, in milliseconds.
var lingers = []int{10, 20, 50, 100}

// What a client may collect during one linger time. A producer whose buffer is full has to wait, and franz-go's holds 50,000 records.
const (
	lingeringRecordsMax = 12_500
	lingeringBytesMax   = 4 << 20
)

// manyRecords take a client so long to encode and compress that it seems to linger.
const manyRecords = 1000

// gap returns the mean time between two batches of a partition, in milliseconds.
func (s *subject) gap() float64 {
	if s.Library == KafkaGo { // its partitions share a pool of connections
		return 1000 * ratio(s.Partitions, s.BatchesPerSecond)
	}
	return 1000 * ratio(s.streams, s.BatchesPerSecond)
}

// holdsBack reports whether the linger time would limit callers that wait. It must be longer than a request takes: without it,
// a record can have to wait for the flush that is in progress, and then for its own.
func (s *subject) holdsBack() bool {
	if s.BytesPerBatch >= goodBatchBytes || s.RecordsPerSecond > manyRecords*s.RequestsPerSecond {
		return false
	}
	if s.Library == KafkaGo { // it sets the timestamps when it sends, so only the pauses tell
		return s.gap() >= 8 && s.RequestsPerSecond*s.RequestMillis < 1000*mostly
	}
	// A producer may use the connections to its brokers in turn.
	return s.noLinger != "" && s.Held >= s.Waiting && s.Held*float64(min(s.Connections, len(s.nodes))) >= mostly
}

// heldBack returns the evidence of holdsBack in sentences. A broker cannot tell a linger time from a client that waits for a CPU.
func (s *subject) heldBack() string {
	if s.Library == KafkaGo {
		return fmt.Sprintf("A partition gets a batch every %.0f ms. WriteMessages waits up to BatchTimeout for a full batch, a second by default.", s.gap())
	}
	return fmt.Sprintf("For %s of the time records wait in the client, while the broker has no request of it. "+
		"The cause is the linger time or, if that is 0, a client that lacks CPU time.", percent(s.Held))
}

// lingersAfterResponses reports whether records are made right after a response and then only linger, as those of waiting callers do.
func (s *subject) lingersAfterResponses() bool {
	return s.holdsBack() && s.Held >= max(mostly, 0.8*(1-s.Waiting))
}

// shorterLinger returns the change for callers that wait, or "" if they would gain nothing.
func (s *subject) shorterLinger() string {
	if s.holdsBack() || s.Library != KafkaGo && s.Fresh < mostly && s.Waiting < mostly {
		return s.noLinger
	}
	return ""
}

// largerBatches returns the change for an application that does not wait, or "" if it would gain nothing.
func (s *subject) largerBatches() string {
	linger, gap := s.longerLinger(), s.gap()
	if linger == 0 || s.batchesSuffice() || s.Transactional { // every commit waits for its records, and sarama lingers even then
		return ""
	}
	change := strings.ReplaceAll(s.linger, "LINGER", strconv.Itoa(linger))
	if limit := s.batchLimit(s.BytesPerBatch * ratio(linger, gap)); limit != "" {
		change = limit + s.separator + change
	}
	return change
}

// longerLinger returns a linger time in milliseconds that is well above the present time between two batches of a partition,
// and whose records the client's buffer holds easily. It returns 0 if there is none.
func (s *subject) longerLinger() (linger int) {
	for _, ms := range lingers {
		seconds := float64(ms) / 1000
		if float64(linger) >= 3*s.gap() || seconds*s.RecordsPerSecond > lingeringRecordsMax || seconds*s.BytesPerSecond > lingeringBytesMax {
			break
		}
		linger = ms
	}
	if float64(linger) < 1.5*s.gap() {
		return 0
	}
	return linger
}

func (s *subject) batchesSuffice() bool {
	return s.BytesPerBatch >= goodBatchBytes || s.BytesPerBatch >= fairBatchBytes && s.Waiting < partly || s.BatchesPerSecond < activeBatches
}

// batchLimit returns the settings that leave room for batches of twice the expected size, or "" if the defaults do.
func (s *subject) batchLimit(expected float64) string {
	size, buffer := s.batchAndBuffer(expected)
	// With many partitions the default is named too: a higher limit that is set already may have used up the buffer.
	if size == defaultBatchBytes && !s.mayLackBuffer() {
		return ""
	}
	change := strings.ReplaceAll(s.batchSize, "BYTES", strconv.Itoa(size))
	if buffer > defaultBufferBytes {
		change += fmt.Sprintf(" buffer.memory=%d", buffer)
	}
	return change
}

func (s *subject) mayLackBuffer() bool {
	return s.Library == Java && s.clientPartitions*batchesOfAPartition*advisedBatchBytes > defaultBufferBytes
}

// batchAndBuffer returns a limit for batches of the expected size, and the buffer.memory that the Java client needs for it.
func (s *subject) batchAndBuffer(expected float64) (size, buffer int) {
	batches := 0
	if s.Library == Java {
		batches = batchesOfAPartition * s.clientPartitions
	}
	size, buffer = defaultBatchBytes, defaultBufferBytes
	for float64(size) < 2*expected && size < advisedBatchBytes && 2*size*batches <= advisedBufferBytes {
		size *= 2
	}
	for buffer < size*batches {
		buffer *= 2
	}
	return size, buffer
}

// withNeeds adds to a reason what a change for larger batches needs.
func (s *subject) withNeeds(reason, change string) string {
	switch {
	case strings.Contains(change, "buffer.memory"):
		return reason + " Each partition takes batch.size from buffer.memory, for which the heap needs room."
	case change != "" && s.Library == Librdkafka:
		return reason + " For larger batches, leave batch.size and batch.num.messages at their defaults."
	}
	return reason
}

func lingersInVain(s *subject) (a Advice) {
	switch {
	case s.lingersAfterResponses():
		return Advice{Kind: "linger", Reason: s.heldBack() + " Its callers wait for their results, and send the next records right after them.", Change: s.noLinger}
	case s.holdsBack():
		change := s.largerBatches()
		return either("linger", s.withNeeds(s.heldBack(), change), waits.then(s.noLinger), doesNotWait.then(change))
	}
	return a
}

// fullBatches finds batches that the default limit cuts off. A higher limit delays no record beyond the linger time.
func fullBatches(s *subject) (a Advice) {
	full := s.defaultLimit && s.LargestBatch <= defaultBatchBytes && s.LargestBatch > defaultBatchBytes*7/8 && s.BytesPerBatch >= defaultBatchBytes*3/4
	if size, _ := s.batchAndBuffer(advisedBatchBytes); !full || s.batchesSuffice() || size == defaultBatchBytes {
		return a
	}
	change := s.batchLimit(advisedBatchBytes)
	reason := fmt.Sprintf("Batches are full at the default limit of 16 KiB, %.0f a second. Larger ones cost both sides less.", s.BatchesPerSecond)
	return Advice{Kind: "batches", Reason: s.withNeeds(reason, change), Change: change}
}

func smallBatches(s *subject) (a Advice) {
	change := s.largerBatches()
	if change == "" {
		return a
	}
	reason := fmt.Sprintf("Batches have only %.0f bytes, %.0f a second. Larger ones cost both sides less, but collecting them slows down callers that wait.",
		s.BytesPerBatch, s.BatchesPerSecond)
	return either("batches", s.withNeeds(reason, change), doesNotWait.then(change), waits.then(s.shorterLinger()))
}
