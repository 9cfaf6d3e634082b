package broker

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"millrace/broker/acl"
	"millrace/broker/errcode"
	"millrace/broker/quota"
	"millrace/broker/replica"
	"millrace/broker/tier/remote"
	"millrace/broker/view"
	"millrace/broker/wire"
	"millrace/engine"
	"millrace/netpoll"
)

// Fetch, versions 4-18 (7: sessions, KIP-227; 12: last fetched epoch; 13: topic ids). An answer has whole batches, and its
// first batch may exceed the limits (KIP-74). Records in memory are read on the event loop. For others a worker first
// brings the file ranges into the page cache, so that sendfile on the loop does not wait for the disk.

// fetchRequest is one Fetch request in progress. It is pooled, with its parts and spans. A late call of Progressed may wake
// the next request that uses the same memory, which then reads once in vain and waits again.
type fetchRequest struct {
	b        *Broker
	s        *session
	conn     *netpoll.Conn
	slot     netpoll.Slot
	came     time.Duration // arrival, a reading of Loop.Time, plus the time spent waiting for records
	waits    time.Duration // when the current wait for records began
	version  int16
	corr     int32
	payer    *quota.Client // see session
	h        wire.FetchHeader
	session  *fetchSession // nil if the request has none
	full     bool          // the answer has all partitions, not only changed ones
	partial  bool          // parts has only the front of the session
	sid      int32
	named    wire.FetchPartition
	own      [fetchFreePartitions]sessionPart // memory for parts without a session
	parts    []fetchPart
	rules    *acl.Rules // ACLs that the verdicts in parts are based on; nil if there is no authorizer
	follower bool       // the request has a replica id, as those of Kafka's followers do
	spans    []engine.Span
	rack     string    // client's rack (KIP-392); empty if rack-aware reads are off
	dead     time.Time // deadline from max.wait

	state     atomic.Int32 // fetchIdle, fetchWaiting
	expired   bool         // it must not wait any longer: max.wait is over, or another request waits for its end
	more      bool         // some records did not fit into the answer
	misses    int          // partitions that have got none of their records because the response had no room left
	ready     bool         // a worker has read the answer, unless starved is set
	starved   bool         // the last read has found no records, and waits for a download
	downloads remote.Wait
	lag       view.CatchUp
	behind    func(context.Context) // waits until the partitions have applied newer metadata; nil if that is not needed
	charged   waitCharge            // where b.fetchWaiting counts its partitions
	timer     netpoll.Timer
}

const (
	fetchIdle int32 = iota
	fetchWaiting
)

// fetchPartitionsMax limits the partitions of a request. A request with at most fetchFreePartitions may always wait, and
// is not counted in Broker.fetchWaiting.
const (
	fetchPartitionsMax  = 250_000
	fetchFreePartitions = 16
)

// fetchBytesMax limits the bytes of records in an answer even if fetch.max.bytes is larger. The whole answer, with headers
// and an oversized first batch, must fit Kafka's 32-bit size field.
const fetchBytesMax = 1 << 30

// fetchPart is one partition of a request and of its answer.
type fetchPart struct {
	*sessionPart
	part     *replica.Partition
	may      verdict // whether the client may read it
	out      wire.FetchResult
	first    int // its spans are spans[first:last]
	last     int
	seenHW   int64
	download remote.Asked
	passed   bool // it has records for the client, and the response has none of them
	skip     bool // unchanged, so an incremental answer omits it
}

