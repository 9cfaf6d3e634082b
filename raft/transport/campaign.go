package transport

import (
	"slices"
	"time"

	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"
)

// EndElectionTimeout makes this node's replica, which is in a term, start an election. Dragonboat's NodeHost must not close
// during the call.
func (t *Transport) EndElectionTimeout(term uint64) {
	t.mu.Lock()
	r := t.raft
	t.mu.Unlock()
	r.onBatch(pb.MessageBatch{DeploymentId: r.rules.deployment, BinVer: raftio.TransportBinVersion, Requests: []pb.Message{
		// Only a follower obeys TimeoutNow, and a higher term makes a candidate a follower. Term 0 matches every term.
		{Type: pb.NoOP, ShardID: r.rules.shard, To: r.rules.self, Term: term + 1},
		{Type: pb.TimeoutNow, ShardID: r.rules.shard, To: r.rules.self},
	}})
}

// repeatTimeoutNow passes a TimeoutNow of the batch to dragonboat twice more, a little later. Dragonboat ignores it while committed entries
// are unapplied, which is usual if the leader has just sent its commit index. The transfer then fails, and the leader drops all proposals
// for an election timeout. A replica that has obeyed is in a later term, and ignores the repetitions. Only a held handler may call it.
func (r *raftTransport) repeatTimeoutNow(c *Conn, batch *pb.MessageBatch) {
	i := slices.IndexFunc(batch.Requests, func(m pb.Message) bool { return m.Type == pb.TimeoutNow })
	if i < 0 {
		return
	}
	again, m := *batch, batch.Requests[i]
	r.wg.Go(func() {
		for _, pause := range []time.Duration{20 * time.Millisecond, 100 * time.Millisecond} {
			select {
			case <-time.After(pause):
			case <-c.closed:
				return
			}
			again.Requests = []pb.Message{m}
			r.onBatch(again)
		}
	})
}
