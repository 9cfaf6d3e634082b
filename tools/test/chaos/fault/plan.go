package fault

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"millrace/tools/test/chaos/cluster"
)

// Plan is a random sequence of faults. It is not safe for concurrent use.
type Plan struct {
	faults []Fault
	nodes  int
	random *rand.Rand
	inTurn bool // see NewCrashPlan
	steps  int
	first  []Fault // see BeginWith
}

// NewPlan returns a plan with these faults.
func NewPlan(faults []Fault, nodes int, seed uint64) *Plan {
	return &Plan{faults: faults, nodes: nodes, random: rand.New(rand.NewPCG(seed, 0x6661756c74))}
}

// NewCrashPlan returns a plan for one node that takes the faults in turn, and reverts each of them at once.
func NewCrashPlan(faults []Fault, seed uint64) *Plan {
	p := NewPlan(faults, 1, seed)
	p.inTurn = true
	return p
}

// BeginWith makes these faults the next steps, one in each, so that a short run has them too.
func (p *Plan) BeginWith(faults []Fault) { p.first = faults }

// Step is one step of a plan: all Parts happen at the same time, after Pause.
type Step struct {
	Pause time.Duration
	Parts []Part
}

// Part is one fault of a step.
type Part struct {
	Fault Fault
	Node  int // node id; 0 means all nodes
	Hold  time.Duration
	seed  uint64
}

func (s Step) String() string {
	var parts []string
	for _, p := range s.Parts {
		text := p.Fault.Name
		if p.Node > 0 {
			text += fmt.Sprintf(" node %d", p.Node)
		}
		parts = append(parts, fmt.Sprintf("%s for %v", text, p.Hold.Round(time.Millisecond)))
	}
	return strings.Join(parts, " + ")
}

// Crashes returns how many nodes of a cluster lose their memory at the same instant, or so soon after each other that only a further
// node is sure to flush its records.
func (s Step) Crashes(nodes int) (n int) {
	for _, p := range s.Parts {
		switch p.Fault.Name {
		case "kill", "kill twice", "power", "failing flushes", "full disk":
			n++
		case "kill all with gaps", "rack loss":
			n += 2
		case "kill a majority":
			n += nodes/2 + 1
		case "kill all", "power of all", "blackout", "kill all and damage a WAL":
			n += nodes
		}
	}
	return n
}

// The time between two steps. In half of all cases it is short, so that the cluster has not recovered.
const (
	pauseShort = 300 * time.Millisecond
	pauseMax   = 5 * time.Second
)

// The time between two steps of a crash plan.
const (
	crashPauseMin = 100 * time.Millisecond
	crashPauseMax = 3 * time.Second
)

// pairEvery is the average number of steps of which one has faults of two nodes.
const pairEvery = 4

// Next returns the next step.
func (p *Plan) Next() Step {
	if p.inTurn {
		part := Part{Fault: p.faults[p.steps%len(p.faults)], Node: 1, seed: p.random.Uint64()}
		p.steps++
		return Step{Pause: between(p.random, crashPauseMin, crashPauseMax), Parts: []Part{part}}
	}
	s := Step{Pause: between(p.random, 0, pauseShort)}
	if p.random.IntN(2) == 0 {
		s.Pause = between(p.random, pauseShort, pauseMax)
	}
	if len(p.first) > 0 {
		s.Parts, p.first = []Part{p.part(p.first[0], 0)}, p.first[1:]
		return s
	}
	first := p.part(p.faults[p.random.IntN(len(p.faults))], 0)
	s.Parts = []Part{first}
	if first.Fault.All || p.nodes < 2 || p.random.IntN(pairEvery) > 0 {
		return s
	}
	for {
		if f := p.faults[p.random.IntN(len(p.faults))]; !f.All {
			s.Parts = append(s.Parts, p.part(f, first.Node))
			return s
		}
	}
}

// part returns a fault with a random duration and a random node other than not.
func (p *Plan) part(f Fault, not int) Part {
	part := Part{Fault: f, Hold: between(p.random, f.Min, f.Max), seed: p.random.Uint64()}
	for !f.All && (part.Node == 0 || part.Node == not) {
		part.Node = 1 + p.random.IntN(p.nodes)
	}
	return part
}

func between(r *rand.Rand, low, high time.Duration) time.Duration {
	if high <= low {
		return low
	}
	return low + time.Duration(r.Int64N(int64(high-low)))
}

// Do executes a step. It returns when the faults are reverted and all nodes run. When ctx ends, it reverts them early.
func (s Step) Do(ctx context.Context, c *cluster.Cluster, progress Progress) error {
	errs := make([]error, len(s.Parts))
	var wait sync.WaitGroup
	for i, p := range s.Parts {
		wait.Go(func() {
			st := &strike{ctx: ctx, cluster: c, hold: p.Hold, progress: progress, random: rand.New(rand.NewPCG(p.seed, 0))}
			if p.Node > 0 {
				st.node = c.Nodes[p.Node-1]
			}
			if err := p.Fault.do(st); err != nil {
				errs[i] = fmt.Errorf("%s: %w", p.Fault.Name, err)
			}
		})
	}
	wait.Wait()
	return errors.Join(errs...)
}

// Find returns the fault with a name.
func Find(faults []Fault, name string) (Fault, bool) {
	for _, f := range faults {
		if f.Name == name {
			return f, true
		}
	}
	return Fault{}, false
}
