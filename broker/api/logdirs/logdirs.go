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
