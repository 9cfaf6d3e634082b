package sim

import (
	"bytes"
	"cmp"
	"context"
	"log/slog"
	"slices"
	"time"

	"millrace/broker/api/fetch"
	"millrace/broker/config"
	"millrace/broker/protocol/errcode"
	"millrace/broker/protocol/wire"
	"millrace/broker/replica"
	"millrace/broker/replica/referral"
	"millrace/broker/request"
	"millrace/broker/request/view"
	"millrace/engine/batch"
	"millrace/engine/dirs"
	"millrace/internal/testkit/must"
	"millrace/netpoll"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// fetchVersion has topic ids, without which a late request could read a topic that was created again.
const fetchVersion = 13

var defaultConfig = must.Get(config.New(nil))

// fetchCall is a Fetch request for one partition.
type fetchCall struct {
	p         *partLedger
	offset    int64
	epoch     int32
	committed bool // isolation.level=read_committed
}

// fetched is the result of a fetchCall.
type fetched struct {
	kmsg.FetchResponseTopicPartition
	batches []fetchedBatch
	epoch   int32 // of the replica when it was read. A real response lacks it, but the ledger needs it.
}

type fetchedBatch struct {
	batch.Header
	raw     []byte
	aborted bool // by the response's list of transactions
}

// fetchConn is a consumer's connection to a node. It implements the interfaces of package fetch for a handler of its own, and also
// keeps the client's side of the fetch session.
type fetchConn struct {
	n      *node
	sticky *sticky
	// polls gives requests a session and a max.wait, and lets workers take their time. Otherwise a request ends in the event of its arrival.
	polls bool

	inc     int // of the process that has handler
	handler *fetch.Handler
	client  *fetch.Client

	sessionID, sessionEpoch int32
	call                    fetchCall // the last one
	last                    fetched   // its result

	// These belong to the request in progress.
	respond func(fetched)
	epoch   int32 // see fetched
	cold    bool  // a worker has read for it
	waits   int   // changes when a wait ends
}

// fetchNow serves a request on a new connection. The response has no records if they must be downloaded first.
func (n *node) fetchNow(call fetchCall) (got fetched) {
	(&fetchConn{n: n}).deliver(call, func(f fetched) { got = f })
	return got
}

// deliver lets a request arrive in the node's current process. respond is called at most once.
func (c *fetchConn) deliver(call fetchCall, respond func(fetched)) {
	n := c.n
	if c.inc != n.inc {
		c.inc, c.client, c.sessionID, c.sessionEpoch = n.inc, &fetch.Client{Conn: c}, 0, 0
		c.handler = fetch.New(fetch.Options{
			Env: c, NodeID: n.id, Config: defaultConfig, Logger: slog.New(slog.DiscardHandler), Clock: n.w.clock, Partitions: n.set,
			Read: c.read, Await: func(f func(context.Context)) { f(context.Background()) }, Loops: 1, MaxBytes: 1 << 20, HeldPartitionsMax: 1, Unpooled: true,
		})
	}
	body := c.encode(call)
	c.call, c.respond, c.cold = call, respond, false
	if err := c.handler.Handle(c.client, fetch.Request{Body: body, Version: fetchVersion, Since: n.w.wall()}); err != nil {
		n.w.fail("node %d cannot read a Fetch request: %v", n.id, err)
	}
}

// encode returns the request. In a session, that lists the partition only if the client has moved.
func (c *fetchConn) encode(call fetchCall) []byte {
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.ReplicaID, req.MinBytes, req.SessionEpoch = fetchVersion, -1, 1, -1
	if c.polls {
		req.MaxWaitMillis, req.SessionID, req.SessionEpoch = 300, c.sessionID, c.sessionEpoch
	}
	if call.committed {
		req.IsolationLevel = 1
	}
	if c.sessionID == 0 || call != c.call {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.CurrentLeaderEpoch, p.PartitionMaxBytes = call.p.id.index, call.offset, call.epoch, 4<<10
		req.Topics = []kmsg.FetchRequestTopic{{TopicID: call.p.topicID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	}
	return req.AppendTo(nil)
}

func (c *fetchConn) Finish(r fetch.Response, _ bool) {
	n := c.n
	body, _ := bytes.CutPrefix(r.Buffer(), wire.AppendResponseHeader(nil, 0, wire.FetchFlexible(fetchVersion)))
	resp := kmsg.FetchResponse{Version: fetchVersion}
	if err := resp.ReadFrom(body); err != nil || resp.ErrorCode != errcode.None {
		n.w.fail("node %d responds to Fetch with code %d: %v", n.id, resp.ErrorCode, err)
	}
	c.sessionID, c.sessionEpoch = resp.SessionID, c.sessionEpoch+1
	if len(resp.Topics) > 0 {
		c.last.FetchResponseTopicPartition = resp.Topics[0].Partitions[0]
		c.last.batches = c.split(&c.last)
	} else {
		c.last.batches = nil
		c.checkUnchanged()
	}
	c.last.epoch = c.epoch
	c.respond(c.last)
}

// checkUnchanged fails if the session has left out a partition about which the client must hear.
func (c *fetchConn) checkUnchanged() {
	n := c.n
	if n.w.stats.unchanged++; c.cold { // the partition may have changed since the worker's read
		return
	}
	p := n.replica(c.call.p)
	if p == nil {
		n.w.fail("%s: the fetch session of node %d does not tell that the replica is gone", c.call.p, n.id)
	}
	if now, err := p.BeginRead(c.call.epoch); err != nil || now.HighWatermark != c.last.HighWatermark {
		n.w.fail("%s: the fetch session of node %d stays at high watermark %d; the replica has %d, %v", c.call.p, n.id, c.last.HighWatermark, now.HighWatermark, err)
	}
}

// split returns the batches of a response, which must be intact. It finds the aborted ones as Kafka's consumer does.
func (c *fetchConn) split(got *fetched) (all []fetchedBatch) {
	listed, aborting := got.AbortedTransactions, map[int64]bool{}
	slices.SortFunc(listed, func(a, b kmsg.FetchResponseTopicPartitionAbortedTransaction) int {
		return cmp.Compare(a.FirstOffset, b.FirstOffset)
	})
	for rest := got.RecordBatches; len(rest) > 0; {
		h, err := batch.ParseHeader(rest)
		if err == nil {
			err = h.Verify(rest[:h.Size()])
		}
		if err != nil {
			c.n.w.fail("%s: node %d sends a damaged batch for offset %d: %v", c.call.p, c.n.id, c.call.offset, err)
		}
		for ; len(listed) > 0 && listed[0].FirstOffset <= h.LastOffset(); listed = listed[1:] {
			aborting[listed[0].ProducerID] = true
		}
		b := fetchedBatch{Header: h, raw: rest[:h.Size()], aborted: h.IsTransactional() && aborting[h.ProducerID]}
		if h.IsControl() {
			if kind, _, _ := batch.ParseMarker(b.raw); kind == batch.Abort {
				delete(aborting, h.ProducerID)
			}
		}
		all, rest = append(all, b), rest[h.Size():]
	}
	return all
}

// after runs f in the connection's process.
func (c *fetchConn) after(d time.Duration, f func()) {
	inc := c.inc
	c.n.w.after(d, func() { c.n.run(inc, f) })
}

// read is fetch.Options.Read.
func (c *fetchConn) read(_ *dirs.Dir, _ dirs.Lane, f func()) *dirs.Read {
	c.cold = true
	if c.n.w.stats.cold++; c.polls {
		c.after(c.n.w.between(10*time.Microsecond, 20*ms), f)
	} else {
		f()
	}
	return nil
}

func (c *fetchConn) After(d time.Duration, t netpoll.Task) netpoll.Timer {
	if c.polls {
		c.after(d, t.Run)
	}
	return netpoll.Timer{}
}

func (c *fetchConn) Defer(t netpoll.Task) {
	if !c.polls {
		t.Run()
		return
	}
	c.after(c.n.w.between(0, 2*ms), t.Run)
}

func (c *fetchConn) StartWait(d time.Duration, _ bool, expiry netpoll.Task) {
	wait := c.waits
	c.after(d, func() {
		if c.waits == wait {
			expiry.Run()
		}
	})
}

// Room is called once for each read, so it notes the epoch.
func (c *fetchConn) Room() int {
	if c.epoch = 0; c.n.replica(c.call.p) != nil {
		c.epoch, _ = c.n.replica(c.call.p).LeaderEpoch()
	}
	return 1 << 20
}

func (c *fetchConn) StopWait()                   { c.waits++ }
func (c *fetchConn) Pressed() bool               { return !c.polls }
func (c *fetchConn) NewResponse() fetch.Response { return new(response) }
func (c *fetchConn) Pause(time.Duration)         {}
func (c *fetchConn) Closed() bool                { return false }
func (c *fetchConn) Access() fetch.Access        { return fetch.Access{} }
func (c *fetchConn) DenyReplica()                {}
func (c *fetchConn) Draining() bool              { return false }
func (c *fetchConn) LeaseValid() bool            { return c.n.leaseValid() }

// CutOff is false for clients that are not sticky, because they ask for metadata all the time.
func (c *fetchConn) CutOff() bool { return c.sticky != nil && c.n.desk.Active() }

func (c *fetchConn) MayRead(*replica.Topic, string, bool) request.Permission {
	return request.PermissionGranted
}

func (c *fetchConn) Behind(*view.CatchUp, string, [16]byte, int32) func(context.Context) { return nil }

func (c *fetchConn) Nearest(*replica.Partition, string, string, int64) int32 { return -1 }

func (c *fetchConn) Absent(name string, id [16]byte, byID bool, index int32) int16 {
	return c.n.absentCode(name, id, byID, index)
}

// Leader names no leader, so that consumers also read from followers that are out of sync.
func (c *fetchConn) Leader(_ fetch.Place, _ string, nodes []wire.NodeEndpoint) (id, epoch int32, more []wire.NodeEndpoint) {
	return -1, -1, nodes
}

func (c *fetchConn) Disconnect(code int16, at fetch.Place) bool {
	closes := c.n.disconnects(code, "", at.TopicID, at.Partition)
	c.sticky.disconnected = c.sticky.disconnected || closes
	return closes
}

func (c *fetchConn) AtEnd(at fetch.Place, offset int64) referral.Verdict {
	img := c.n.image()
	return c.n.desk.AtEnd(c.sticky.at(c.n), img, img.TopicByID(at.TopicID), at.Partition, offset)
}

func (c *fetchConn) Unreadable(err error, _ ...any) {
	if n := c.n; !n.rotten && !n.powerIsOut() {
		n.w.fail("node %d: read %s at %d: %v", n.id, c.call.p, c.call.offset, err)
	}
}

func (r *response) AppendBudgeted(data []byte, owner netpoll.Releaser) { r.AppendMem(data, owner) }
func (r *response) AppendFile(int, int64, int, netpoll.Releaser) {
	panic("a simulated file has a descriptor")
}

func (r *response) AppendMem(data []byte, owner netpoll.Releaser) {
	*r = append(*r, data...)
	owner.Release()
}
