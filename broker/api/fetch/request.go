package fetch

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"millrace/broker/monitor/clients"
	"millrace/broker/protocol/wire"
	"millrace/broker/replica"
	"millrace/broker/request"
	"millrace/broker/request/view"
	"millrace/broker/security/quota"
	"millrace/broker/tier/remote"
	"millrace/engine"
	"millrace/engine/dirs"
)

// fetchRequest is one Fetch request in progress. It is pooled, with its parts. A late call of Progressed may wake
// the next request that uses the same memory, which then reads once in vain and waits again.
type fetchRequest struct {
	handler  *Handler
	env      Env
	client   *Client
	conn     Conn
	corr     int32
	payer    *quota.Client // nil if there are no quotas
	meter    *clients.Meter
	h        wire.FetchHeader
	terms    terms
	readWith terms     // those of the last read, perhaps by an earlier request of the session
	dead     time.Time // deadline from max.wait
	named    wire.FetchPartition

	session  *session // nil if the request has none
	sid      int32
	full     bool    // the response has all partitions, not only changed ones
	marks    *marks  // the session's, or ownMarks
	own      []entry // the entries without a session
	ownMarks marks

	parts   []visit // all entries of a full request; otherwise those that were marked
	spans   []engine.Span
	spansAt *[]engine.Span // of spanPool; nil while spans is
	start   int            // the partition in parts that is read first
	front   int            // see session.front
	partial bool           // some marked entries are not in parts

	state     atomic.Int32 // stateBusy, stateWaiting
	expired   bool         // it must not wait any longer: max.wait is over, or another request waits for its end
	more      bool         // some records did not fit into the response
	misses    int          // partitions that have got none of their records because the response had no room left
	cramped   bool         // Conn.Room or the plan has kept records out of the response that the client's limits allow
	caughtUp  bool         // it has waited for newer metadata, so refusals are final
	starved   bool         // the last read has found no records, and waits for a download or a disk
	downloads remote.Wait
	disks     diskWait
	lag       view.CatchUp
	behind    func(context.Context) // waits until the partitions have applied newer metadata; nil if that is not needed
	charged   waitCharge            // where Handler.waiting counts its partitions
	counted   int64                 // how many it counts
	pause     time.Duration         // for which the connection reads nothing after the response
}

const (
	stateBusy int32 = iota
	stateWaiting
)

// visit is one partition of a request and of its response.
type visit struct {
	*entry
	part       *replica.Partition
	may        request.Permission // whether the client may read it
	out        wire.FetchResult
	first      int // its spans are spans[first:last], or those of cold
	last       int
	found      replica.Records // describes the spans, if out has records
	seen       replica.ReadState
	download   remote.Asked
	disk       *dirs.Dir // for which it waits; nil if it does not
	cold       *coldPart // has its records; nil if they come from memory
	more       bool      // it has records for the client that the response lacks
	keepsTurn  bool      // other partitions have taken the room for some of them
	inSyncHave bool      // see replica.Partition.InSyncHave; set only for a client with a rack
	settled    bool      // out is valid until the entry is marked; see settles
	registered bool      // the partition marks the entry at its first change after seen
	skip       bool      // unchanged, so an incremental response omits it
}

// try reads the available records on the loop, and responds or waits.
func (r *fetchRequest) try() {
	r.renewTerms()
	r.partial = r.takeMarked()
	enough := r.read()
	switch {
	case r.behind != nil:
		r.release()
		r.awaitMetadata()
	case r.askDisks():
		r.release()
		r.try()
	case r.client.awaitsDisk():
		r.release()
		r.state.Store(stateWaiting) // only the loop ends this wait
	case r.partial && r.misses == 0 && !r.disks.served:
		r.release()
		r.front = 0
		r.try()
	case r.sendOn() || enough:
		r.respond()
	default:
		r.release()
		r.wait()
	}
}

// awaitMetadata continues the request when the partitions have applied newer metadata.
func (r *fetchRequest) awaitMetadata() {
	wait := r.behind
	r.behind, r.caughtUp = nil, true
	r.handler.o.Await(func(ctx context.Context) {
		wait(ctx)
		r.conn.Defer(r)
	})
}

// release releases spans that were read but not sent.
func (r *fetchRequest) release() {
	for i := range r.spans {
		if o := r.spans[i].Owner; o != nil {
			o.Release()
		}
		r.spans[i] = engine.Span{}
	}
	r.returnSpans()
}

// end ends the request with a response, or with nil if the connection is closed. The next request may then use the connection
// and the session.
func (r *fetchRequest) end(resp Response, served bool) {
	r.uncharge()
	if r.session != nil {
		r.session.finish(r)
	}
	r.client.current = nil
	r.client.dropServed()
	r.conn.Finish(resp, served)
	if r.pause > 0 {
		r.conn.Pause(r.pause)
	}
	r.recycle()
}

// partsKept limits the parts whose memory a pooled request keeps.
const partsKept = 4096

// recycle returns the request to the pool. No timer or session may refer to it.
func (r *fetchRequest) recycle() {
	pooled := !r.handler.o.Unpooled
	r.returnSpans()
	parts := r.parts
	if cap(parts) > partsKept {
		parts = nil
	}
	clear(parts)
	r.clearOwn()
	r.handler, r.env, r.client, r.conn, r.payer, r.session, r.marks = nil, nil, nil, nil, nil, nil, nil
	r.meter, r.terms, r.readWith, r.named = nil, terms{}, terms{}, wire.FetchPartition{}
	r.full, r.partial, r.expired, r.caughtUp = false, false, false, false
	r.sid, r.start, r.front, r.misses, r.pause, r.disks = 0, 0, 0, 0, 0, diskWait{}
	r.downloads.Reset()
	r.parts, r.lag = parts[:0], view.CatchUp{}
	if pooled {
		requestPool.Put(r)
	}
}

var requestPool = sync.Pool{New: func() any { return newFetchRequest() }}

func newFetchRequest() *fetchRequest {
	r := new(fetchRequest)
	r.downloads.Init(r.Progressed)
	return r
}

// Run implements netpoll.Task. It continues the request on the loop after each of its waits.
func (r *fetchRequest) Run() {
	work := r.handler.o.Clock.Effort(r.payer)
	defer work.End()
	r.conn.StopWait()
	if r.conn.Closed() {
		r.end(nil, false)
		return
	}
	r.try()
}
