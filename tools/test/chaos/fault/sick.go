package fault

import (
	"context"
	"errors"
	"time"
)

// Progress observes the running clients. A step with a sickness must have one.
type Progress interface {
	// Settle waits until the cluster has recovered from earlier faults.
	Settle(ctx context.Context) error
	// Await returns an error unless every client gets on, in every partition, with records that are sent from now on.
	Await(ctx context.Context, deadline time.Time) error
}

// The times within which running clients go on while one node is sick.
const (
	// fencedPause is for faults that the controller notices.
	fencedPause = 10 * time.Second
	// laggingPause is for faults that only replication notices, after the default of replica.lag.time.max.ms.
	laggingPause = 30*time.Second + fencedPause
)

// sicknesses has the faults of one node that last until the clients have gone on. They need network namespaces. No other fault
// may happen at the same time, or the cluster might have no quorum.
var sicknesses = []Fault{
	{"cut off", true, 0, 0, sick(cutOff)},
	{"one-sided cut", true, 0, 0, sick(cutOneWay)},
	{"closed port", true, 0, 0, sick(closePort)},
	{"lost large packets", true, 0, 0, sick(loseLargePackets)},
	{"flapping", true, time.Second, 5 * time.Second, sick(flap)},
}

// settled returns a fault that waits until the cluster has recovered.
func settled(do func(*strike) error) func(*strike) error {
	return func(s *strike) error {
		if err := s.progress.Settle(s.ctx); err != nil {
			return err
		}
		return do(s)
	}
}

// sick returns a fault that strikes a random node of a cluster that has recovered.
func sick(do func(*strike) error) func(*strike) error {
	return settled(func(s *strike) error {
		s.node = s.cluster.Nodes[s.random.IntN(len(s.cluster.Nodes))]
		return do(s)
	})
}

// endure waits until the clients have gone on, for at most limit.
func (s *strike) endure(limit time.Duration) error {
	if err := s.progress.Await(s.ctx, time.Now().Add(limit)); s.ctx.Err() == nil {
		return err
	}
	return nil
}

// cuttingUntilProgress cuts the given directions until the clients have gone on.
func (s *strike) cuttingUntilProgress(ways [][2]int, limit time.Duration) error {
	return s.cuttingDuring(ways, func() error { return s.endure(limit) })
}

// cutOff drops what a node sends to the other nodes, what it gets from them, or both.
func cutOff(s *strike) error {
	kind := s.random.IntN(3)
	return s.cuttingUntilProgress(s.ways(kind != 0, kind != 1, false), fencedPause)
}

// cutOneWay cuts one direction of the link between two nodes. Neither of them need be the controller.
func cutOneWay(s *strike) error {
	ways := s.ways(true, true, false)
	return s.cuttingUntilProgress([][2]int{ways[s.random.IntN(len(ways))]}, laggingPause)
}

func closePort(s *strike) error {
	err := s.cluster.ClosePort(s.node.ID, true)
	if err == nil {
		err = s.endure(laggingPause)
	}
	return errors.Join(err, s.cluster.ClosePort(s.node.ID, false))
}

func loseLargePackets(s *strike) error {
	err := s.cluster.Narrow(s.node.ID, true)
	if err == nil {
		err = s.endure(laggingPause)
	}
	return errors.Join(err, s.cluster.Narrow(s.node.ID, false))
}

// flaps is the number of times that flap cuts a node off.
const flaps = 3

func flap(s *strike) error {
	for range flaps {
		if err := s.cuttingUntilProgress(s.ways(true, true, false), fencedPause); err != nil {
			return err
		}
		s.wait()
	}
	return nil
}
