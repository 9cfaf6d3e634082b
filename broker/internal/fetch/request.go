package fetch

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"millrace/broker/quota"
	"millrace/broker/replica"
	"millrace/broker/tier/remote"
	"millrace/broker/view"
	"millrace/broker/wire"
	"millrace/engine"
)

// fetchRequest is one Fetch request in progress. It is pooled, with its parts and spans. A late call of Progressed may wake
// the next request that uses the same memory, which then reads once in vain and waits again.
type fetchRequest struct {
	handler  *Handler
	env      Env
	client   *Client
	conn     Conn
	version  int16
	corr     int32
	payer    *quota.Client // nil if there are no quotas
	h        wire.FetchHeader
	session  *session // nil if the request has none
	full     bool     // the response has all partitions, not only changed ones
	partial  bool     // parts has only the front of the session
	sid      int32
	named    wire.FetchPartition
	own      [freePartitions]entry // memory for parts without a session
	parts    []visit
	access   Access // what the permissions in parts are based on
	follower bool   // the request has a replica id, as those of Kafka's followers do
	spans    []engine.Span
	rack     string    // client's rack (KIP-392); empty if rack-aware reads are off
	dead     time.Time // deadline from max.wait

	state     atomic.Int32 // stateBusy, stateWaiting
	expired   bool         // it must not wait any longer: max.wait is over, or another request waits for its end
	more      bool         // some records did not fit into the response
	misses    int          // partitions that have got none of their records because the response had no room left
	ready     bool         // a worker has read the response, unless starved is set
	starved   bool         // the last read has found no records, and waits for a download
	downloads remote.Wait
	lag       view.CatchUp
	behind    func(context.Context) // waits until the partitions have applied newer metadata; nil if that is not needed
	charged   waitCharge            // where Handler.waiting counts its partitions
}

const (
	stateBusy int32 = iota
	stateWaiting
)

// freePartitions is the number of partitions with which a request may always wait, without counting in Handler.waiting.
const freePartitions = 16

// visit is one partition of a request and of its response.
type visit struct {
	*entry
	part     *replica.Partition
	may      Permission // whether the client may read it
	out      wire.FetchResult
	first    int // its spans are spans[first:last]
	last     int
	seenHW   int64
	download remote.Asked
	passed   bool // it has records for the client, and the response has none of them
	skip     bool // unchanged, so an incremental response omits it
}

// try reads the available records on the loop, and responds or waits. It checks the client's permissions again if the ACLs have
// changed while the request waited.
func (r *fetchRequest) try() {
	if access := r.conn.Access(); access != r.access {
		r.access = access
		for i := range r.parts {
			r.parts[i].may = Unknown
		}
	}
	enough, cold := r.read(false)
	if r.partial && !cold && r.misses == 0 {
		r.release()
		r.handler.sessions.widen(r)
		r.try()
		return
	}
	if !cold && r.sendOn() {
		enough = true
	}
	switch {
	case cold:
		r.release()
		r.handler.o.Workers.Go(func(ctx context.Context) {
			work := r.handler.o.Clock.Effort(r.payer)
			r.readCold(work.Context(ctx))
			work.End()
			r.conn.Defer(r)
		})
	case enough:
		r.respond()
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
func (r *fetchRequest) watch(p *visit) bool {
	if r.h.Isolation == 1 {
		return p.part.WatchStable(r, p.out.LastStableOffset)
	}
	return p.part.Watch(r, p.seenHW)
}

// wait waits until a partition has more records, max.wait is over or another request arrives on the connection.
func (r *fetchRequest) wait() {
	left := r.deadline().Sub(r.handler.o.Clock.Now())
	if left <= 0 || r.conn.Pressed() || r.env.Draining() || !r.charge() {
		r.expired = true
		r.try()
		return
	}
	r.state.Store(stateWaiting)
	for i := range r.parts {
		p := &r.parts[i]
		if p.part != nil && !r.watch(p) {
			r.Progressed()
			break
		}
	}
	if r.env.Draining() || r.downloads.Arrived() {
		r.Progressed() // the shutdown may have begun, or the download ended, before the request was registered
	}
	r.conn.StartWait(left, expiry{r})
}

// charge counts the partitions of a waiting request. It returns false if there are too many waiting partitions: then the
// request is answered as if max.wait were over.
func (r *fetchRequest) charge() bool {
	n := int64(len(r.parts))
	if r.charged != uncharged || n <= freePartitions {
		return true
	}
	r.charged = r.handler.waiting.add(r.client.Loop, n)
	return r.charged != uncharged
}

// end ends the request with a response, or with nil if the connection is closed. The next request may then use the connection
// and the session.
func (r *fetchRequest) end(resp Response, served bool) {
	r.handler.waiting.remove(r.client.Loop, int64(len(r.parts)), r.charged)
	r.handler.sessions.finish(r)
	r.client.current = nil
	r.conn.Finish(resp, served)
	r.recycle()
}

// partsKept limits the parts and spans whose memory a pooled request keeps.
const partsKept = 4096

// recycle returns the request to the pool. No partition, timer or session may refer to it.
func (r *fetchRequest) recycle() {
	parts, spans := r.parts, r.spans
	if cap(parts) > partsKept || cap(spans) > partsKept {
		parts, spans = nil, nil
	}
	clear(parts)
	clear(r.own[:min(len(parts), len(r.own))])
	r.handler, r.env, r.client, r.conn, r.payer, r.session, r.named = nil, nil, nil, nil, nil, nil, wire.FetchPartition{}
	r.full, r.sid, r.expired, r.ready, r.charged, r.access = false, 0, false, false, uncharged, Access{}
	r.partial, r.misses = false, 0
	r.downloads.Reset()
	r.parts, r.spans, r.lag = parts[:0], spans[:0], view.CatchUp{}
	requestPool.Put(r)
}

var requestPool = sync.Pool{New: func() any { return newFetchRequest() }}

func newFetchRequest() *fetchRequest {
	r := new(fetchRequest)
	r.downloads.Init(r.Progressed)
	return r
}

// deadline returns when the wait of a request ends.
func (r *fetchRequest) deadline() time.Time { return r.downloads.Deadline(r.dead, r.starved) }

// Progressed implements replica.ProgressWaiter. It may be called on any thread and repeatedly; only the first call wakes
// the request.
func (r *fetchRequest) Progressed() {
	if r.state.CompareAndSwap(stateWaiting, stateBusy) {
		r.conn.Defer(r)
	}
}

// expiry ends the wait of a request when max.wait is over.
type expiry struct{ r *fetchRequest }

// Run implements netpoll.Task.
func (e expiry) Run() {
	e.r.expired = true
	e.r.Progressed()
}

// Run implements netpoll.Task. It continues the request on the loop after Progressed, EndWait or readCold.
func (r *fetchRequest) Run() {
	work := r.handler.o.Clock.Effort(r.payer)
	defer work.End()
	r.conn.StopWait()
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
			r.handler.sessions.widen(r)
		}
	case r.ready && r.access == r.conn.Access():
		r.respond()
		return
	case r.ready: // the ACLs have changed since the read
		r.release()
		r.ready = false
	}
	if r.conn.Closed() {
		r.end(nil, false)
		return
	}
	r.try()
}
