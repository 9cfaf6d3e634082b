package sim

import (
	"testing"
	"time"

	"millrace/broker/replica/admission"
	"millrace/internal/testkit/testseed"
)

// newAdmission gives a process the real admission. Its bytes are magnified by a factor that makes none, some or all flows heavy, and an
// application commits offsets in two of three seconds, so that they have a reason to wait.
func (n *node) newAdmission() {
	if n.w.plan.magnify == 0 {
		return
	}
	o := admission.Options{
		Now: func() time.Duration { return n.w.now }, Delay: func() time.Duration { return 6 * ms }, Magnify: n.w.plan.magnify,
	}
	for _, s := range n.store.Shards() {
		o.Shards = append(o.Shards, s)
	}
	a := admission.New(o)
	commits, waits := a.NewFlow(), uint64(0)
	n.admission = a
	n.every(100*ms, func() {
		if n.w.now/time.Second%3 != 0 {
			commits.Commits(n.w.now)
		}
		a.Tick()
		total := a.Stats().Waits
		n.w.stats.held, waits = n.w.stats.held+int(total-waits), total
	})
}

// pumpAdmission is what the drivers do after each Poll.
func (n *node) pumpAdmission() {
	if n.admission != nil {
		for _, s := range n.store.Shards() {
			n.admission.Pump(s)
		}
	}
}

// checkAdmissions fails if a turn is left although no producer sends any more. It would shrink the budget for ever.
func (w *world) checkAdmissions() {
	for _, n := range w.nodes {
		idle := func() bool { s := n.admission.Stats(); return s.Waiting == 0 && s.GrantedBytes == 0 }
		if n.admission != nil && !w.recovers(time.Second, idle) {
			w.stuck("node %d: turns are left in the admission: %+v", n.id, n.admission.Stats())
		}
	}
}

// bulky makes every producer heavy, beside slow disks and the faults that end connections and streams while they wait.
func bulky(p *plan) {
	p.magnify, p.recordBytes = 20_000, 1500
	p.faults = []fault{slowDisk, slowDisk, slowDisk, killed, started, started, frozen, streamsCut, electionStorm, electionStorm, reassigned, fullDisk}
}

// TestProducersThatAreHeldBackKeepTheirOrder, on leaders and on followers, and lose nothing.
func TestProducersThatAreHeldBackKeepTheirOrder(t *testing.T) {
	all := runSeeds(t, 60, func(uint64) []func(*plan) { return []func(*plan){bulky} })
	if testseed.AreFixed() && all.held == 0 {
		t.Error("no request has waited for its turn")
	}
}
