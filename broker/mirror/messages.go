package mirror

import (
	"time"

	"millrace/broker/mirror/copier"
	"millrace/broker/protocol/mirrorapi"
	"millrace/raft/calls"
)

// method has a node do one step for a mirror.
var method = calls.Method[call, reply]{Entry: calls.Mirror}

type step int

const (
	stepPartitions step = iota // reply.Partitions
	stepReport                 // and reply.Report
	stepCheck                  // link.Companion.Check
	stepFinish                 // link.Companion.Finish
)

// timeout returns how long a node may take for a step.
func (s step) timeout() time.Duration {
	if s >= stepCheck {
		return 15 * time.Second
	}
	return 3 * time.Second
}

type call struct {
	Step    step
	Mirror  string
	Index   uint64 // of the metadata that the node must have applied
	Topics  []string
	Offsets bool
}

type reply struct {
	Node       int32
	Partitions []copier.Partition
	Report     mirrorapi.Report
	Error      string
	silent     bool // the node has not responded
}
