package produce

import (
	"time"

	"millrace/broker/api/check"
	"millrace/broker/api/inflight"
	"millrace/broker/monitor/clients"
	"millrace/broker/replica"
	"millrace/broker/replica/admission"
	"millrace/broker/request"
	"millrace/broker/security/quota"
	"millrace/netpoll"
)

// Options are the parts that a Handler uses.
type Options struct {
	Env        Env
	Clock      *request.Clock
	Partitions *replica.Set
	Checkers   *check.Pool
	Admission  *admission.Admission // nil lets all requests pass
	// CommitBatchBytes is the size above which the engine stores a batch in parts.
	CommitBatchBytes int
	// LeastCredit is how many bytes of acks=all a connection may always have waiting for replicas. It is 0 on a standalone
	// broker, where these requests need no credit and have no timeout.
	LeastCredit int64
}

// Handler handles the Produce requests of a broker.
type Handler struct {
	env              Env
	clock            *request.Clock
	partitions       *replica.Set
	checkers         *check.Pool
	admission        *admission.Admission
	commitBatchBytes int
	leastCredit      int64
}

// New returns a Handler.
func New(o Options) *Handler {
	return &Handler{
		env: o.Env, clock: o.Clock, partitions: o.Partitions, checkers: o.Checkers, admission: o.Admission,
		commitBatchBytes: o.CommitBatchBytes, leastCredit: o.LeastCredit,
	}
}

// Request is a Produce request that has arrived.
type Request struct {
	Frame         netpoll.Frame
	Body          []byte // the part of the frame behind the header
	Version       int16
	CorrelationID int32
	Payer         *quota.Client  // nil if there are no quotas
	Meter         *clients.Meter // may be nil
}

// Client is what a Handler keeps of one connection between its requests.
type Client struct {
	conn      Conn
	line      *check.Line
	refused   inflight.Memory
	turn      quota.Turn
	sharing   sharing
	credit    credit
	abandoned bool          // see abandon
	arrival   time.Duration // of the request that Handle is entering, which saves a reading of the clock; otherwise 0
	// transactionalID is that of the newest request that has one.
	transactionalID string
}

// NewClient returns the Client of a connection on the event loop of turn.
func (h *Handler) NewClient(conn Conn, turn *check.Turn) *Client {
	return &Client{conn: conn, line: h.checkers.NewLine(turn, conn), sharing: sharing{flow: h.admission.NewFlow()}}
}

// abandon closes the connection because of a request. The requests that were read behind it append nothing. After any
// other close they still do: a producer with acks=0 may leave as soon as it has sent them.
func (c *Client) abandon(reason error) {
	c.abandoned = true
	c.conn.Close(reason)
}

// setPause begins or ends one of the reasons for which the connection is paused. paused is the state of that reason.
func (c *Client) setPause(paused *bool, pause bool) {
	if pause == *paused {
		return
	}
	if *paused = pause; pause {
		c.conn.Pause()
	} else {
		c.conn.Resume()
	}
}
