// Package logdirs shows a broker's data directories to clients and operators: DescribeLogDirs, AlterReplicaLogDirs, and
// the metrics of each directory.
//
// The handlers block, and must run on request.Workers.
package logdirs

import (
	"millrace/broker/replica"
	"millrace/engine/dirs"
	"millrace/raft"
)

// Handlers has a method for each API. Any goroutine may call them.
type Handlers struct {
	Dirs       *dirs.Dirs
	Partitions *replica.Set
	Meta       *raft.Node
}
