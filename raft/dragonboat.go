package raft

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/errors/oserror"
	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftio"
	"github.com/lni/dragonboat/v4/statemachine"

	"millrace/raft/internal/closeddir"
	"millrace/raft/logdb"
)

func init() { closeddir.Restore(&oserror.ErrNotExist) }

// start starts dragonboat on its own goroutine, because a disk may block it for good.
func (n *Node) start() error {
	started := make(chan error, 1)
	go func() { started <- n.startLibrary() }()
	deadline := time.After(n.o.ReadyTimeout)
	for {
		select {
		case err := <-started:
			return err
		case <-deadline:
			n.log.Abort()
		case <-n.log.Aborted():
			for range 30 { // counted as in closeHost
				select {
				case err := <-started:
					return err
				case <-time.After(abandonTimeout / 30):
				}
			}
			return fmt.Errorf("start: %w", ErrAbandoned)
		}
	}
}

// startLibrary starts dragonboat, which reports some failures by panics.
func (n *Node) startLibrary() (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("raft: %v", p)
		}
	}()
	nodeHost := config.NodeHostConfig{
		DeploymentID:   deploymentID,
		NodeHostDir:    n.o.Dir,
		RTTMillisecond: rttMillis,
		RaftAddress:    replicaAddress(n.replicaID()),
		Expert: config.ExpertConfig{
			LogDBFactory:     logFactory{closingLog{n.log, &n.writing}},
			TransportFactory: transportFactory{},
			// One group needs one worker of each kind.
			Engine: config.EngineConfig{ExecShards: 1, CommitShards: 1, ApplyShards: 1, SnapshotShards: 1, CloseShards: 1},
			LogDB:  config.LogDBConfig{Shards: 1},
			FS:     n.files,
		},
	}
	replica := config.Config{
		ReplicaID:           n.replicaID(),
		ShardID:             shardID,
		CheckQuorum:         true,
		PreVote:             true,
		ElectionRTT:         electionTicks,
		HeartbeatRTT:        1,
		SnapshotEntries:     n.o.SnapshotEntries,
		CompactionOverhead:  keptEntries,
		MaxInMemLogSize:     maxInMemoryLog,
		OrderedConfigChange: true,
	}
	members, join := map[uint64]string{n.replicaID(): replicaAddress(n.replicaID())}, false
	if n.cluster != nil {
		if members, join, err = n.cluster.configure(&nodeHost, &replica); err != nil {
			return err
		}
		nodeHost.Expert.TransportFactory = sendingFactory{nodeHost.Expert.TransportFactory, &snapshotSource{n: n}}
	}
	host, err := dragonboat.NewNodeHost(nodeHost)
	if err != nil {
		return fmt.Errorf("raft: %w", err)
	}
	n.host.Store(host)
	if host, err = n.hold(); err != nil {
		return err
	}
	defer n.release()
	n.files.started.Store(true) // from here on dragonboat's own goroutines use the files
	create := func(uint64, uint64) statemachine.IConcurrentStateMachine { return n.sm }
	if err := host.StartConcurrentReplica(members, join, create, replica); err != nil {
		return fmt.Errorf("raft: %w", err)
	}
	if n.cluster != nil {
		n.cluster.port.ServeRaft()
	}
	return nil
}

// awaitLeader waits for the election. Before it, dragonboat refuses each proposal with a warning.
func (n *Node) awaitLeader() error {
	deadline := time.Now().Add(n.o.ReadyTimeout)
	for {
		if _, ok := n.Leader(); ok {
			return nil
		}
		select {
		case <-n.log.Aborted():
			return errors.New("raft: stopped while waiting for a leader")
		case <-time.After(time.Millisecond):
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%w: no election within %v", ErrNotReady, n.o.ReadyTimeout)
		}
	}
}

// closeHost closes dragonboat once no call of it is under way. It waits for dragonboat's workers.
func (n *Node) closeHost() error {
	done := make(chan struct{})
	go func() {
		n.holders.Wait()
		n.host.Load().Close()
		close(done)
	}()
	// Time is counted in timer ticks of 10 ms, so that it does not pass while the machine does not run this process.
	const look = 10 * time.Millisecond
	begun, stuck, aborted := time.Duration(0), time.Duration(0), time.Duration(-1)
	for {
		select {
		case <-done:
			return nil
		case <-time.After(look):
			begun += look
			stuck += look
			if !n.log.Waiting() && !n.files.waiting.Load() {
				stuck = 0
			}
			hopeless := n.failed.Load() != nil || stuck > waitTimeout || begun > closeTimeout
			switch {
			case hopeless && aborted < 0:
				n.log.Abort() // from here on the log reports no success
				aborted = begun
			case aborted >= 0 && begun-aborted > abandonTimeout:
				return ErrAbandoned
			}
		}
	}
}

// logFactory gives the open log to dragonboat.
type logFactory struct{ log closingLog }

// Create is part of config.LogDBFactory.
func (f logFactory) Create(config.NodeHostConfig, config.LogDBCallback, []string, []string) (raftio.ILogDB, error) {
	return f.log, nil
}

// closingLog hides an error of the last flush from dragonboat, which would end the process. Everything that was
// acknowledged is durable before it.
type closingLog struct {
	*logdb.DB
	writing *atomic.Pointer[time.Time] // Node.writing
}

// Close is part of raftio.ILogDB.
func (l closingLog) Close() error {
	if err := l.DB.Close(); err != nil {
		l.Report("raft log: closing failed", err)
	}
	return nil
}

// Name is part of config.LogDBFactory.
func (f logFactory) Name() string { return logdb.Name }
