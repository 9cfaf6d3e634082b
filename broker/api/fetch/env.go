package fetch

import (
	"context"
	"time"

	"millrace/broker/protocol/wire"
	"millrace/broker/replica"
	"millrace/broker/replica/referral"
	"millrace/broker/request"
	"millrace/broker/request/view"
	"millrace/broker/security/acl"
	"millrace/netpoll"
)

// Conn is the connection of a request. Defer and Room may be called on any goroutine, also after the request's end, and the other methods
// only on the connection's event loop.
type Conn interface {
	// Defer runs a task on the event loop, which limits the time that such tasks take in one turn.
	Defer(netpoll.Task)
	// After runs a task on the event loop after d.
	After(d time.Duration, t netpoll.Task) netpoll.Timer
	// StartWait runs expiry on the event loop after d, unless StopWait is called first. The time in between is latency only if
	// the wait is for a disk.
	StartWait(d time.Duration, forDisk bool, expiry netpoll.Task)
	// StopWait ends the wait of StartWait, if there is one.
	StopWait()
	// Pressed reports whether another request waits for the end of this one, and should not wait for records too.
	Pressed() bool

	// Room returns how many bytes of records in memory a response may have.
	Room() int
	NewResponse() Response
	// Finish ends the request, and sends its response unless that is nil. served is false for a refusal of the whole request.
	Finish(r Response, served bool)
	// Pause keeps the connection from reading requests for some time.
	Pause(time.Duration)
	Closed() bool

	// Access returns what the results of MayRead depend on until it is called again.
	Access() Access
	// MayRead checks the client's permission for a topic, and records a denial. t is nil if this broker lacks the topic.
	MayRead(t *replica.Topic, name string, byID bool) request.Permission
	// DenyReplica records that the client has claimed to be a broker.
	DenyReplica()
	// Disconnect closes the connection if an error for a partition calls for that while the broker is cut off, and reports it.
	Disconnect(code int16, at Place) bool
	// AtEnd decides about a client that finds no records at an offset while the broker is cut off.
	AtEnd(at Place, offset int64) referral.Verdict
}

// Env is the broker around a Handler. Any goroutine may call its methods.
type Env interface {
	// Absent, Behind, Nearest and Draining are those of view.View.
	Absent(name string, id [16]byte, byID bool, index int32) int16
	Behind(c *view.CatchUp, name string, id [16]byte, index int32) (wait func(context.Context))
	Nearest(p *replica.Partition, rack, listener string, offset int64) int32
	Draining() bool

	// Leader returns a partition's leader and its epoch, or -1 if a client of the listener can reach none. It adds the leader's
	// address to nodes.
	Leader(at Place, listener string, nodes []wire.NodeEndpoint) (id, epoch int32, more []wire.NodeEndpoint)
	// LeaseValid reports whether the broker can be sure that it is not fenced.
	LeaseValid() bool
	// CutOff reports whether the cluster may be going on without the broker.
	CutOff() bool
	// Unreadable logs a failed read.
	Unreadable(err error, where ...any)
}

// Response is a response that is being written, as a netpoll.Response is.
type Response interface {
	Buffer() []byte
	Commit([]byte)
	AppendMem(data []byte, owner netpoll.Releaser)
	AppendBudgeted(data []byte, owner netpoll.Releaser)
	AppendFile(fd int, off int64, n int, owner netpoll.Releaser)
}

// Place names a partition as a request does: its topic has a name up to version 12, and an id from then on.
type Place struct {
	Topic     string
	TopicID   [16]byte
	Partition int32
}

func (p *Place) sameTopic(q *Place) bool { return p.TopicID == q.TopicID && p.Topic == q.Topic }

// Access is what a client's permissions depend on. It is zero if the broker has no authorizer.
type Access struct {
	Rules  *acl.Rules
	Client acl.Client
}