func (b *Broker) fetch(s *session, f netpoll.Frame, body []byte, version int16, corr int32) {
	b.requests[fetchKey].Add(s.conn.Loop(), 1)
	defer f.Release()
	since := s.since
	if s.since = (time.Time{}); since.IsZero() {
		since = b.now()
	}
	h, err := s.fetch.Reset(body, version)
	if err != nil {
		s.conn.Close(fmt.Errorf("request Fetch version %d: %w", version, err))
		return
	}
	r := fetchPool.Get().(*fetchRequest)
	r.b, r.s, r.conn, r.slot, r.version, r.corr, r.h = b, s, s.conn, s.conn.Begin(), version, corr, h
	r.came, r.payer = s.conn.Loop().Time(), s.payer
	code := b.sessions.open(r, &s.fetch)
	err = s.fetch.Err()
	if err == nil && len(r.parts) > fetchPartitionsMax {
		err = errTooManyPartitions
	}
	if err != nil {
		b.sessions.abandon(r)
		s.conn.Close(fmt.Errorf("request Fetch version %d: %w", version, err))
		return
	}
	if r.follower = s.fetch.ReplicaID() >= 0; r.follower && b.acls.Rules() != nil {
		b.acls.NoteDenied(s.context(), acl.ClusterAction, acl.Cluster, acl.ClusterName)
	}
	s.enter(alone)
	s.fetching = r
	if code != 0 {
		r.refuse(code)
		return
	}
	r.rack = ""
	if rack := s.fetch.Rack(); len(rack) > 0 && b.conf.RackAwareReads() {
		r.rack = string(rack)
	}
	r.h.MaxBytes = min(r.h.MaxBytes, b.fetchMaxBytes, r.payer.FetchMost())
	r.h.MinBytes = min(r.h.MinBytes, r.payer.FetchMost())
	// max.wait includes the time behind an earlier Fetch of the connection, or their waits would add up.
	r.dead = since.Add(time.Duration(max(h.MaxWaitMillis, 0)) * time.Millisecond)
	r.try()
}

// try reads the available records on the loop, and answers or waits. It checks the client's rights again if the ACLs have
// changed while the request waited.
func (r *fetchRequest) try() {
	if rules := r.b.renewRights(r.s); rules != r.rules {
		r.rules = rules
		for i := range r.parts {
			r.parts[i].may = unasked
		}
	}
	enough, cold := r.read(false)
	if r.partial && !cold && r.misses == 0 {
		r.release()
		r.b.sessions.widen(r)
		r.try()
		return
	}
	if !cold && r.sendOn() {
		enough = true
	}
	switch {
	case cold:
		r.release()
		r.b.workers.Go(func(ctx context.Context) {
			work := r.b.clock.Effort(r.payer)
			r.readCold(work.Context(ctx))
			work.End()
			r.conn.Loop().Defer(r)
		})
	case enough:
		r.answer()
	default:
		r.release()
		r.wait()
	}
}

// release releases spans that were read but not sent.
func (r *fetchRequest) release() {
	for i := range r.spans {
		if o := r.spans[i].Owner; o != nil {
			o.Release()
		}
		r.spans[i] = engine.Span{}
	}
	r.spans = r.spans[:0]
}

// watch registers the request with a partition, which calls Progressed when the client can read more records. It returns
// false if there are some already.
func (r *fetchRequest) watch(p *fetchPart) bool {
	if r.h.Isolation == 1 {
		return p.part.WatchStable(r, p.out.LastStableOffset)
	}
	return p.part.Watch(r, p.seenHW)
}

// wait waits until a partition has more records, max.wait is over or another request arrives on the connection.
func (r *fetchRequest) wait() {
	left := r.deadline().Sub(r.b.now())
	if left <= 0 || r.s.pressed() || r.b.view.Draining() || !r.charge() {
		r.expired = true
		r.try()
		return
	}
	r.waits = r.conn.Loop().Time()
	r.state.Store(fetchWaiting)
	for i := range r.parts {
		p := &r.parts[i]
		if p.part != nil && !r.watch(p) {
			r.Progressed()
			break
		}
	}
	if r.b.view.Draining() || r.downloads.Arrived() {
		r.Progressed() // endWaits or the download may have ended before the request was registered
	}
	r.timer = r.conn.Loop().After(left, fetchExpiry{r})
}

