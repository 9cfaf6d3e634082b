package fetch

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"millrace/broker/config"
	"millrace/broker/monitor/clients"
	"millrace/broker/protocol/wire"
	"millrace/broker/replica"
	"millrace/broker/request"
	"millrace/broker/security/quota"
	"millrace/engine/dirs"
	"millrace/internal/logging"
)

// PartitionsMax limits the partitions of a request, and those of a session.
const PartitionsMax = 250_000

var errTooManyPartitions = fmt.Errorf("%w: Fetch may have at most %d partitions", wire.ErrMalformed, PartitionsMax)

// Options are the options of New. All but Unpooled are required.
type Options struct {
	Env        Env
	NodeID     int32
	Config     *config.Broker
	Logger     *slog.Logger
	Clock      *request.Clock
	Partitions *replica.Set
	// Read is dirs.Dir.Go. A simulation may return nil.
	Read func(*dirs.Dir, dirs.Lane, func()) *dirs.Read
	// Await is request.Workers.Await.
	Await func(func(context.Context))
	// Loops is the number of event loops.
	Loops int
	// MaxBytes limits the records of a response.
	MaxBytes int32
	// HeldPartitionsMax limits the partitions of all waiting requests, and also those of all sessions.
	HeldPartitionsMax int64
	// Unpooled keeps the memory of a request from being used again, which a simulation needs to repeat itself: see fetchRequest.
	Unpooled bool
}

// Handler handles the Fetch requests of a broker.
type Handler struct {
	o        Options
	sessions *sessionCache
	waiting  waitingParts
	crowded  logging.Limiter // for the warning that waiting is full
}

// New returns a Handler.
func New(o Options) *Handler {
	h := &Handler{o: o}
	h.sessions = newSessionCache(o.Config.FetchSessionSlots(), int(o.HeldPartitionsMax), o.Clock.Now, h.topicName)
	h.waiting.limit(o.Loops, o.HeldPartitionsMax)
	return h
}

// topicName implements topicNames.
func (h *Handler) topicName(name []byte) string {
	if t := h.o.Partitions.TopicByName(name); t != nil {
		return t.Name
	}
	return string(name)
}

// Sessions returns the number of sessions, and that of their partitions.
func (h *Handler) Sessions() (sessions, partitions int) { return h.sessions.count() }

// WaitingPartitions returns the partitions of waiting requests that count against Options.HeldPartitionsMax.
func (h *Handler) WaitingPartitions() int64 { return h.waiting.load() }

// Client is what Fetch keeps for one connection. The exported fields must be set before the first request.
type Client struct {
	Conn     Conn
	Loop     int         // index of the connection's event loop
	Listener string      // name of the listener that accepted the connection
	Secure   bool        // the connection has TLS
	Turn     *quota.Turn // the connection's state in the quotas

	reader  wire.FetchReader
	current *fetchRequest // nil unless a request is in progress

	// If the last response was cramped, leftOut is the first partition for which it lacked room.
	wasCramped bool
	leftOut    Place

	reads      []*diskRead
	keptUp     bool // the last response has left no records out
	missedRead bool // the records of a diskRead were dropped before a request came for them
}

// EndWait makes a waiting request respond with the available records, without waiting for new ones. It must be called on the event loop.
func (c *Client) EndWait() {
	if r := c.current; r != nil && r.state.CompareAndSwap(stateWaiting, stateBusy) {
		r.expired = true
		r.Run()
	}
}

// Close ends the request and the reads of a connection that is closed. It must be called on the event loop.
func (c *Client) Close() {
	for len(c.reads) > 0 {
		c.drop(c.reads[0])
	}
	c.EndWait()
}

// Request is a Fetch request that has arrived.
type Request struct {
	Body          []byte // not used after Handle has returned
	Version       int16
	CorrelationID int32
	Payer         *quota.Client  // nil if there are no quotas
	Meter         *clients.Meter // may be nil
	// Since is when the request arrived. max.wait includes the time behind an earlier Fetch of the connection, or their waits
	// would add up.
	Since time.Time
}

// Handle begins a request on the client's event loop. The client must have no other one in progress. Handle returns an error
// for a malformed request, whose connection must be closed. Otherwise Conn.Finish is called, perhaps before Handle returns.
func (h *Handler) Handle(c *Client, in Request) error {
	header, err := c.reader.Reset(in.Body, in.Version)
	if err != nil {
		return err
	}
	r := requestPool.Get().(*fetchRequest)
	r.handler, r.env, r.client, r.conn = h, h.o.Env, c, c.Conn
	r.corr, r.payer, r.meter, r.h = in.CorrelationID, in.Payer, in.Meter, header
	r.terms.version = in.Version // the other terms are known when the request has been read
	code := h.sessions.open(r, &c.reader)
	if err = c.reader.Err(); err == nil && len(r.own) > PartitionsMax {
		err = errTooManyPartitions
	}
	if err != nil {
		h.sessions.abandon(r)
		return err
	}
	r.terms = terms{listener: c.Listener, version: in.Version, isolation: header.Isolation, follower: c.reader.ReplicaID() >= 0}
	if r.terms.follower {
		c.Conn.DenyReplica()
	}
	c.current = r
	if code != 0 {
		r.respondBare(code, 0)
		return nil
	}
	if rack := c.reader.Rack(); len(rack) > 0 && h.o.Config.RackAwareReads() {
		r.terms.rack = string(rack)
	}
	r.h.MaxBytes = min(r.h.MaxBytes, h.o.MaxBytes, r.payer.FetchMost())
	r.h.MinBytes = min(r.h.MinBytes, r.payer.FetchMost())
	r.dead = in.Since.Add(time.Duration(max(header.MaxWaitMillis, 0)) * time.Millisecond)
	r.try()
	return nil
}
