package producer

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"millrace/engine/batch"
	"millrace/engine/index"
	"millrace/internal/disabledrules"
)

// Reasons why a batch is refused. Each has the Kafka error code of its name.
var (
	ErrOutOfOrderSequence = errors.New("producer: out of order sequence number")
	ErrInvalidEpoch       = errors.New("producer: epoch is older than the producer's current one")
	ErrInvalidTxnState    = errors.New("producer: non-transactional batch inside an open transaction")
)

// batchesKept is how many batches of each producer are remembered: as many as a client may have in flight.
const batchesKept = 5

const noEpoch int16 = -1

// State is the producer state of one log.
type State struct {
	entries        map[int64]*entry
	oldest, newest *entry     // ends of the list in silence.go
	held           heldTxns   // transactions that hold the last stable offset back
	ended          []endedTxn // markers that are not settled, in the order of the log
	removed        int        // entries that were deleted since the map was made
	extended       int        // entries that have room for earlier batches
}

// entry is the state of one producer. It fills a size class of 96 bytes, and so do its earlier batches.
type entry struct {
	producerID       int64
	lastTimestamp    int64           // of the newest batch or marker
	seenMillis       int64           // when Expire first saw the entry after its last change; 0: not yet
	txnFirstOffset   int64           // -1: no open transaction
	txnStart         int64           // how the coordinator names the open transaction, or the newest that has ended in epoch; 0: unknown. In memory only
	coordinatorEpoch int32           // of the newest marker, -1: none
	epoch            int16           // noEpoch: only a marker was seen
	count            uint8           // of batches
	last             sentBatch       // the newest batch; all have this epoch
	earlier          *earlierBatches // nil until the second batch, because most producers of a crowd send only one
	older, newer     *entry
}

// earlierBatches are a producer's batches before the newest, oldest first.
type earlierBatches [batchesKept - 1]sentBatch

// batch returns one of the count batches. The oldest has index 0.
func (e *entry) batch(i uint8) *sentBatch {
	if i == e.count-1 {
		return &e.last
	}
	return &e.earlier[i]
}

// extend gives an entry of s room for earlier batches.
func (s *State) extend(e *entry) {
	if e.earlier == nil {
		e.earlier = new(earlierBatches)
		s.extended++
	}
}

// sentBatch is one batch of a producer.
type sentBatch struct {
	lastOffset  int64
	timestamp   int64
	lastSeq     int32
	offsetDelta int32 // last offset - base offset
}

func (b *sentBatch) firstOffset() int64 { return b.lastOffset - int64(b.offsetDelta) }

// firstSeq is the sequence of the first record. Sequences wrap as in Kafka's DefaultRecordBatch.decrementSequence.
func (b *sentBatch) firstSeq() int32 { return batch.AddSequence(b.lastSeq, -b.offsetDelta) }

func (e *entry) lastSeq() int32 {
	if e.count == 0 {
		return batch.NoSequence
	}
	return e.last.lastSeq
}

// Verdict is the result of Check.
type Verdict struct {
	// Duplicate: the batch is in the log already, at these offsets, with this maximum timestamp.
	Duplicate              bool
	BaseOffset, LastOffset int64
	AppendTime             int64
}

// New returns the state of a log without producers.
func New() *State { return &State{entries: make(map[int64]*entry)} }

// Check reports whether the leader in leaderEpoch may append a client's batch of data. It changes nothing. Batches
// without a producer id are always allowed. The first batch of a transaction needs an admission, others have none. An
// old epoch is reported before a missing admission, because clients can go on after ErrInvalidEpoch.
func (s *State) Check(h batch.Header, leaderEpoch int32, a *Admission) (Verdict, error) {
	if !h.HasProducer() {
		return Verdict{}, nil
	}
	e := s.entries[h.ProducerID]
	if e != nil {
		if b := e.find(&h); b != nil {
			return Verdict{Duplicate: true, BaseOffset: b.firstOffset(), LastOffset: b.lastOffset, AppendTime: b.timestamp}, nil
		}
		if h.ProducerEpoch < e.epoch {
			return Verdict{}, epochError(h, e.epoch)
		}
	}
	if h.IsTransactional() && !e.runs(h.ProducerEpoch) {
		if err := e.admit(&h, leaderEpoch, a); err != nil {
			return Verdict{}, err
		}
	}
	switch {
	case e == nil:
		return Verdict{}, nil
	case e.epoch == noEpoch:
	case h.ProducerEpoch > e.epoch:
		if h.BaseSequence != 0 {
			return Verdict{}, sequenceError(h, e)
		}
	case h.BaseSequence != nextSeq(e.lastSeq()):
		return Verdict{}, sequenceError(h, e)
	}
	if e.txnFirstOffset >= 0 && !h.IsTransactional() {
		return Verdict{}, fmt.Errorf("%w: producer %d", ErrInvalidTxnState, h.ProducerID)
	}
	return Verdict{}, nil
}

