package fault

import (
	"context"
	"errors"
	"time"

	"millrace/internal/testkit/powercut"
	"millrace/tools/test/chaos/cluster"
)

// Witness checks that a slowness has only delayed records. It records violations itself, and returns an error only if the run
// cannot continue. The cluster has recovered from earlier faults when a method is called, and no other fault happens meanwhile.
type Witness interface {
	// Stall calls stall, which must move no leader.
	Stall(ctx context.Context, stall func()) error
	// Burst sends about so many bytes at once, while limit restricts the link of a follower.
	Burst(ctx context.Context, bytes int, limit func(node int, limited bool) error) error
	// SteppedBack waits until a node with a slow disk has stepped back, and reports whether it has.
	SteppedBack(ctx context.Context, n *cluster.Node) bool
	// LastReplicas returns the nodes that have the only replica of some partition outside a rack.
	LastReplicas(ctx context.Context, rack string) ([]*cluster.Node, error)
	// LedOutside returns an error unless every partition soon has a leader outside a rack that is lost.
	LedOutside(ctx context.Context, rack string) error
}

// Slow returns the faults in which parts are slow. They need namespaces, disks and three nodes.
func Slow(w Witness) []Fault {
	return []Fault{
		{"common stall", true, 2800 * time.Millisecond, 3500 * time.Millisecond, settled(func(s *strike) error { return w.Stall(s.ctx, s.stallAll) })},
		{"burst", true, 0, 0, settled(func(s *strike) error { return w.Burst(s.ctx, burstBytes, s.limitForBurst) })},
		{"slow link", false, 5 * time.Second, 20 * time.Second, slowLink},
		{"slow disk", false, 5 * time.Second, 20 * time.Second, slowDisk},
		{"step back", true, 0, 4 * time.Second, sick(func(s *strike) error { return s.failStepBack(w) })},
	}
}

// slowLink limits a node to 4 to 32 Mbit/s. The default load needs about 16.
func slowLink(s *strike) error {
	err := s.cluster.Limit(s.node.ID, 4000<<s.random.IntN(4))
	s.wait()
	return errors.Join(err, s.cluster.Limit(s.node.ID, 0))
}

// slowDisk delays the flushes of a node by 30 to 240 ms, and changes the delay every second.
func slowDisk(s *strike) error {
	s.delayFlushes(time.Second, func(time.Duration) time.Duration { return 30 * time.Millisecond << s.random.IntN(4) }, s.node)
	return nil
}

// stallAll makes every flush of every node last until the fault ends.
func (s *strike) stallAll() {
	s.delayFlushes(10*time.Millisecond, func(left time.Duration) time.Duration { return left }, s.cluster.Nodes...)
}

// delayFlushes delays the flushes of the nodes for the duration of the fault. At each interval it calls delay with the time that is left.
func (s *strike) delayFlushes(interval time.Duration, delay func(left time.Duration) time.Duration, nodes ...*cluster.Node) {
	set := func(d time.Duration) {
		for _, n := range nodes {
			n.Volume.SetFaults(powercut.Faults{FsyncDelay: d})
		}
	}
	defer set(0)
	for left, end := s.hold, time.Now().Add(s.hold); left > 0 && s.ctx.Err() == nil; left = time.Until(end) {
		set(delay(left))
		time.Sleep(min(interval, left))
	}
}

// The link needs ten seconds for a burst, which is twice the request timeout of its producer.
const (
	burstKbit  = 32_000
	burstBytes = 10 * burstKbit * 1000 / 8
)

func (s *strike) limitForBurst(node int, limited bool) error {
	if limited {
		return s.cluster.Limit(node, burstKbit)
	}
	return s.cluster.Limit(node, 0)
}
