package sim

import (
	"context"
	"flag"
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"millrace/broker/tier"
	"millrace/broker/tier/store/simstore"
	"millrace/internal/testkit/testseed"
)

var tierSeeds = flag.Int("sim.tiers", 12, "seeds of each scenario of tiered storage")

// tiered has tiered topics and a store that misbehaves, beside the trouble that the seed has drawn.
func tiered(p *plan) {
	p.tiered, p.recordBytes = true, min(p.recordBytes, 200)
	p.faults = append(p.faults, storeFault, storeFault, storeFault, electionStorm, wiped)
	p.pause = max(p.pause, time.Second)
	for _, t := range p.topics {
		if t.cleanup == "compact" {
			t.cleanup = "delete"
		}
	}
}

// tieredWith is tiered, with only some kinds of trouble.
func tieredWith(faults ...fault) func(*plan) {
	return func(p *plan) {
		tiered(p)
		p.faults = faults
	}
}

// switched is topics whose tiering is switched off and on while nodes are away, and records that are deleted.
var switched = tieredWith(tierSwitch, killed, killed, started, electionStorm, electionStorm, wiped, recreated, recordsDeleted, storeFault)

// lossy is unclean elections and the loss of all disks.
func lossy(p *plan) {
	tieredWith(killed, killed, powerCut, started, split, split, mended, electionStorm, wiped, allDisksLost, storeFault)(p)
	for _, t := range p.topics {
		t.unclean, t.minISR = true, 1
	}
}

// rewound is metadata that goes back.
func rewound(p *plan) {
	tieredWith(pointersBack, started, started, started, electionStorm, electionStorm, storeFault)(p)
	p.troubles, p.pause = 12, 3*time.Second
}

// tieredTransactions is transactions on a tiered topic.
func tieredTransactions(p *plan) {
	transactional(p)
	tiered(p)
}

// rotting is records that go bad on a disk.
func rotting(p *plan) {
	tieredWith(decay, decay, killed, electionStorm, wiped, storeFault)(p)
	for _, t := range p.topics {
		t.rf = 3
	}
}

// scenario runs one seed.
type scenario func(seed uint64, verbose bool) outcome

func shaped(shape func(*plan)) scenario {
	return func(seed uint64, verbose bool) outcome { return simulate(seed, verbose, shape) }
}

// cloned starts a copy of a running cluster on the same store. The same seed gives the same disks and metadata, so the
// copy is a second world that takes its own way from some moment on. The original must lose nothing.
func cloned(seed uint64, verbose bool) outcome {
	return clonedAfter(seed, verbose, func(w, _ *world) { w.pass(w.between(0, 3*time.Second)) }) // the age of the backup
}

// clonedAfter is cloned with a first step, in which only one of the clusters may run.
func clonedAfter(seed uint64, verbose bool, first func(w, twin *world)) outcome {
	w, twin := newWorld(seed, verbose), newWorld(seed, false)
	defer twin.try(func() {})
	return w.try(func() {
		for _, x := range []*world{w, twin} {
			tieredWith(electionStorm, electionStorm, streamsCut)(&x.plan)
			x.begin()
			x.suffer(6)
		}
		twin.tiers.Store, twin.tiers.copy = w.tiers.Store, true
		*twin.rng = *rand.New(rand.NewPCG(seed, 5))
		first(w, twin)
		w.tracef("a copy of the cluster starts")
		before := w.log.Head().TierOwner().NewestMark()
		for end := w.now + 4*tierTiming.Delete; w.now < end; {
			twin.pass(50 * ms)
			w.pass(50 * ms)
		}
		if newest := w.log.Head().TierOwner().NewestMark(); newest.Sequence < before.Sequence+3 {
			w.stuck("the original writes no marks after number %d, so the copy could claim the store", newest.Sequence)
		}
		w.heal()
	})
}

