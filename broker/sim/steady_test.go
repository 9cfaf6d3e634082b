package sim

import (
	"time"

	"millrace/broker/protocol/errcode"
	"millrace/engine/batch"
)

// steadyProducers is the id of the first steady producer.
const steadyProducers = 800

// steady is a producer without idempotence that keeps a window of requests in flight on one connection, and waits for their responses.
// It sends a batch again after any error, as librdkafka does with its defaults.
type steady struct {
	w       *world
	p       *partLedger
	id      int64
	acks    int16
	timeout time.Duration
	bytes   int           // of each batch
	pause   time.Duration // between an acknowledgement and the next batch
	lines   lines

	next     int64
	stopped  bool
	inFlight int
	acked    int
	errors   []int16
}

// start fills a window of so many requests.
func (s *steady) start(window int) {
	s.lines, s.p.steady = lines{}, append(s.p.steady, s.id)
	for range window {
		s.sendNext()
	}
}

func (s *steady) sendNext() {
	if s.stopped {
		return
	}
	b, id := batch.NewBuilder(0, 0), batchID(s.id, s.next)
	b.Append(id, []byte{keyOf(id)}, make([]byte, s.bytes), nil)
	s.next, s.inFlight = s.next+1, s.inFlight+1
	s.send(id, b.Build())
}

func (s *steady) send(id int64, raw []byte) {
	to := s.w.node(s.w.ledger.image(s.p).Leader)
	if to == nil {
		s.w.after(100*ms, func() { s.send(id, raw) })
		return
	}
	conn := s.lines.to(to.id)
	s.lines.call(s.w, to, func(back func(func())) {
		c := callFor(s.p, 13, raw, func(r produced) { back(func() { s.take(id, raw, r) }) })
		c.acks, c.timeout = s.acks, s.timeout
		conn.deliver(to, nil, c)
	})
}

func (s *steady) take(id int64, raw []byte, r produced) {
	if r.code != errcode.None {
		if s.errors = append(s.errors, r.code); r.code == codeNoAnswer {
			clear(s.lines)
		}
		s.w.after(100*ms, func() { s.send(id, raw) })
		return
	}
	if s.acks == -1 {
		s.w.ledger.acknowledged(s.p, r.base, entry{id, 1}, r.epoch)
	} else {
		s.p.weak = append(s.p.weak, weakAck{r.base, id, r.epoch})
	}
	s.acked, s.inFlight = s.acked+1, s.inFlight-1
	s.w.after(s.pause, s.sendNext)
}