// SkipsLoss reports whether a batch leaves a gap that may consist of acknowledged batches which the log has lost at an offset.
// Refusing the batch would bring none of them back, and librdkafka would end with a fatal error.
func (s *State) SkipsLoss(h *batch.Header, lostAt int64) bool {
	e := s.entries[h.ProducerID]
	if e == nil || e.count == 0 || e.last.lastOffset >= lostAt || e.txnFirstOffset >= 0 || h.IsTransactional() {
		return false
	}
	if h.ProducerEpoch != e.epoch {
		return h.ProducerEpoch > e.epoch && h.BaseSequence != 0
	}
	gap := (h.BaseSequence - nextSeq(e.lastSeq())) & math.MaxInt32
	return gap > 0 && gap < math.MaxInt32/2
}

// find returns the batch that h repeats, or nil.
func (e *entry) find(h *batch.Header) *sentBatch {
	if h.ProducerEpoch != e.epoch {
		return nil
	}
	lastSeq := h.LastSequence()
	for i := range e.count {
		if b := e.batch(i); b.lastSeq == lastSeq && b.firstSeq() == h.BaseSequence {
			return b
		}
	}
	return nil
}

//go:noinline
func epochError(h batch.Header, current int16) error {
	return fmt.Errorf("%w: producer %d sent epoch %d, current is %d", ErrInvalidEpoch, h.ProducerID, h.ProducerEpoch, current)
}

//go:noinline
func sequenceError(h batch.Header, e *entry) error {
	return fmt.Errorf("%w: producer %d sent epoch %d sequence %d, newest is epoch %d sequence %d",
		ErrOutOfOrderSequence, h.ProducerID, h.ProducerEpoch, h.BaseSequence, e.epoch, e.lastSeq())
}

// nextSeq is the sequence that follows last; NoSequence is followed by 0.
func nextSeq(last int32) int32 {
	if last == math.MaxInt32 {
		return 0
	}
	return last + 1
}

// Apply adds a batch of data that is part of the log. A leader calls Check before; followers and recovery do not.
// h.BaseOffset is its final offset. For control batches call ApplyControl.
func (s *State) Apply(h batch.Header) {
	if !h.HasProducer() {
		return
	}
	e := s.entry(h.ProducerID)
	e.begin(h.ProducerEpoch)
	if e.count == batchesKept {
		copy(e.earlier[:], e.earlier[1:])
		e.count--
	}
	if e.count > 0 {
		s.extend(e)
		e.earlier[e.count-1] = e.last
	}
	e.last = sentBatch{
		lastOffset:  h.LastOffset(),
		timestamp:   h.MaxTimestamp,
		lastSeq:     h.LastSequence(),
		offsetDelta: h.LastOffsetDelta,
	}
	e.count++
	e.lastTimestamp = h.MaxTimestamp
	s.renew(e)
	if h.IsTransactional() && e.txnFirstOffset < 0 {
		e.txnFirstOffset = h.BaseOffset
		s.held.set(h.BaseOffset, h.ProducerID, txnOpen)
	}
}

// ApplyControl adds a marker that is part of the log at h.BaseOffset and ends the producer's open transaction. If that
// was aborted and had records, ok is true and aborted is its entry for the index of aborted transactions. Control
// batches other than commit and abort change nothing. The state before the marker is kept until Settle.
func (s *State) ApplyControl(h batch.Header, marker batch.Marker, coordinatorEpoch int32) (aborted index.AbortedTxn, ok bool) {
	if !h.HasProducer() || (marker != batch.Abort && marker != batch.Commit) {
		return index.AbortedTxn{}, false
	}
	s.remember(h.BaseOffset, h.ProducerID, s.entries[h.ProducerID])
	e := s.entry(h.ProducerID)
	e.begin(h.ProducerEpoch)
	e.coordinatorEpoch = coordinatorEpoch
	e.lastTimestamp = h.MaxTimestamp
	s.renew(e)
	first := e.txnFirstOffset
	if first < 0 {
		return index.AbortedTxn{}, false // the transaction wrote nothing here
	}
	e.txnFirstOffset = -1
	s.held.set(first, h.ProducerID, txnEnded)
	if marker == batch.Commit {
		return index.AbortedTxn{}, false
	}
	stable, open := s.held.firstOpen()
	if !open {
		stable = h.NextOffset()
	}
	return index.AbortedTxn{ProducerID: h.ProducerID, FirstOffset: first, LastOffset: h.BaseOffset, LastStableOffset: stable}, true
}

func (s *State) entry(producerID int64) *entry {
	e := s.entries[producerID]
	if e == nil {
		e = new(entry)
		*e = blankEntry(producerID)
		s.add(e)
	}
	return e
}