// charge counts the partitions of a waiting request. It returns false if there are too many waiting partitions: then the
// request is answered as if max.wait were over.
func (r *fetchRequest) charge() bool {
	n := int64(len(r.parts))
	if r.charged != uncharged || n <= fetchFreePartitions {
		return true
	}
	r.charged = r.b.fetchWaiting.add(r.conn.Loop(), n)
	return r.charged != uncharged
}

// end ends the request after its answer: the connection and the fetch session may be used by the next one.
func (r *fetchRequest) end() {
	r.b.fetchWaiting.remove(r.conn.Loop(), int64(len(r.parts)), r.charged)
	r.b.sessions.finish(r)
	r.s.fetching = nil
	r.s.leave()
	r.recycle()
}

// fetchPartsKept limits the parts and spans whose memory a pooled request keeps.
const fetchPartsKept = 4096

// recycle returns the request to the pool. No partition, timer or session may refer to it.
func (r *fetchRequest) recycle() {
	parts, spans := r.parts, r.spans
	if cap(parts) > fetchPartsKept || cap(spans) > fetchPartsKept {
		parts, spans = nil, nil
	}
	clear(parts)
	clear(r.own[:min(len(parts), len(r.own))])
	r.b, r.s, r.conn, r.payer, r.session, r.named = nil, nil, nil, nil, nil, wire.FetchPartition{}
	r.full, r.sid, r.expired, r.ready, r.charged, r.rules = false, 0, false, false, uncharged, nil
	r.partial, r.misses = false, 0
	r.downloads.Reset()
	r.parts, r.spans, r.timer, r.lag = parts[:0], spans[:0], netpoll.Timer{}, view.CatchUp{}
	fetchPool.Put(r)
}

var fetchPool = sync.Pool{New: func() any { return newFetchRequest() }}

// giveUp ends a waiting request whose connection is closed, because its max.wait may be weeks.
func (r *fetchRequest) giveUp() {
	if r.state.CompareAndSwap(fetchWaiting, fetchIdle) {
		r.Run()
	}
}

// Progressed implements replica.ProgressWaiter. It may be called on any thread and repeatedly; only the first call wakes
// the request.
func (r *fetchRequest) Progressed() {
	if r.state.CompareAndSwap(fetchWaiting, fetchIdle) {
		r.conn.Loop().Defer(r)
	}
}

// fetchExpiry ends the wait of a request when max.wait is over.
type fetchExpiry struct{ r *fetchRequest }

// Run implements netpoll.Task.
func (e fetchExpiry) Run() {
	e.r.expired = true
	e.r.Progressed()
}

// endWait answers a waiting request with the available records. It must run on the connection's loop.
func (r *fetchRequest) endWait() {
	if r.state.CompareAndSwap(fetchWaiting, fetchIdle) {
		r.expired = true
		r.Run()
	}
}

// Run implements netpoll.Task. It continues the request on the loop after Progressed, endWait, giveUp or readCold.
func (r *fetchRequest) Run() {
	work := r.b.clock.Effort(r.payer)
	defer work.End()
	r.timer.Stop()
	for i := range r.parts {
		if p := r.parts[i].part; p != nil {
			p.Unwatch(r)
		}
	}
	switch {
	case r.ready && r.starved && !r.partial && !r.conn.Closed():
		r.ready = false
		r.wait()
		return
	case r.ready && r.starved:
		if r.ready = false; r.partial {
			r.b.sessions.widen(r)
		}
	case r.ready && r.rules == r.b.acls.Rules():
		r.answer()
		return
	case r.ready: // the ACLs have changed since the read
		r.release()
		r.ready = false
	default:
		r.came += r.conn.Loop().Time() - r.waits
	}
	if r.conn.Closed() {
		r.end()
		return
	}
	r.try()
}

// refuse answers the whole request with an error.
func (r *fetchRequest) refuse(code int16) { r.answerBare(code, 0) }

