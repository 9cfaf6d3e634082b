package broker

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"millrace/broker/errcode"
	"millrace/broker/internal/check"
	"millrace/broker/producers"
	"millrace/broker/quota"
	"millrace/broker/replica"
	"millrace/broker/request"
	"millrace/broker/view"
	"millrace/broker/wire"
	"millrace/engine/batch"
	"millrace/netpoll"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Produce, versions 3-13 (13: topic ids instead of names). Records are checked in the frame, and the engine copies them
// once, as the client sent them, unless the topic's compression.type asks for another codec. With acks=1 the answer
// waits for this broker's flush, with acks=all for the high watermark. A request with acks=0 gets no answer, and an error
// closes the connection, as in Kafka.

// produceRequest is one Produce request in progress. It is pooled. It keeps its frame until its last batch is appended,
// and is in its connection's check.Line for as long. It is parked, with its connection paused, while its next partition waits
// for anything but a checker.
type produceRequest struct {
	b        *Broker
	s        *session
	conn     *netpoll.Conn
	slot     netpoll.Slot
	came     time.Duration // arrival, a reading of Loop.Time
	version  int16
	corr     int32
	acks     int16
	wait     replica.Acks
	frame    netpoll.Frame
	lag      view.CatchUp
	refuse   int16            // error for every partition; 0 if there is none
	payer    *quota.Client    // see session
	throttle time.Duration    // how long the client has to wait for its quotas
	trace    *producers.Trace // nil unless the producers are watched

	transactionalID string // empty if the request has none
	producer        int64  // producer id of the transactional batches so far; batch.NoProducerID if there were none
	admitted        []admittedPartition

	reader  wire.ProduceReader
	job     check.Job
	topics  []produceTopic
	mu      sync.Mutex // guards results, because Acked may set an error on another thread
	results []wire.ProduceResult
	part    wire.ProducePartition
	again   bool         // part has been read but not appended yet
	staged  *stagedBatch // part, if it is a large batch that stage has prepared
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
	write verdict // whether the client may write to it
}

var producePool = sync.Pool{New: func() any { return new(produceRequest) }}

// produce starts a Produce request on the connection's loop.
func (b *Broker) produce(s *session, f netpoll.Frame, body []byte, version int16, corr int32) {
	b.requests[kmsg.Produce].Add(s.conn.Loop(), 1)
	p := producePool.Get().(*produceRequest)
	h, err := p.reader.Reset(body, version)
	if err != nil {
		f.Release()
		s.conn.Close(fmt.Errorf("request Produce version %d: %w", version, err))
		return
	}
	s.enter(producing)
	p.b, p.s, p.conn, p.slot, p.came = b, s, s.conn, s.conn.Begin(), s.conn.Loop().Time()
	p.version, p.corr, p.acks, p.frame, p.lag = version, corr, h.Acks, f, view.CatchUp{}
	p.topics, p.results = p.topics[:0], p.results[:0]
	p.again, p.parked, p.failed, p.broken, p.refuse = false, false, false, false, 0
	if p.payer, p.throttle = s.payer, 0; p.payer != nil {
		p.throttle = p.payer.Produced(len(f.Data), b.clock.Elapsed())
		s.slow(p.throttle)
	}
	if b.producers.Watched() {
		p.beginTrace()
	}
	p.nameTransaction(h.TransactionalID)
	p.wait = replica.Acks{All: h.Acks == -1}
	switch {
	case !p.wait.All:
	case h.TimeoutMillis > 0:
		p.wait.Deadline = int64(b.clock.Elapsed()) + int64(h.TimeoutMillis)*int64(time.Millisecond)
	default:
		p.wait.AtOnce = true
	}
	p.pending.Store(1)
	b.renewRights(s)
	if h.Acks < -1 || h.Acks > 1 {
		p.refuse = errcode.InvalidRequiredAcks
	}
	p.job.Sender = p.sender()
	s.line.Enter(&p.job, p)
}

// nameTransaction sets the request's transactional id. A producer uses the same one for all its requests, so the session
// keeps the string, and only the first request allocates.
func (p *produceRequest) nameTransaction(id []byte) {
	p.transactionalID, p.producer, p.admitted = "", batch.NoProducerID, p.admitted[:0]
	if len(id) == 0 {
		return
	}
	if p.s.transactionalID != string(id) {
		p.s.transactionalID = string(id)
	}
	p.transactionalID = p.s.transactionalID
}