// begin starts another epoch, which forgets the batches of the last one.
func (e *entry) begin(epoch int16) {
	if e.epoch != epoch {
		e.epoch, e.count, e.txnStart = epoch, 0, 0
	}
}

// TruncateTo removes the batches at end and above, after the log was truncated. Batches that they had displaced do not
// come back, but the next sequence is known: that of the oldest batch that was removed. If a marker is removed, its
// producer's state from before is restored, unless the marker was settled: see Reopen.
func (s *State) TruncateTo(end int64) {
	s.restore(end)
	for _, e := range s.entries {
		n := e.count
		for n > 0 && e.batch(n-1).lastOffset >= end {
			n--
		}
		switch n {
		case e.count:
			continue
		case 0:
			e.last, e.count = e.batch(0).placeBefore(end), 1
		default:
			e.last, e.count = *e.batch(n - 1), n
		}
		e.lastTimestamp = e.last.timestamp
	}
	s.held.cut(end, func(firstOffset, producerID int64) {
		if e := s.entries[producerID]; e != nil && e.txnFirstOffset == firstOffset {
			e.txnFirstOffset, e.txnStart = -1, 0 // the transaction may begin again
		}
	})
}

// KnowsTransactions reports whether some producer has a marker or an open transaction.
func (s *State) KnowsTransactions() bool {
	for _, e := range s.entries {
		if e.coordinatorEpoch >= 0 || e.txnFirstOffset >= 0 {
			return true
		}
	}
	return false
}

// OpenTxn is a transaction without a marker.
type OpenTxn struct{ ProducerID, FirstOffset int64 }

// Reopen undoes a marker that was removed although it was settled, as after an unclean election. The producer's state
// from before is no longer known, so any marker may end its transaction.
func (s *State) Reopen(t OpenTxn) {
	e := s.entry(t.ProducerID)
	if e.txnFirstOffset >= 0 {
		return // TruncateTo has restored it
	}
	if !disabledrules.KeepMarkerEpoch {
		e.begin(noEpoch)
		e.coordinatorEpoch = -1
	}
	e.txnFirstOffset = t.FirstOffset
	s.held.set(t.FirstOffset, t.ProducerID, txnOpen)
}

// placeBefore returns an empty batch before b and below end. It makes b's first sequence the next one, and no batch a
// duplicate of it.
func (b *sentBatch) placeBefore(end int64) sentBatch {
	return sentBatch{lastOffset: min(b.firstOffset(), end) - 1, timestamp: b.timestamp, lastSeq: b.firstSeq() - 1, offsetDelta: -1}
}

// lastRecord is lastOffset, but -1 for the result of placeBefore, whose offset may be another producer's.
func (e *entry) lastRecord() int64 {
	if e.last.offsetDelta < 0 {
		return -1
	}
	return e.lastOffset()
}

func (e *entry) lastOffset() int64 {
	if e.count == 0 {
		return -1
	}
	return e.last.lastOffset
}

// Knows reports whether the state has the producer.
func (s *State) Knows(producerID int64) bool { return s.entries[producerID] != nil }

// Len is the number of producers.
func (s *State) Len() int { return len(s.entries) }

// Extended is the number of producers that take more memory, because they have sent several batches.
func (s *State) Extended() int { return s.extended }

// Entry is one producer as DescribeProducers shows it.
type Entry struct {
	ProducerID       int64
	ProducerEpoch    int16
	LastSequence     int32 // -1: none
	LastTimestamp    int64
	LastOffset       int64 // of its newest batch, -1: none is remembered
	CoordinatorEpoch int32 // -1: none
	TxnStartOffset   int64 // -1: no open transaction
}

// Entries lists the producers by id.
func (s *State) Entries() []Entry {
	list := make([]Entry, 0, len(s.entries))
	for _, e := range s.entries {
		list = append(list, Entry{
			ProducerID:       e.producerID,
			ProducerEpoch:    e.epoch,
			LastSequence:     e.lastSeq(),
			LastTimestamp:    e.lastTimestamp,
			LastOffset:       e.lastRecord(),
			CoordinatorEpoch: e.coordinatorEpoch,
			TxnStartOffset:   e.txnFirstOffset,
		})
	}
	slices.SortFunc(list, func(a, b Entry) int { return cmp.Compare(a.ProducerID, b.ProducerID) })
	return list
}

// Clone returns a state of its own with the same content.
func (s *State) Clone() *State {
	c := &State{entries: make(map[int64]*entry, len(s.entries)), held: s.held.clone(), ended: slices.Clone(s.ended)}
	for e := s.oldest; e != nil; e = e.newer {
		copied := *e
		if e.earlier != nil {
			copied.earlier = new(*e.earlier)
		}
		c.add(&copied)
	}
	return c
}
