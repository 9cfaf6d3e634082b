package sim

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"millrace/internal/testkit/testseed"
)

// A seed draws a script: a cluster, a load, a disk that becomes slow, and a second event (twins_events_test.go). With any seed, the run with
// the step back must be safe and recover (twins_run_test.go).
//
// A fixed seed is played once more with the step back off. These twins are the same until the slow node steps back, and the event strikes
// the same nodes at the same time. Their comparison guards against regressions. It does not hold for every seed, because a smaller ISR
// is a trade. It allows for what that trade costs on purpose:
//
//   - If both other replicas are lost at once, the slow node lacks the records of the last tailWindow, or its whole backlog.
//   - When it is needed, it must first learn of that and catch up. That takes stepInWindow, and backlogWindow more if its disk cannot
//     carry the load. It returns by itself within returnWindow.
//   - A leader that fails takes its last records of acks=1 with it, and the step back changes which node leads. So that loss may begin
//     tailWindow earlier.

var twinRounds = flag.Int("sim.twins", 4, "seeds of each second event beside a slow disk")

const (
	tailWindow    = time.Second
	stepInWindow  = 8 * time.Second
	backlogWindow = 35 * time.Second
	returnWindow  = 40 * time.Second
)

// script is all that the two runs of a seed have in common. It is drawn before them, because their own draws soon differ.
type script struct {
	seed  uint64
	event secondEvent

	nodes    int
	racks    []string  // nil: there are none
	hidden   bool      // the nodes do not know their racks
	replicas [][]int32 // of each topic; the first has slow, target and bystander
	minISR   int
	lag      time.Duration // replica.lag.time.max.ms
	punctual bool

	// slow has the slow disk, and the event strikes target. The two may be one node, but bystander is always another.
	slow, target, bystander int32
	// usual is the latency of the other disks, adequate that of the slow one once it is mended, and latency that of the slow one.
	// A commit takes up to twice the latency.
	usual, adequate, latency time.Duration
	overloaded               bool          // the slow disk cannot carry the load, until some seconds after the event
	idle                     bool          // the producers pause during the event's operations
	holdsDown                bool          // the cluster heals with the step back still on, which doubles the length of a run
	delay                    time.Duration // from the announcement of the step back to the event
}

// drawScript returns the script of a seed. Consecutive seeds take the events in turn.
func drawScript(seed uint64) *script {
	r := rand.New(rand.NewPCG(seed, 0x7477696e73))
	between := func(from, to time.Duration) time.Duration { return from + time.Duration(r.Int64N(int64(to-from))) }
	s := &script{
		seed: seed, event: secondEvents[seed%uint64(len(secondEvents))],
		minISR: 1 + min(r.IntN(4), 1), lag: []time.Duration{10 * time.Second, 30 * time.Second}[r.IntN(2)], punctual: r.IntN(3) > 0,
		usual: 500 * time.Microsecond, adequate: between(4*ms, 6*ms), latency: between(50*ms, 150*ms),
		overloaded: r.IntN(5) == 0, idle: r.IntN(6) == 0, holdsDown: r.IntN(5) == 0, delay: between(2*time.Second, 6*time.Second),
	}
	if r.IntN(4) == 0 {
		s.delay = between(0, time.Second) // the roles are still moving
	}
	if r.IntN(4) == 0 {
		s.usual = s.adequate
	}
	if s.event.shape != nil {
		s.event.shape(s)
	}
	for s.place(r); s.event.fits != nil && !s.event.fits(s); {
		s.place(r)
	}
	return s
}

// place draws the nodes, their racks and the replicas.
func (s *script) place(r *rand.Rand) {
	s.nodes, s.racks, s.replicas = 3+r.IntN(3), nil, nil
	if racks := r.IntN(4); racks >= 2 {
		for range s.nodes {
			s.racks = append(s.racks, string(rune('a'+r.IntN(racks))))
		}
	}
	for range 2 {
		s.replicas = append(s.replicas, s.someNodes(r, 3))
	}
	roles := r.Perm(3)
	s.slow, s.target, s.bystander = s.replicas[0][roles[0]], s.replicas[0][roles[1]], s.replicas[0][roles[2]]
	if s.event.strikesSlow && r.IntN(5) == 0 {
		s.target = s.slow
	}
}

// someNodes draws the ids of so many nodes.
func (s *script) someNodes(r *rand.Rand, count int) (ids []int32) {
	for _, i := range r.Perm(s.nodes)[:count] {
		ids = append(ids, int32(i+1))
	}
	return ids
}

// rack returns the nodes in the rack of a node. Without racks, that is the node alone.
func (s *script) rack(of int32) (ids []int32) {
	for id := int32(1); int(id) <= s.nodes; id++ {
		if id == of || s.racks != nil && s.racks[id-1] == s.racks[of-1] {
			ids = append(ids, id)
		}
	}
	return ids
}

