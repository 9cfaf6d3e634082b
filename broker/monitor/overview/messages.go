package overview

import (
	"time"

	"millrace/broker/cluster/membership"
	"millrace/broker/coordinator/group"
	"millrace/broker/monitor/clients"
	"millrace/broker/monitor/lag"
	"millrace/broker/monitor/producers"
	"millrace/raft/calls"
)

// Timeouts of calls. A coordinator calls the leaders twice, and perhaps the transaction coordinators, before it responds.
const (
	countersTimeout     = time.Second
	transactionsTimeout = time.Second
	leaderTimeout       = 2 * time.Second
	coordinatorTimeout  = 2*leaderTimeout + transactionsTimeout + time.Second
)

// The calls of this package. The request of countersMethod and groupsMethod is the id of the calling node, and that of
// producersMethod and clientsMethod is the length of the window. That of transactionsMethod has producer ids.
var (
	countersMethod     = calls.Method[int32, Counters]{Entry: calls.Counters, Timeout: countersTimeout}
	offsetsMethod      = calls.Method[[]membership.LogPlace, []Offsets]{Entry: calls.Offsets, Timeout: leaderTimeout, Large: true}
	timestampsMethod   = calls.Method[[]position, []int64]{Entry: calls.Timestamps, Timeout: leaderTimeout}
	groupsMethod       = calls.Method[int32, coordinated]{Entry: calls.Groups, Timeout: coordinatorTimeout, Large: true}
	groupMethod        = calls.Method[string, foundGroup]{Entry: calls.Group, Timeout: leaderTimeout}
	producersMethod    = calls.Method[time.Duration, producers.Observation]{Entry: calls.Producers, Timeout: leaderTimeout}
	clientsMethod      = calls.Method[time.Duration, clients.Observation]{Entry: calls.Clients, Timeout: leaderTimeout}
	transactionsMethod = calls.Method[[]int64, []lag.Transaction]{Entry: calls.Transactions, Timeout: transactionsTimeout}
)

// Counters are the totals of one broker since its start, and some gauges.
type Counters struct {
	Uptime                       time.Duration
	BytesIn, BytesOut, DiskBytes uint64
	Requests, Produces           uint64
	ProduceTime                  time.Duration // of all Produces together
	Connections, FreeBytes       int64
	DataFreeBytes                int64 // of all data directories together
}

// Offsets is what a leader reports about a partition. Each number may be lag.Unknown.
type Offsets struct {
	Start, End int64          // the log start offset and the high watermark
	Bytes      int64          // the size of the leader's log
	Held       *heldPartition // nil unless a transaction has held the partition back for lag.Brief
}

// heldPartition describes the transaction at which the last stable offset of a partition stands.
type heldPartition struct {
	Stable     int64
	ProducerID int64
	For        time.Duration // as long as the leader has seen it
}

// position is the offset from which a group has not read a partition.
type position struct {
	Place  membership.LogPlace
	Offset int64
}

// GroupSummary is a group with its lag.
type GroupSummary struct {
	Name, Type, State string
	Coordinator       int32
	Members           int
	Lag               lag.Total
	Topics            []TopicLag // sorted by name
	// Held is the part of the lag that lies behind open transactions. Holds has the oldest of these.
	Held  int64
	Holds []lag.Hold
}

// TopicLag is the lag of a group in one topic.
type TopicLag struct {
	Topic string
	Lag   lag.Total
	Held  int64 // as in GroupSummary
}

// coordinated is the response to groupsMethod.
type coordinated struct {
	List    []GroupSummary
	Omitted int // groups that do not fit into the response; they have the lowest lag
	Loaded  int // coordinators
	Items   int // partitions in which a lag was computed
	Missing []string
}

// foundGroup is the response to groupMethod.
type foundGroup struct {
	Group  *group.Summary // nil if no loaded coordinator has it
	Loaded int
}
