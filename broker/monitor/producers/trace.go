package producers

import (
	"time"

	"millrace/broker/replica"
	"millrace/engine/batch"
)

// Request describes a Produce request at its arrival.
type Request struct {
	Client     Client
	Connection uint64
	Loop       int // index of the connection's event loop
	Version    int16
	Acks       int16
	// InFlight counts the Produce requests of the connection that are in progress, this one included.
	InFlight int
	// Throttle is how long a quota pauses the connection after this request.
	Throttle time.Duration
}

// Pause is a reason for which a request holds up its connection.
type Pause int

// The reasons.
const (
	Checking Pause = iota // the request is the first of its connection, and waits for the checkers
	Stalled               // the WAL has no room
	Yielding              // the connection waits for its turn, in favour of small producers
	pauses
)

// Trace follows one request. A nil Trace is valid for Sent, Pause and Resume, which then do nothing.
type Trace struct {
	w       *Watcher
	request Request
	began   time.Time
	batches []sentBatch

	paused      [pauses]time.Duration
	pause       Pause
	pausedSince time.Time // zero while the request runs
}

// sentBatch is a batch as the client has sent it, and its outcome.
type sentBatch struct {
	bytes, records            int32
	codec                     batch.Codec
	idempotent, transactional bool
	likeKafkaJS               bool
	first, newest             int64 // timestamps, in milliseconds of the client's clock

	topic     string
	parts     *replica.Topic // nil if this broker has no replica of the topic
	partition int32
	code      int16
}

// Sent adds the batch of the request's next partition. It need not be valid.
func (t *Trace) Sent(raw []byte) {
	if t != nil {
		t.add(raw)
	}
}

func (t *Trace) add(raw []byte) {
	var b sentBatch
	if h, err := batch.ParseHeader(raw); err == nil {
		b = sentBatch{
			bytes: int32(len(raw)), records: h.NumRecords, codec: h.Codec(), idempotent: h.HasProducer(), transactional: h.IsTransactional(),
			likeKafkaJS: likeKafkaJS(&h), first: h.BaseTimestamp, newest: max(h.BaseTimestamp, h.MaxTimestamp),
		}
	}
	t.batches = append(t.batches, b)
}

// ages returns how old the first and the newest record of the request were at its arrival, which must have a batch. They are
// right only if the client's clock agrees with the broker's, and the application sets no timestamps.
func (t *Trace) ages() (first, newest time.Duration) {
	from, to := t.batches[0].first, t.batches[0].newest
	for i := range t.batches {
		from, to = min(from, t.batches[i].first), max(to, t.batches[i].newest)
	}
	return t.began.Sub(time.UnixMilli(from)), t.began.Sub(time.UnixMilli(to))
}

// Pause notes that the request waits until Resume is called.
func (t *Trace) Pause(reason Pause) {
	if t != nil {
		t.pause, t.pausedSince = reason, time.Now()
	}
}

// Resume ends a Pause, if there is one.
func (t *Trace) Resume() {
	if t != nil && !t.pausedSince.IsZero() {
		t.paused[t.pause] += time.Since(t.pausedSince)
		t.pausedSince = time.Time{}
	}
}

// Result sets the destination and the error code of the i-th batch of Sent.
func (t *Trace) Result(i int, topic string, parts *replica.Topic, partition int32, code int16) {
	b := &t.batches[i]
	b.topic, b.parts, b.partition, b.code = topic, parts, partition, code
}

// End enters the answered request into the open windows. The Trace must not be used afterwards.
func (t *Trace) End() {
	if open := t.w.open.Load(); open != nil {
		now := time.Now()
		for _, w := range *open {
			w.enter(t, now)
		}
	}
	clear(t.batches)
	*t = Trace{batches: t.batches[:0]}
	if cap(t.batches) <= 4096 { // do not pool the memory of a rare, very large request
		traces.Put(t)
	}
}