// restored ends a cluster in the middle of its trouble, and gives its topics to an empty one.
func restored(seed uint64, verbose bool) outcome {
	old, w := newWorld(seed, false), newWorld(seed+1<<32, verbose)
	if seed%2 == 0 {
		transactional(&old.plan)
	}
	tieredWith(killed, started, split, mended, electionStorm, electionStorm, recordsDeleted, storeFault)(&old.plan)
	if old.plan.txns {
		old.plan.faults = []fault{killed, started, electionStorm, storeFault}
	}
	if o := old.try(func() { old.begin(); old.pass(2 * time.Second); old.suffer(10) }); o.fault != "" {
		return o
	}
	return w.try(func() {
		tieredWith(killed, started, electionStorm, wiped, storeFault)(&w.plan)
		w.plan.topics, w.plan.store, w.plan.clusterID = nil, old.tiers.Store, "new"
		old.tiers.SetFaults(simstore.Faults{})
		old.tiers.Settle()
		w.begin()
		w.takeOver(old)
		w.suffer(6)
		w.heal()
		for _, p := range w.ledger.order {
			if x := w.node(w.ledger.image(p).Leader).replica(p); x.LastStableOffset() != x.HighWatermark() {
				w.stuck("%s: a transaction of the old cluster hangs at offset %d", p, x.LastStableOffset())
			}
		}
	})
}

// recovered loses all nodes but one, whose logs and metadata are behind the store. Producers go on long before the claim.
func recovered(seed uint64, verbose bool) outcome {
	w := newWorld(seed, verbose)
	return w.try(func() {
		tieredWith(killed, started, started, electionStorm)(&w.plan)
		for _, t := range w.plan.topics {
			t.unclean, t.minISR = true, 1
		}
		w.begin()
		w.suffer(4)
		w.tiers.recoverFromOne()
		w.suffer(6)
		w.heal()
	})
}

// takeOver restores the topics of another world, and expects all batches that it has committed in the store.
func (w *world) takeOver(old *world) {
	w.plan.topics = old.plan.topics
	var pages []*partLedger
	for _, was := range old.ledger.order {
		if !was.t.internal {
			w.ledger.add(was.t, was.id.index, was.topicID)
			p, stored := w.ledger.order[len(w.ledger.order)-1], old.tiers.pages[was]
			p.acked, p.end, p.doubles, p.firstProducer = maps.Clone(stored.batches), stored.pointer.End, true, 2
			w.ledger.forget(p, max(was.start, stored.pointer.Start))
			if !stored.pointer.HasObjects() {
				p.end = 0 // the catalog may be older than the deletion
			}
			pages = append(pages, p)
		}
	}
	if _, err := w.tiers.operator().Restore(context.Background(), tier.RestoreRequest{Force: true}); err != nil {
		w.fail("restore: %v", err)
	}
	for _, p := range pages {
		w.clients(p)
	}
}

var tierScenarios = []struct {
	name string
	run  scenario
	met  func(tierStats) bool
}{
	{"store", shaped(tiered), func(s tierStats) bool { return s.remoteReads > 0 }},
	{"transactions", shaped(tieredTransactions), func(s tierStats) bool { return s.remoteReads > 0 }},
	{"switched", shaped(switched), func(s tierStats) bool { return s.swept > 0 }},
	{"lossy", shaped(lossy), func(s tierStats) bool { return s.restarts > 0 }},
	{"rotting", shaped(rotting), func(s tierStats) bool { return s.objects > 0 }},
	{"rewound", shaped(rewound), func(s tierStats) bool { return s.claims > 0 }},
	{"cloned", cloned, func(s tierStats) bool { return s.objects > 0 }},
	{"recovered", recovered, func(s tierStats) bool { return s.claims > 0 && s.restarts > 0 }},
	{"restored", restored, func(s tierStats) bool { return s.restarts > 0 }},
}

// TestTieredStorage: every record is read once and in order from either tier, and no aborted one. What a pointer has led to
// survives every loss of disks, no needed object is deleted, and in the end the store has nothing else.
func TestTieredStorage(t *testing.T) {
	n := *tierSeeds
	if testing.Short() {
		n = 1
	}
	for _, s := range tierScenarios {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			var all tierStats
			for seed := range testseed.Range(t, n) {
				o := s.run(seed, testseed.Replaying())
				all.add(o.stats.tier)
				printIfReplaying(o)
				if o.fails(seed, n) {
					t.Fatal(o.fault)
				}
			}
			if t.Logf("%+v", all); n > 1 && testseed.AreFixed() && !s.met(all) {
				t.Error("the runs did not meet what they are for")
			}
		})
	}
}

func TestTieredRunsRepeatThemselves(t *testing.T) {
	if a, b := simulate(1, false, switched), simulate(1, true, switched); a.effect != b.effect || a.events != b.events {
		t.Errorf("%d events with hash %x, then %d with %x", a.events, a.effect, b.events, b.effect)
	}
}
