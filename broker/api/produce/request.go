package produce

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"millrace/broker/api/check"
	"millrace/broker/monitor/clients"
	"millrace/broker/monitor/producers"
	"millrace/broker/protocol/errcode"
	"millrace/broker/protocol/wire"
	"millrace/broker/replica"
	"millrace/broker/request"
	"millrace/broker/request/view"
	"millrace/broker/security/quota"
	"millrace/engine/batch"
	"millrace/netpoll"
)

// produceRequest is one Produce request in progress. It is pooled. It keeps its frame until its last batch is appended,
// and is in its connection's check.Line for as long. It is parked, with its connection paused, while its next partition waits
// for anything but a checker or a turn.
type produceRequest struct {
	h        *Handler
	client   *Client
	conn     Conn // that of client
	ticket   Ticket
	version  int16
	corr     int32
	acks     int16
	wait     replica.Acks
	frame    netpoll.Frame
	bytes    int  // of frame
	light    bool // its batches wait for no turn
	charged  bool // bytes count against the connection's credit
	lag      view.CatchUp
	refuse   int16         // error for every partition; 0 if there is none
	payer    *quota.Client // nil if there are no quotas
	throttle time.Duration // how long the client has to wait for its quotas
	meter    *clients.Meter
	trace    *producers.Trace // nil unless the producers are watched

	transactionalID string // empty if the request has none
	producer        int64  // producer id of the transactional batches so far; batch.NoProducerID if there were none
	admitted        []admittedPartition

	reader  wire.ProduceReader
	job     check.Job
	topics  []produceTopic
	mu      sync.Mutex // guards results, because Acked may set an error on another thread
	results []wire.ProduceResult
	sent    []sentBatch // one for each result
	part    wire.ProducePartition
	again   bool         // part has been read but not appended yet
	staged  *stagedBatch // part, if it is a large batch that stage has prepared
	stamps  bool         // part is to get the time of its append
	parked  bool
	failed  bool // some partition failed
	broken  bool // the request is malformed and gets no answer
	// pending counts the partitions that wait for their acknowledgement, plus one until Append has read the whole request.
	// The step that brings it to zero finishes the request.
	pending atomic.Int32
}

type produceTopic struct {
	name  string
	id    [16]byte
	first int // index of its first result
	parts *replica.Topic
	write request.Permission
}

var producePool = sync.Pool{New: func() any { return new(produceRequest) }}

// Handle starts a request on the event loop of its connection. If the request is malformed from its beginning, Handle releases
// the frame and returns an error, and the caller must close the connection.
func (h *Handler) Handle(c *Client, r *Request) error {
	p := producePool.Get().(*produceRequest)
	head, err := p.reader.Reset(r.Body, r.Version)
	if err != nil {
		r.Frame.Release()
		return err
	}
	p.h, p.client, p.conn, p.ticket = h, c, c.conn, c.conn.Begin()
	p.version, p.corr, p.acks, p.frame, p.lag = r.Version, r.CorrelationID, head.Acks, r.Frame, view.CatchUp{}
	p.meter, p.topics, p.results, p.sent = r.Meter, p.topics[:0], p.results[:0], p.sent[:0]
	p.again, p.parked, p.failed, p.broken, p.refuse = false, false, false, false, 0
	now := h.clock.Elapsed()
	p.bytes = len(r.Frame.Data)
	p.light = c.sharing.flow.Arrive(p.bytes, now)
	if p.payer, p.throttle = r.Payer, 0; p.payer != nil {
		p.throttle = p.payer.ProducedOn(p.bytes, &c.turn, now)
		p.conn.Throttle(p.throttle)
	}
	p.trace = p.conn.Trace(r.Frame.Data, p.version, p.acks, p.throttle)
	p.nameTransaction(head.TransactionalID)
	p.wait = replica.Acks{All: head.Acks == -1}
	if p.wait.All {
		p.wait.Timeout, p.wait.AtOnce = max(time.Duration(head.TimeoutMillis)*time.Millisecond, 0), head.TimeoutMillis <= 0
	}
	if p.charged = p.wait.All && h.leastCredit > 0; p.charged {
		c.credit.charge(int64(p.bytes), now)
	}
	p.pending.Store(1)
	if head.Acks < -1 || head.Acks > 1 {
		p.refuse = errcode.InvalidRequiredAcks
	}
	p.job.Sender = p.sender()
	c.arrival = now
	c.line.Enter(&p.job, p)
	c.arrival = 0
	c.regulateTurn()
	c.regulateCredit(h.leastCredit)
	return nil
}

