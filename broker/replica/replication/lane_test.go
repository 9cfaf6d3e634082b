package replication

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"runtime/pprof"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"millrace/engine"
	"millrace/internal/testkit/eventually"
	"millrace/raft/transport"
)

// leadAll makes a node lead all its partitions, with node 1 as their follower.
func leadAll(t *testing.T, n *testNode) {
	t.Helper()
	for k := range len(n.parts) {
		if err := n.parts[key(k)].lead(1, []int32{1}); err != nil {
			t.Fatal(err)
		}
	}
}

// TestEachShardHasItsOwnLane counts the bytes of each lane, whose goroutines a profile tells apart by their labels.
func TestEachShardHasItsOwnLane(t *testing.T) {
	t.Parallel()
	const shards, partitions, batches, size = 8, 16, 4, 4 << 10
	nodes := wire(t, 2, partitions, smallEngine(), engine.LogConfig{}, shards, 3)
	leadAll(t, nodes[0].testNode)
	for _, p := range nodes[0].parts {
		mustAppend(t, p, batches, size)
	}
	for k, p := range nodes[0].parts {
		eventually.True(t, "the records are committed", func() bool { return p.HighWatermark() == batches })
		sameLogs(t, p, nodes[1].parts[k])
	}
	lanes := nodes[0].r.Stats()
	if len(lanes) != shards {
		t.Fatalf("%d lanes for %d shards", len(lanes), shards)
	}
	const share = partitions * batches * size / shards
	for i, l := range lanes {
		if sent := l.Tail.BytesSent + l.CatchUp.BytesSent; sent < share || sent > share*5/4 {
			t.Errorf("lane %d sent %d bytes, an even share is %d", i, sent, share)
		}
	}
	var profile bytes.Buffer
	if err := pprof.Lookup("goroutine").WriteTo(&profile, 1); err != nil {
		t.Fatal(err)
	}
	for _, role := range []string{roleSend, roleReadAcks, roleReceive, roleAcknowledge} {
		labels := map[string]bool{}
		for line := range strings.Lines(profile.String()) {
			if strings.Contains(line, `"role":"`+role+`"`) && strings.Contains(line, `"lane":"tail`) {
				labels[line] = true
			}
		}
		if len(labels) < shards {
			t.Errorf("%d lanes have a goroutine with the role %s", len(labels), role)
		}
	}
}

// TestShardsShareLanesInALargeCluster, because a cluster port limits its connections.
func TestShardsShareLanesInALargeCluster(t *testing.T) {
	const peers, shards = 50, 16
	n := NewNode(NodeOptions{})
	for number := range shards {
		from := newShard(number)
		for peer := range int32(peers + number) { // some peers come after the bound is reached
			if l := n.lane(from, peer); l.Peer != peer || l != n.lane(from, peer) {
				t.Fatalf("shard %d got a lane to broker %d for broker %d, or two lanes", number, l.Peer, peer)
			}
		}
	}
	if got := len(n.Lanes()); got < lanesMax || got > lanesMax+shards {
		t.Errorf("%d lanes", got)
	}
}

// TestLanesOfAnUnreachableFollowerDialInTurnAndLogOnce.
func TestLanesOfAnUnreachableFollowerDialInTurnAndLogOnce(t *testing.T) {
	t.Parallel()
	const shards = 8
	var dialing sync.Mutex
	var dials, lines atomic.Int32
	now := time.Now()
	leader := (&testCluster{t: t, shards: []int{shards}}).newTestNode(0, shards, smallEngine(), engine.LogConfig{})
	r := newReplication(Options{
		Now:    func() time.Time { return now },
		Logger: slog.New(slog.NewTextHandler(writer(func([]byte) { lines.Add(1) }), nil)),
		Dial: func(context.Context, int32, transport.Kind) (*transport.Conn, error) {
			if !dialing.TryLock() {
				t.Error("two lanes dial at once")
				dialing.Lock()
			}
			defer dialing.Unlock()
			dials.Add(1)
			time.Sleep(time.Millisecond) // the duration of a handshake
			return nil, errors.New("connection refused")
		},
	}, leader.find)
	defer r.Close()
	leader.n = r.Node
	leadAll(t, leader)
	eventually.True(t, "the lanes have dialed twice", func() bool { return dials.Load() >= 2*shards })
	if n := lines.Load(); n != 1 {
		t.Errorf("%d log lines", n)
	}
}

// TestADriverFlushesOnlyItsOwnShard: the other shard's lane is left to its own driver.
func TestADriverFlushesOnlyItsOwnShard(t *testing.T) {
	t.Parallel()
	nodes := wire(t, 2, 2, smallEngine(), engine.LogConfig{}, 2, 2)
	leader, follower := nodes[0], nodes[1]
	follower.n.o.Flushed = true
	leadAll(t, leader.testNode)
	for k, p := range leader.parts {
		mustAppend(t, p, 1, 100)
		eventually.True(t, "the record is committed", func() bool {
			follower.r.Flush(follower.parts[k].log.Shard())
			return p.HighWatermark() == 1
		})
	}
	bellOf := func(p *testPartition) *bell { return leader.n.knownShard(p.log.Shard()).allBells()[0] }
	own, other := leader.parts[key(0)], leader.parts[key(1)]
	for _, p := range leader.parts {
		raw, h := oneBatch(100)
		if _, err := p.log.Append(engine.AppendRequest{Batch: raw, Header: h, LeaderEpoch: 1}); err != nil {
			t.Fatal(err)
		}
		eventually.True(t, "the bell rings", func() bool { // a writer that is awake may take the event first
			leader.n.notifyOrDefer(p, newsAppended, true)
			return bellOf(p).rung.Load()
		})
	}
	leader.r.Flush(own.log.Shard())
	if bellOf(own).rung.Load() || !bellOf(other).rung.Load() {
		t.Errorf("still to be flushed: the own shard %t, the other one %t", bellOf(own).rung.Load(), bellOf(other).rung.Load())
	}
	eventually.True(t, "the record has arrived", func() bool { return follower.parts[own.key].log.AppendedEnd() == 2 })
	leader.r.Close()
	eventually.True(t, "the follower's shards have forgotten the connections", func() bool {
		return len(follower.n.knownShard(follower.parts[own.key].log.Shard()).allBells()) == 0
	})
}