// Append implements check.Request. It appends the partitions in order, until one has to wait.
func (p *produceRequest) Append() (done bool) {
	p.trace.Resume()
	if p.s.abandoned {
		p.broken = true
		return true
	}
	for p.again || p.reader.Next(&p.part) {
		if !p.again {
			if len(p.results) == producePartitionsMax {
				p.giveUp(errTooManyPartitions)
				break
			}
			p.enter()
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
	if p.pending.Add(-1) == 0 {
		p.finish()
	}
}

// producePartitionsMax limits the partitions of a request. A partition without records takes only six bytes there, but
// much more in produceRequest.
const producePartitionsMax = 100_000

var errTooManyPartitions = fmt.Errorf("%w: Produce may have at most %d partitions, and Fetch %d", wire.ErrMalformed, producePartitionsMax, fetchPartitionsMax)

// giveUp closes the connection of a malformed request. Batches before the damage stay appended. The client gets no
// answer, so it cannot assume either outcome.
func (p *produceRequest) giveUp(err error) {
	p.s.abandon(fmt.Errorf("request Produce version %d: %w", p.version, err))
	p.broken = true
}

// resultBits is how many low bits of the tag of a waiting batch have the index of its result, which is below
// producePartitionsMax. The others have the index of its shard's driver.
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
		p.s.refused.FailedAfterAppend()
	}
	if p.pending.Add(-1) != 0 {
		return
	}
	switch loop, d := p.conn.Loop(), p.b.drivers[tag>>resultBits]; {
	case !driver:
		loop.Post(p)
	case d.loop != loop:
		d.outbox.Add(loop, p)
	default:
		p.finish()
	}
}

// AckedInto implements replica.CollectedWaiter.
func (p *produceRequest) AckedInto(c *replica.Collection) {
	if p.pending.Add(-1) != 0 {
		return
	}
	if c.Outbox == nil {
		c.Outbox = p.b.net.NewOutbox()
	}
	c.Outbox.(*netpoll.Outbox).Add(p.conn.Loop(), p)
}

// Run implements netpoll.Task. It answers a finished request on the connection's loop.
func (p *produceRequest) Run() {
	work := p.b.clock.Effort(p.payer)
	p.finish()
	work.End()
}

// settled reports whether a step has ended, which is so if it has returned no later. Otherwise it parks the request until
// later calls ready. The partition may have left this broker by then.
func (p *produceRequest) settled(later func(ready func())) bool {
	if later == nil {
		return true
	}
	p.parked = true
	p.s.hold()
	later(p.resume)
	return false
}

// resume ends the wait of the request. Any goroutine may call it.
func (p *produceRequest) resume() { p.conn.Loop().Post((*resumedProduce)(p)) }

type resumedProduce produceRequest

// Run implements netpoll.Task.
func (p *resumedProduce) Run() {
	work := p.b.clock.Effort(p.payer)
	if p.parked {
		p.parked = false
		defer p.s.letGo()
	}
	p.job.Resume() // afterwards p may be back in the pool
	work.End()
}

// finish answers the request and returns it to the pool. It must run on the connection's loop.
func (p *produceRequest) finish() {
	switch {
	case p.broken:
		p.conn.Skip(p.slot)
	case p.acks == 0:
		p.conn.Skip(p.slot)
		if p.failed {
			// The producer expects no answer, so this is the only signal.
			p.s.abandon(errAcksZero)
		}
	default:
		if p.payer.Timed() {
			late := p.payer.Overtime(p.b.clock.Elapsed())
			p.s.slow(late)
			p.throttle = max(p.throttle, late)
		}
		resp := p.conn.Loop().NewResponse()
		resp.Commit(p.encode(resp.Buffer()))
		if p.conn.Reply(p.slot, resp); p.disconnects() {
			p.conn.Close(errOldMetadata)
		}
		p.conn.Loop().Answered(latencyProduce, p.came)
	}
	if p.trace != nil {
		p.endTrace()
	}
	p.s.leave()
	p.b, p.s, p.conn, p.payer = nil, nil, nil, nil
	for i := range p.topics {
		p.topics[i] = produceTopic{}
	}
	p.part, p.reader = wire.ProducePartition{}, wire.ProduceReader{}
	if cap(p.results) <= 4096 { // do not pool the memory of a rare, very large request
		producePool.Put(p)
	}
}

var errAcksZero = errors.New("a batch sent with acks=0 could not be appended")

func (p *produceRequest) encode(b []byte) []byte {
	flexible := wire.ProduceFlexible(p.version)
	b = wire.AppendResponseHeader(b, p.corr, flexible)
	b = wire.AppendCount(b, flexible, len(p.topics))
	hints := leaderHints{listener: p.s.listener, client: p.s.client()}
	for i := range p.topics {
		t := &p.topics[i]
		end := len(p.results)
		if i+1 < len(p.topics) {
			end = p.topics[i+1].first
		}
		b = wire.AppendProduceTopic(b, p.version, t.name, t.id, end-t.first)
		for j := t.first; j < end; j++ {
			r := &p.results[j]
			if r.ErrorCode != errcode.None {
				r.BaseOffset = -1
			}
			if r.ErrorCode == errcode.NotLeaderOrFollower {
				r.LeaderID, r.LeaderEpoch = hints.of(p.b, t.name, t.id, r.Partition)
			}
			b = wire.AppendProduceResult(b, p.version, r)
		}
		b = wire.AppendNoTags(b, flexible)
	}
	return wire.AppendProduceEnd(b, p.version, throttleMillis(p.throttle), hints.nodes)
}