// nameTransaction sets the request's transactional id. A producer uses the same one for all its requests, so the Client
// keeps the string, and only the first request allocates.
func (p *produceRequest) nameTransaction(id []byte) {
	p.transactionalID, p.producer, p.admitted = "", batch.NoProducerID, p.admitted[:0]
	if len(id) == 0 {
		return
	}
	if p.client.transactionalID != string(id) {
		p.client.transactionalID = string(id)
	}
	p.transactionalID = p.client.transactionalID
}

// Append implements check.Request. It appends the partitions in order, until one has to wait.
func (p *produceRequest) Append() (done bool) {
	p.trace.Resume()
	// A client that has given up on its connection sends the records again that have waited for credit in its socket.
	if p.client.abandoned || p.charged && len(p.results) == 0 && p.frame.Abandoned() {
		p.broken = true
		return true
	}
	if p.charged {
		p.beginTimeout()
	}
	for p.again || p.reader.Next(&p.part) {
		if !p.again {
			if len(p.results) == PartitionsMax {
				p.giveUp(errTooManyPartitions)
				break
			}
			p.enter()
			p.sent = append(p.sent, sentOf(p.part.Records))
			p.trace.Sent(p.part.Records)
		}
		if p.again = !p.appendPart(); p.again {
			return false
		}
	}
	if err := p.reader.Err(); err != nil {
		p.giveUp(err)
	}
	return true
}

// Appended implements check.Request.
func (p *produceRequest) Appended() {
	p.frame.Release()
	p.frame = netpoll.Frame{}
	p.client.sharing.flow.Appended(p.bytes)
	if p.pending.Add(-1) == 0 {
		p.finish()
	}
}

// PartitionsMax limits the partitions of a request. A partition without records takes only six bytes there, but
// much more in produceRequest.
const PartitionsMax = 100_000

var errTooManyPartitions = fmt.Errorf("%w: Produce may have at most %d partitions", wire.ErrMalformed, PartitionsMax)

// giveUp closes the connection of a malformed request. Batches before the damage stay appended. The client gets no
// answer, so it cannot assume either outcome.
func (p *produceRequest) giveUp(err error) {
	p.client.abandon(fmt.Errorf("request Produce version %d: %w", p.version, err))
	p.broken = true
}

// resultBits is how many low bits of the tag of a waiting batch have the index of its result, which is below
// PartitionsMax. The others have the index of its shard's driver.
const resultBits = 20

// Acked implements replica.AckWaiter.
//
// Invariant: the request is answered once, on its loop, after its last batch was acknowledged. A driver calls Acked only
// from Observer.Progress, which Notified follows, so nothing stays in its outbox. The outbox can only delay an answer, and
// the slots of the connection keep the answers in order.
func (p *produceRequest) Acked(tag int, err error, driver bool) {
	if err != nil {
		p.mu.Lock()
		p.results[tag&(1<<resultBits-1)].ErrorCode = request.CodeOf(err) // no other field: the loop may still be writing them
		p.mu.Unlock()
		p.client.refused.FailedAfterAppend()
	}
	if p.pending.Add(-1) != 0 {
		return
	}
	switch {
	case !driver:
		p.conn.Post(p)
	case !p.conn.PostFromDriver(p, tag>>resultBits):
		p.finish()
	}
}

// AckedInto implements replica.CollectedWaiter.
func (p *produceRequest) AckedInto(c *replica.Collection) {
	if p.pending.Add(-1) == 0 {
		p.conn.PostWith(p, c)
	}
}

// Run implements netpoll.Task. It answers a finished request on the connection's loop.
func (p *produceRequest) Run() {
	work := p.h.clock.Effort(p.payer)
	p.finish()
	work.End()
}

// settled reports whether a step has ended, which is so if it has returned no later. Otherwise it parks the request until
// later calls ready. The partition may have left this broker by then.
func (p *produceRequest) settled(later func(ready func())) bool {
	if later == nil {
		return true
	}
	p.park()
	later(p.resume)
	return false
}

// park pauses the connection until resume.
func (p *produceRequest) park() {
	p.parked = true
	p.conn.Pause()
}

// resume ends the wait of the request. Any goroutine may call it.
func (p *produceRequest) resume() { p.conn.Post((*resumedProduce)(p)) }

type resumedProduce produceRequest

// Run implements netpoll.Task.
func (p *resumedProduce) Run() {
	work := p.h.clock.Effort(p.payer)
	if p.parked {
		p.parked = false
		defer p.conn.Resume()
	}
	p.job.Resume() // afterwards p may be back in the pool
	work.End()
}
