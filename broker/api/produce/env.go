package produce

import (
	"time"

	"millrace/broker/api/route"
	"millrace/broker/coordinator/txn"
	"millrace/broker/mirror/copier"
	"millrace/broker/monitor/producers"
	"millrace/broker/protocol/wire"
	"millrace/broker/replica"
	"millrace/broker/request"
	"millrace/broker/request/view"
	"millrace/engine"
	"millrace/engine/batch"
	"millrace/netpoll"
)

// Conn is the connection of a request. Its methods may be called only on the connection's event loop, except those of Loop.
type Conn interface {
	Loop
	Permissions

	// Begin reserves the place of a request's response. Reply must follow, and then End.
	Begin() Ticket
	// Trace returns the trace of the request that has just begun, or nil if the producers are not watched.
	Trace(frame []byte, version, acks int16, throttle time.Duration) *producers.Trace
	NewResponse() Response
	// Reply sends a response after those of the earlier requests. r is nil if the request gets none.
	Reply(t Ticket, r Response)
	// End lets requests of other APIs begin, if no Produce request is left.
	End()

	// Pause keeps the connection from reading requests until Resume has been called as often.
	Pause()
	Resume()
	// Throttle keeps the connection from reading requests for some time.
	Throttle(time.Duration)
	Close(reason error)

	// Appends makes the driver of the log's shard poll at the end of the loop's turn, and returns the driver's index.
	Appends(*engine.Log) (driver int)

	// LogRefusedProducer names the client of a request in the broker log, because a topic has no room for its producer.
	LogRefusedProducer(frame []byte, topic string)

	// Leader returns a partition's leader and its epoch, or -1 if the client can reach none. It adds the leader's address to nodes.
	Leader(topic string, id [16]byte, index int32, nodes []wire.NodeEndpoint) (leader, epoch int32, more []wire.NodeEndpoint)
	// Refer reports whether the broker is cut off, and sends the client to another replica of the partition.
	Refer(topic string, index int32) bool
	// Disconnect closes the connection if an error for a partition calls for that while the broker is cut off, and reports it.
	Disconnect(code int16, topic string, id [16]byte, index int32) bool
}

// Loop runs tasks on the event loop of a connection.
type Loop interface {
	// Post may be called on any goroutine.
	Post(netpoll.Task)
	// PostFromDriver must be called on the thread of a shard's driver. If that is the event loop itself, it does nothing and
	// returns false.
	PostFromDriver(t netpoll.Task, driver int) bool
	// PostWith posts the task together with the others of a collection.
	PostWith(netpoll.Task, *replica.Collection)
}

// Permissions are those that the client had when its newest request began.
type Permissions interface {
	// CheckWrite checks the permission for a topic, and records a denial. t is nil if this broker lacks the topic.
	CheckWrite(t *replica.Topic, name string, byID bool) request.Permission
	// CheckTransact checks the permission for a transactional id, and records a denial.
	CheckTransact(id string) bool
	// MayWrite and MayTransact record nothing. They decide which batches are worth checking ahead.
	MayWrite(*replica.Topic) bool
	MayTransact(id string) bool
}

// Env is the broker around a Handler. Any goroutine may call its methods, and none of them blocks.
type Env interface {
	// Absent, MayBeBehind and TransactionsOn are those of view.View.
	Absent(name string, id [16]byte, byID bool, index int32) int16
	MayBeBehind() bool
	TransactionsOn() bool
	// Level returns the finalized metadata level.
	Level() uint16
	// CatchUp returns nil if view.View.Behind does. Otherwise later calls ready, on any goroutine, when that wait has ended.
	CatchUp(c *view.CatchUp, name string, id [16]byte, index int32) (later func(ready func()))
	// CutOff reports whether the cluster may be going on without the broker.
	CutOff() bool

	// AskTransaction is that of route.Router.
	AskTransaction(q txn.Question, done func(route.Confirmation))
	// Forward is that of mirror.Service.
	Forward(p *replica.Partition, h batch.Header, b []byte, done func(copier.Outcome))
	// GoStage runs f on a goroutine that may wait for engine.Log.Stage.
	GoStage(f func())
}

// Ticket is what a Conn needs to know of a request for its response.
type Ticket struct {
	Slot    netpoll.Slot
	Arrival time.Duration
}

// Response is a response that is being written, as a netpoll.Response is.
type Response interface {
	Buffer() []byte
	Commit([]byte)
}