func (s *script) String() string {
	return fmt.Sprintf("%s, %v after node %d steps back; target %d, bystander %d; %d nodes in racks %v, replicas %v, min ISR %d, lag %v; "+
		"disks of %v, and %v that becomes %v; overloaded %t, idle %t, punctual %t", s.event.name, s.delay.Round(ms), s.slow, s.target, s.bystander,
		s.nodes, s.racks, s.replicas, s.minISR, s.lag, s.usual.Round(ms), s.adequate.Round(ms), s.latency.Round(ms), s.overloaded, s.idle, s.punctual)
}

// window is how much later than without the step back an operation may end.
func (s *script) window() time.Duration {
	window := max(stepInWindow, s.event.window)
	if s.event.lagging {
		window += s.lag
	}
	if s.overloaded {
		window += backlogWindow
	}
	return window
}

// twins are the two runs of a script.
type twins struct {
	*script
	on, off *trial
}

func runTwins(s *script, verbose bool) twins {
	on := runTrial(s, 0, verbose)
	if on.fault != "" {
		return twins{s, on, new(trial)}
	}
	return twins{s, on, runTrial(s, on.struck, verbose)}
}

// harm describes what the step back has made worse.
func (t twins) harm() (harm []string) {
	if t.on.fault != "" {
		return []string{"with the step back: " + t.on.fault}
	}
	if t.off.fault != "" {
		return []string{"without the step back: " + t.off.fault}
	}
	all, one := t.on.lostAll, t.on.lostOne
	traded := t.event.takesISR && (t.overloaded || all.age <= tailWindow)
	if all.batches > 0 && t.off.lostAll.batches == 0 && !traded {
		harm = append(harm, fmt.Sprintf("records of acks=all are lost: %v, and none without the step back", all))
	}
	traded = t.event.abrupt && one.age <= t.off.lostOne.age+tailWindow || t.event.takesISR && t.overloaded
	if one.batches > 0 && (t.off.lostOne.batches == 0 || t.event.abrupt) && !traded {
		harm = append(harm, fmt.Sprintf("records of acks=1 are lost: %v, and %v without the step back", one, t.off.lostOne))
	}
	for _, what := range slices.Sorted(maps.Keys(t.off.took)) {
		without := t.off.took[what]
		switch with, ended := t.on.took[what]; {
		case without+t.window() > t.patience(): // the other run was not watched for long enough
		case !ended:
			harm = append(harm, fmt.Sprintf("it hangs: without the step back, %s after %v", what, without))
		case with > without+t.window():
			harm = append(harm, fmt.Sprintf("it is late: %s after %v, and after %v without the step back", what, with, without))
		}
	}
	return harm
}

// TestSecondEventBesideASlowDisk plays each second event, and compares the twins of the fixed seeds.
func TestSecondEventBesideASlowDisk(t *testing.T) {
	fixed := *twinRounds * len(secondEvents)
	if testing.Short() {
		fixed = len(secondEvents)
	}
	seeds := testseed.WithFixed(fixed)
	if !testing.Short() && testseed.AreFixed() {
		seeds = testseed.AfterShort(fixed, len(secondEvents))
	}
	var next, played, outside, compared atomic.Int64
	var wg sync.WaitGroup
	for range *simWorkers {
		wg.Go(func() {
			for i := next.Add(1) - 1; i < int64(len(seeds)); i = next.Add(1) - 1 {
				s := drawScript(seeds[i])
				if !testseed.IsFixed(s.seed, fixed) {
					runTrial(s, 0, testseed.Replaying()).judge(t, s.String(), s.seed, fixed)
					continue
				}
				both := runTwins(s, testseed.Replaying())
				played.Add(1)
				printIfReplaying(both.on.outcome)
				printIfReplaying(both.off.outcome)
				if harm := both.harm(); harm != nil {
					t.Errorf("%v:\n%s\n%s", both.script, strings.Join(harm, "\n"), testseed.Hint(t, seeds[i]))
				}
				if both.on.outside {
					outside.Add(1)
				}
				if len(both.off.took) == len(both.off.operations) {
					compared.Add(1)
				}
			}
		})
	}
	wg.Wait()
	if few := played.Load() / 3; !testseed.Replaying() && (outside.Load() < few || compared.Load() < 2*few) {
		t.Errorf("of %d events, %d met a node outside an ISR, and after %d all operations ended without the step back", played.Load(), outside.Load(), compared.Load())
	}
}

// TestTwinsNoticeAStepBackThatIgnoresRacks is the negative control. It needs no switch, because the racks can be hidden from the nodes.
func TestTwinsNoticeAStepBackThatIgnoresRacks(t *testing.T) {
	for seed := range uint64(5 * len(secondEvents)) {
		s := drawScript(seed)
		if s.hidden, s.overloaded, s.minISR = true, true, 2; s.event.name != sharedRackLost {
			continue
		}
		harm := strings.Join(runTwins(s, false).harm(), "\n")
		if t.Logf("seed %d: %s", seed, harm); strings.Contains(harm, "records of acks=all are lost") && strings.Contains(harm, "it hangs") {
			return
		}
	}
	t.Fatal("nothing was noticed")
}
