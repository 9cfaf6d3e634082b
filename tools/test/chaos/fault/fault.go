package fault

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"syscall"
	"time"

	"millrace/internal/testkit/powercut"
	"millrace/internal/testkit/process"
	"millrace/tools/test/chaos/cluster"
)

// Fault is a kind of fault.
type Fault struct {
	Name string
	All  bool // affects all nodes, so that no other fault may happen at the same time
	// Min and Max limit the random duration.
	Min, Max time.Duration
	do       func(*strike) error
}

// strike is one occurrence of a fault.
type strike struct {
	ctx      context.Context
	cluster  *cluster.Cluster
	node     *cluster.Node // the affected node; nil if All is set
	hold     time.Duration
	random   *rand.Rand
	progress Progress
}

// wait waits for the duration of the fault, or until the run ends.
func (s *strike) wait() {
	select {
	case <-s.ctx.Done():
	case <-time.After(s.hold):
	}
}

// revive starts a node, even if the run has ended, because all faults must be reverted.
func (s *strike) revive(n *cluster.Node) error {
	if err := n.Revive(context.WithoutCancel(s.ctx)); err != nil {
		return fmt.Errorf("%v does not come back: %w", n, err)
	}
	return nil
}

// processes has the faults that need no special setup.
var processes = []Fault{
	{"kill", false, 0, 8 * time.Second, kill},
	{"kill twice", false, 0, time.Second, killTwice},
	{"pause", false, 200 * time.Millisecond, 8 * time.Second, pause},
	{"restart", false, 0, 3 * time.Second, restart},
	{"drain", false, time.Second, 10 * time.Second, drain},
	{"replace", true, 0, 5 * time.Second, replace},
	{"rolling restart", true, 0, 500 * time.Millisecond, rolling},
	{"kill in turn", true, 0, 300 * time.Millisecond, killInTurn},
	{"kill all", true, 0, 2 * time.Second, killAll},
	{"kill all with gaps", true, 0, 2 * time.Second, killWithGaps},
	{"kill a majority", true, 0, 5 * time.Second, killMajority},
	{"pause a majority", true, time.Second, 6 * time.Second, pauseMajority},
}

// partitions has the faults that need network namespaces.
var partitions = []Fault{
	{"isolate", false, time.Second, 12 * time.Second, isolate},
	{"isolate from nodes", false, time.Second, 12 * time.Second, isolateFromNodes},
	{"mute", false, time.Second, 12 * time.Second, mute},
	{"deafen", false, time.Second, 12 * time.Second, deafen},
	{"bridge", false, time.Second, 12 * time.Second, bridge},
	{"unplug", false, time.Second, 12 * time.Second, unplug},
	{"all apart", true, time.Second, 6 * time.Second, allApart},
}

// wires has the faults that need network namespaces and optional features of the kernel.
var wires = []Fault{
	{"throttle", false, 2 * time.Second, 10 * time.Second, throttle},
	{"delay", false, 2 * time.Second, 10 * time.Second, delay},
	{"loss", false, 2 * time.Second, 10 * time.Second, loss},
}

// disks has the faults that need disks.
var disks = []Fault{
	{"power", false, 200 * time.Millisecond, 3 * time.Second, power},
	{"power of all", true, 200 * time.Millisecond, 2 * time.Second, powerOfAll},
	{"full disk", false, 2 * time.Second, 10 * time.Second, full},
	{"slow flushes", false, time.Second, 10 * time.Second, slowFlushes},
	{"failing flushes", false, time.Second, 4 * time.Second, failingFlushes},
}

