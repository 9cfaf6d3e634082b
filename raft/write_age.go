package raft

import (
	"time"

	"github.com/lni/dragonboat/v4/raftpb"
)

// SaveRaftState is part of raftio.ILogDB. It notes when the write began. Dragonboat has one worker that calls it.
func (l closingLog) SaveRaftState(updates []raftpb.Update, worker uint64) error {
	if len(updates) > 0 {
		l.writing.Store(new(time.Now()))
		defer l.writing.Store(nil)
	}
	return l.DB.SaveRaftState(updates, worker)
}

// WriteAge returns how long the current write of the raft log has waited for the device. It is 0 if there is no write, or
// if the write waits for space. It does not block.
func (n *Node) WriteAge() time.Duration {
	if since := n.writing.Load(); since != nil && !n.log.Waiting() {
		return time.Since(*since)
	}
	return 0
}
