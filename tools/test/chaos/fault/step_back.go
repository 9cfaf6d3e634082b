package fault

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"millrace/internal/testkit/powercut"
	"millrace/tools/test/chaos/cluster"
)

// straggling is a delay of flushes that stands out even on a busy machine. The flushes of these disks queue, so a write of the raft log
// then outlasts an election. Once the node has stepped back the delay is limping, with which it can still be half of a quorum.
const straggling, limping = 200 * time.Millisecond, 30 * time.Millisecond

// stepBack makes the node's disk slow, and reports whether the node has stepped back.
func (s *strike) stepBack(w Witness) bool {
	s.node.Volume.SetFaults(powercut.Faults{FsyncDelay: straggling})
	defer s.node.Volume.SetFaults(powercut.Faults{FsyncDelay: limping})
	return w.SteppedBack(s.ctx, s.node)
}

// failStepBack makes a disk slow until its node steps back. That node or another one then fails: at once, while the roles are moving, after
// they have moved, or when the node returns. The clients must go on without the failed node.
func (s *strike) failStepBack(w Witness) error {
	defer s.node.Volume.SetFaults(powercut.Faults{})
	if !s.stepBack(w) {
		return nil
	}
	switch s.random.IntN(4) {
	case 0:
	case 1:
		time.Sleep(s.hold / 4)
	case 2:
		time.Sleep(2*time.Second + s.hold)
	default:
		time.Sleep(s.hold)
		s.node.Volume.SetFaults(powercut.Faults{})
		if err := AwaitReturn(s.ctx, s.node); err != nil {
			return err
		}
	}
	victim := s.cluster.Nodes[s.random.IntN(len(s.cluster.Nodes))]
	var err error
	switch s.random.IntN(3) {
	case 0:
		err = victim.Kill()
	case 1:
		err = unpower(victim, s.random)
	default:
		_, err = victim.Terminate()
	}
	if err == nil {
		err = s.endure(2 * fencedPause) // the slow disk may be needed, and must catch up first
	}
	s.node.Volume.SetFaults(powercut.Faults{})
	return errors.Join(err, s.revive(victim))
}

// RackLoss returns the fault in which a node steps back, and the rack with both other replicas of some of its partitions then loses its
// power. Those partitions must get a leader, and the history shows whether it has all records. It needs racks, and what Slow needs.
func RackLoss(w Witness) Fault {
	return Fault{"rack loss", true, 2 * time.Second, 6 * time.Second, settled(func(s *strike) error { return s.loseRack(w) })}
}

func (s *strike) loseRack(w Witness) error {
	last, err := w.LastReplicas(s.ctx, cluster.SmallRack)
	if err != nil || len(last) == 0 {
		return err
	}
	s.node = last[s.random.IntN(len(last))]
	defer s.node.Volume.SetFaults(powercut.Faults{})
	if !s.stepBack(w) {
		return nil
	}
	s.wait()
	rack := slices.DeleteFunc(slices.Clone(s.cluster.Nodes), func(n *cluster.Node) bool { return n.Rack != cluster.SmallRack })
	if err = s.unpowerTogether(rack); err == nil {
		err = w.LedOutside(s.ctx, cluster.SmallRack)
	}
	s.node.Volume.SetFaults(powercut.Faults{})
	return errors.Join(err, s.reviveAll())
}

// returnWithin is the time in which a node that has stepped back returns once its disk is healthy.
const returnWithin = 2 * time.Minute

// AwaitReturn waits until none of the nodes steps back any more, or ctx ends. Their disks must be healthy.
func AwaitReturn(ctx context.Context, nodes ...*cluster.Node) error {
	for deadline := time.Now().Add(returnWithin); ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		i := slices.IndexFunc(nodes, (*cluster.Node).SteppedBack)
		if i < 0 {
			break
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%v still steps back %v after its disk was healthy again", nodes[i], returnWithin)
		}
	}
	return nil
}
