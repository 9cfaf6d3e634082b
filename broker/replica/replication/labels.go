package replication

import (
	"context"
	"runtime/pprof"
)

// Roles of goroutines. A CPU profile has them as the label "role", beside the label "lane" for the connection.
const (
	roleSend        = "replication-send"        // the leader writes frames
	roleReadAcks    = "replication-read-acks"   // the leader processes acknowledgements and completes requests
	roleReceive     = "replication-receive"     // the follower reads, checks and appends batches
	roleAcknowledge = "replication-acknowledge" // the follower writes frames
	roleBlocking    = "replication-blocking"    // calls that wait for the disk
)

// setRole labels the calling goroutine, and those that it starts.
func setRole(role, lane string) {
	pprof.SetGoroutineLabels(pprof.WithLabels(context.Background(), pprof.Labels("role", role, "lane", lane)))
}