// Catalog returns the faults that c supports, and a line for each group of faults that it does not support.
// A reason begins with SKIPPED only if the machine lacks something, because the release check then fails the run.
func Catalog(c *cluster.Cluster) (faults []Fault, skipped []string) {
	for _, f := range processes {
		if len(c.Nodes) > 1 || f.Name == "kill" || f.Name == "kill twice" || f.Name == "pause" || f.Name == "restart" {
			faults = append(faults, f)
		}
	}
	if len(c.Nodes) > 2 {
		faults = append(faults, silences...)
	}
	switch {
	case len(c.Nodes) == 1:
	case !c.Namespaces():
		skipped = append(skipped, "network partitions need -network")
	default:
		faults = slices.Concat(faults, partitions, sicknesses)
		if err := wiresAvailable(c); err != nil {
			skipped = append(skipped, fmt.Sprintf("SKIPPED: throttled, slow and lossy links: %v", err))
		} else {
			faults = append(faults, wires...)
		}
	}
	if !c.Disks() {
		skipped = append(skipped, "power cuts, full disks, and slow and failing flushes need -disks")
	} else {
		for _, f := range disks {
			if len(c.Nodes) > 1 || !f.All {
				faults = append(faults, f)
			}
		}
	}
	return faults, skipped
}

// wiresAvailable tries Throttle and Disturb, and returns an error if the kernel does not support them.
func wiresAvailable(c *cluster.Cluster) error {
	calm, err := c.Disturb(1, cluster.Trouble{})
	if err != nil {
		return err
	}
	return errors.Join(calm(), c.Throttle(1, throttledKbit), c.Throttle(1, 0))
}

func kill(s *strike) error {
	if err := s.node.Kill(); err != nil {
		return err
	}
	s.wait()
	return s.revive(s.node)
}

// killTwice kills a node, and again while it starts.
func killTwice(s *strike) error {
	if err := s.node.Kill(); err != nil {
		return err
	}
	if err := s.node.Launch(); err != nil {
		return err
	}
	s.wait()
	if err := s.node.Kill(); err != nil {
		return err
	}
	return s.revive(s.node)
}

func pause(s *strike) error {
	if err := s.node.Pause(); err != nil {
		return err
	}
	s.wait()
	return s.node.Resume()
}

// pauseMajority pauses so many nodes that the others lose their leases. They often get them back without an election.
func pauseMajority(s *strike) (err error) {
	order := s.random.Perm(len(s.cluster.Nodes))[:len(s.cluster.Nodes)/2+1]
	for _, i := range order {
		err = errors.Join(err, s.cluster.Nodes[i].Pause())
	}
	s.wait()
	for _, i := range order {
		err = errors.Join(err, s.cluster.Nodes[i].Resume())
	}
	return err
}

func restart(s *strike) error {
	if _, err := s.node.Terminate(); err != nil {
		return fmt.Errorf("%v: %w", s.node, err)
	}
	s.wait()
	return s.revive(s.node)
}

func rolling(s *strike) error {
	for _, n := range s.cluster.Nodes {
		if _, err := n.Terminate(); err != nil {
			return fmt.Errorf("%v: %w", n, err)
		}
		s.wait()
		if err := s.revive(n); err != nil {
			return err
		}
	}
	return nil
}

// turns is the number of nodes that killInTurn kills.
const turns = 8

// killInTurn kills a node as soon as the previous one is ready, when that one has the least state, or a moment later.
func killInTurn(s *strike) error {
	nodes := s.cluster.Nodes
	last := -1
	for range turns {
		i := s.random.IntN(len(nodes))
		for i == last {
			i = s.random.IntN(len(nodes))
		}
		last = i
		if err := nodes[i].Kill(); err != nil {
			return err
		}
		if err := s.revive(nodes[i]); err != nil {
			return err
		}
		if s.ctx.Err() != nil {
			return nil
		}
		if s.random.IntN(2) == 0 {
			s.wait()
		}
	}
	return nil
}

func killAll(s *strike) error {
	if err := s.cluster.Kill(); err != nil {
		return err
	}
	s.wait()
	return s.reviveAll()
}

// killGap is the time between two kills, in which the remaining nodes flush what they have acknowledged from memory.
const killGap = 50 * time.Millisecond