// answerBare sends an answer without partitions.
func (r *fetchRequest) answerBare(code int16, throttle time.Duration) {
	resp := r.conn.Loop().NewResponse()
	b := wire.AppendResponseHeader(nil, r.corr, wire.FetchFlexible(r.version))
	b = wire.AppendFetchStart(b, r.version, throttleMillis(throttle), code, r.sid, 0)
	resp.Append(wire.AppendNoTags(b, wire.FetchFlexible(r.version)))
	r.conn.Reply(r.slot, resp)
	r.end()
}

// answer sends the response. Each partition has a header, its spans and a tail.
func (r *fetchRequest) answer() {
	incremental := r.session != nil && !r.full
	topics, bytes := 0, 0
	var last *sessionPart
	for i := range r.parts {
		p := &r.parts[i]
		if p.skip = incremental && !p.changed(); p.skip {
			continue
		}
		if last == nil || !last.sameTopic(p.sessionPart) {
			topics++
			bytes += len(p.topic)
		}
		last = p.sessionPart
		bytes += fetchPartBytes + p.out.RecordBytes
	}
	if r.payer != nil {
		if wait := r.payer.Fetched(bytes, &r.s.turn, r.b.clock.Elapsed()); wait > 0 {
			r.throttle(wait)
			return
		}
	}
	resp := r.conn.Loop().NewResponse()
	flexible := wire.FetchFlexible(r.version)
	b := wire.AppendResponseHeader(resp.Buffer(), r.corr, flexible)
	b = wire.AppendFetchStart(b, r.version, 0, 0, r.sid, topics)
	last = nil
	hints := leaderHints{listener: r.s.listener}
	for i := range r.parts {
		p := &r.parts[i]
		if p.skip {
			continue
		}
		if p.out.ErrorCode == errcode.NotLeaderOrFollower || p.out.ErrorCode == errcode.FencedLeaderEpoch {
			p.out.LeaderID, p.out.LeaderEpoch = hints.of(r.b, p.topic, p.topicID, p.partition)
		}
		if last == nil || !last.sameTopic(p.sessionPart) {
			if last != nil {
				b = wire.AppendNoTags(b, flexible)
			}
			b = wire.AppendFetchTopic(b, r.version, p.topic, p.topicID, r.groupSize(i))
		}
		last = p.sessionPart
		p.sent()
		b = wire.AppendFetchResult(b, r.version, r.h.Isolation, &p.out)
		if p.last > p.first {
			resp.Commit(b)
			r.sendSpans(resp, r.spans[p.first:p.last])
			b = resp.Buffer()
		}
		b = wire.AppendFetchResultEnd(b, r.version, &p.out)
	}
	if last != nil {
		b = wire.AppendNoTags(b, flexible)
	}
	resp.Commit(wire.AppendFetchEnd(b, r.version, hints.nodes))
	clear(r.spans) // the response has taken over their owners
	r.spans = r.spans[:0]
	r.conn.Reply(r.slot, resp)
	r.conn.Loop().Answered(latencyFetch, r.came)
	r.end()
}

// groupSize returns how many partitions of the answer, from r.parts[i] on, are in the same topic.
func (r *fetchRequest) groupSize(i int) int {
	n := 0
	for j := i; j < len(r.parts); j++ {
		q := &r.parts[j]
		if q.skip {
			continue
		}
		if !r.parts[i].sameTopic(q.sessionPart) {
			break
		}
		n++
	}
	return n
}

// sendSpans appends the spans to the response, which takes over their owners.
func (r *fetchRequest) sendSpans(resp *netpoll.Response, spans []engine.Span) {
	for i := range spans {
		s := &spans[i]
		switch {
		case s.Budgeted:
			resp.AppendBudgeted(s.Mem, s.Owner)
		case s.Mem != nil:
			resp.AppendMem(s.Mem, s.Owner)
		default:
			resp.AppendFile(s.FD, s.Pos, s.Len, s.Owner)
		}
	}
}