func killWithGaps(s *strike) error {
	for _, i := range s.random.Perm(len(s.cluster.Nodes)) {
		if err := s.cluster.Nodes[i].Kill(); err != nil {
			return err
		}
		time.Sleep(killGap)
	}
	s.wait()
	return s.reviveAll()
}

// lateMax is the maximum time for which one node starts later than the others, so that they must continue without it.
// Often it was the leader.
const lateMax = 6 * time.Second

// reviveAll starts all nodes, and in half of all cases one of them late.
func (s *strike) reviveAll() error {
	late, wait := s.random.IntN(len(s.cluster.Nodes)), time.Duration(s.random.Int64N(int64(lateMax)))
	if s.random.IntN(2) == 0 {
		late = -1
	}
	errs := make([]error, len(s.cluster.Nodes))
	var all sync.WaitGroup
	for i, n := range s.cluster.Nodes {
		all.Go(func() {
			if i == late {
				select {
				case <-s.ctx.Done():
				case <-time.After(wait):
				}
			}
			errs[i] = s.revive(n)
		})
	}
	all.Wait()
	return errors.Join(errs...)
}

func killMajority(s *strike) error {
	order := s.random.Perm(len(s.cluster.Nodes))[:len(s.cluster.Nodes)/2+1]
	for _, i := range order {
		if err := s.cluster.Nodes[i].Kill(); err != nil {
			return err
		}
	}
	s.wait()
	return s.reviveAll()
}

// cutting cuts the given directions for the duration of the fault.
func (s *strike) cutting(ways [][2]int) error {
	return s.cuttingDuring(ways, func() error { s.wait(); return nil })
}

// cuttingDuring cuts the given directions while during runs.
func (s *strike) cuttingDuring(ways [][2]int, during func() error) error {
	var errs []error
	for _, w := range ways {
		errs = append(errs, s.cluster.Cut(w[0], w[1]))
	}
	errs = append(errs, during())
	for _, w := range ways {
		errs = append(errs, s.cluster.Mend(w[0], w[1]))
	}
	return errors.Join(errs...)
}

// others returns the other ends of the node's connections.
func (s *strike) others(clients bool) (ends []int) {
	for _, n := range s.cluster.Nodes {
		if n != s.node {
			ends = append(ends, n.ID)
		}
	}
	if clients {
		ends = append(ends, cluster.Clients)
	}
	return ends
}

func (s *strike) ways(in, out, clients bool) (ways [][2]int) {
	for _, end := range s.others(clients) {
		if in {
			ways = append(ways, [2]int{end, s.node.ID})
		}
		if out {
			ways = append(ways, [2]int{s.node.ID, end})
		}
	}
	return ways
}

func isolate(s *strike) error          { return s.cutting(s.ways(true, true, true)) }
func isolateFromNodes(s *strike) error { return s.cutting(s.ways(true, true, false)) }

// mute drops everything that a node sends to other nodes, deafen everything that they send to it. Clients are not
// affected.
func mute(s *strike) error   { return s.cutting(s.ways(false, true, false)) }
func deafen(s *strike) error { return s.cutting(s.ways(true, false, false)) }

// bridge cuts the connections between all other nodes, which can still reach this one.
func bridge(s *strike) error {
	var ways [][2]int
	for _, a := range s.others(false) {
		for _, b := range s.others(false) {
			if a != b {
				ways = append(ways, [2]int{a, b})
			}
		}
	}
	return s.cutting(ways)
}

func allApart(s *strike) error {
	var ways [][2]int
	for _, a := range s.cluster.Nodes {
		for _, b := range s.cluster.Nodes {
			if a != b {
				ways = append(ways, [2]int{a.ID, b.ID})
			}
		}
	}
	return s.cutting(ways)
}

func unplug(s *strike) error {
	err := s.cluster.Unplug(s.node.ID)
	s.wait()
	return errors.Join(err, s.cluster.Plug(s.node.ID))
}

// throttledKbit is less than the load needs, in kilobits per second.
const throttledKbit = 512

func throttle(s *strike) error {
	err := s.cluster.Throttle(s.node.ID, throttledKbit)
	s.wait()
	return errors.Join(err, s.cluster.Throttle(s.node.ID, 0))
}

// disturb delays or drops packets that the node sends to other nodes and clients.
func (s *strike) disturb(t cluster.Trouble) error {
	calm, err := s.cluster.Disturb(s.node.ID, t)
	if err != nil {
		return err
	}
	s.wait()
	return calm()
}

// delay delays packets by 5 to 160 ms, as between neighbouring cities up to other continents.
func delay(s *strike) error {
	d := 5 * time.Millisecond << s.random.IntN(6)
	return s.disturb(cluster.Trouble{Delay: d, Jitter: d / 2})
}

// loss drops 1 to 32 % of the packets. The highest values block connections for seconds.
func loss(s *strike) error {
	return s.disturb(cluster.Trouble{Loss: 0.01 * float64(int(1)<<s.random.IntN(6))})
}

// dyingTime is the time for which a broker runs without a disk before it is killed.
const dyingTime = 300 * time.Millisecond

// unpower cuts the power of a node's disk, kills the node, and mounts the surviving data.
func unpower(n *cluster.Node, r *rand.Rand) error {
	if err := n.Volume.CutPower(r); err != nil {
		return err
	}
	time.Sleep(dyingTime)
	if err := n.Kill(); err != nil {
		return err
	}
	return n.Volume.Restore()
}

func power(s *strike) error {
	if err := unpower(s.node, s.random); err != nil {
		return err
	}
	s.wait()
	return s.revive(s.node)
}

// powerOfAll cuts the power of all nodes at once. Some of the disks flush slowly before that, so that the nodes have
// flushed different amounts.
func powerOfAll(s *strike) error {
	for _, n := range s.cluster.Nodes {
		if s.random.IntN(2) == 0 {
			n.Volume.SetFaults(powercut.Faults{FsyncDelay: 10 * time.Millisecond << s.random.IntN(5)})
		}
	}
	s.wait()
	if err := s.unpowerAll(); err != nil {
		return err
	}
	return s.reviveAll()
}

// unpowerAll is unpower for all nodes at once.
func (s *strike) unpowerAll() error { return s.unpowerTogether(s.cluster.Nodes) }

// unpowerTogether cuts the power of some nodes at once.
func (s *strike) unpowerTogether(nodes []*cluster.Node) error {
	var dying process.Group
	for _, n := range nodes {
		dying = append(dying, n.Process)
		if err := n.Volume.CutPower(s.random); err != nil {
			return err
		}
	}
	time.Sleep(dyingTime)
	if err := dying.Each((*process.Process).Kill); err != nil {
		return err
	}
	for _, n := range nodes {
		if err := n.Volume.Restore(); err != nil {
			return err
		}
	}
	return nil
}

// fullLeaves is the free space of a full disk, in bytes.
const fullLeaves = 64 << 10

func full(s *strike) error {
	err := s.node.Volume.Fill(fullLeaves)
	s.wait()
	return errors.Join(err, s.node.Volume.Unfill(), s.revive(s.node)) // the broker may have exited
}

func slowFlushes(s *strike) error {
	delay := 20 * time.Millisecond << s.random.IntN(5)
	s.node.Volume.SetFaults(powercut.Faults{FsyncDelay: delay})
	s.wait()
	s.node.Volume.SetFaults(powercut.Faults{})
	return nil
}

// failingFlushes makes all flushes of a disk fail. The broker may exit or continue. Then it restarts with the data of the
// last successful flush.
func failingFlushes(s *strike) error {
	s.node.Volume.SetFaults(powercut.Faults{FsyncErr: syscall.EIO})
	s.wait()
	if err := unpower(s.node, s.random); err != nil {
		return err
	}
	return s.revive(s.node)
}
