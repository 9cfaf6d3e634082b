package sim

import (
	"testing"
	"time"

	"millrace/broker/replica"
	"millrace/internal/testkit/testseed"
	"millrace/raft/metadata"
)

// tailOfAReplacedLeader lets the candidate lose a cached record that a witness has flushed. A replica outside the ELR has a record of a
// newer epoch at that offset, so both logs continue the candidate's. No disk is faulty. A write that is in flight at a kill may land, so
// disputed reports whether the seed has led to these logs.
func tailOfAReplacedLeader(seed uint64, level uint16) (o outcome, disputed bool) {
	w := newWorld(seed, testseed.Replaying())
	w.plan = plan{
		nodes: 6, lag: replica.Lag{Time: time.Minute}, controller: w.plan.controller, recordBytes: 20, compares: true, outage: true, punctual: true, level: level,
		topics: []*topicPlan{{name: "t", partitions: 1, rf: 3, minISR: 2, replicas: []int32{4, 5, 6}, caching: true}},
	}
	o = w.try(func() {
		w.begin()
		p, witness, candidate, replaced := w.ledger.order[0], w.node(4), w.node(5), w.node(6)
		end := func(n *node) int64 { return n.replica(p).Log().DurableEnd() }
		strong := w.producers[0]
		weak := &producer{w: w, p: p, id: int64(weakProducers + p.number), acks: 1, inflightMax: 1, meta: clientView{metadata.NoLeader, -1}, lines: lines{}, next: 900_000, stopped: true}
		w.pass(time.Second)
		w.stopProducers(true)
		w.await("equal logs", func() bool {
			return w.quiet() && min(end(witness), end(candidate), end(replaced)) == witness.replica(p).HighWatermark()
		})
		old := end(witness)

		// The witness leads, and flushes r1 alone. The next leader flushes r2 alone, and is killed.
		w.cut(witness, []*node{candidate, replaced}, true, true)
		w.cut(replaced, []*node{candidate}, true, true)
		strong.queue = append(strong.queue, strong.make())
		w.await("r1 on the witness", func() bool { return end(witness) > old })
		w.makeLeader(p, replaced)
		weak.queue = append(weak.queue, weak.make())
		w.await("r2 on the next leader", func() bool { weak.produce(); return end(replaced) > old && len(weak.queue) == 0 })
		replaced.crash(false)

		// The witness leads again, but does not flush the start of its epoch. The candidate acknowledges r1 from memory.
		witness.stallDisk(time.Minute)
		candidate.stallDisk(time.Minute)
		w.net.mend()
		w.log.Commit(metadata.FenceBroker{ID: replaced.id, BrokerEpoch: replaced.epoch, ControllerEpoch: w.log.Head().Controller.Epoch})
		w.await("the acknowledgement of r1", func() bool { return p.end > old })
		r1 := p.acked[old]

		// Both are killed. The candidate returns first, and the witness last.
		for _, n := range []*node{witness, candidate} {
			n.crash(false)
			n.stallDisk(0)
		}
		w.await("no leader", func() bool { return w.ledger.image(p).Elected() == metadata.NoLeader })
		for _, n := range []*node{candidate, replaced, witness} {
			n.start()
			w.await("its return", func() bool { return w.log.Head().Live(n.id) && n.replica(p) != nil })
		}
		disputed = end(candidate) == old && witness.replica(p).Log().LastEpoch() < replaced.replica(p).Log().LastEpoch()

		// The ledger excuses an accepted loss if the winner's log is long enough, whatever records it has.
		w.await("a leader", func() bool { return witness.leads(p) || candidate.leads(p) || replaced.leads(p) })
		if p.acked[old] != r1 {
			w.fail("node %d leads without r1, which the witness has flushed", w.ledger.image(p).Leader)
		}
		w.stopProducers(false)
		w.heal()
	})
	return o, disputed
}

func TestTailOfAReplacedLeaderBeatsNoWitness(t *testing.T) {
	for _, level := range []uint16{metadata.RecoveryLevel - 1, metadata.MaxLevel} {
		for seed, disputes := uint64(1), 0; disputes < 2; seed++ {
			if seed > 50 {
				t.Fatalf("level %d: only %d seeds lead to a dispute", level, disputes)
			}
			o, disputed := tailOfAReplacedLeader(seed, level)
			if printIfReplaying(o); o.fault != "" {
				t.Errorf("level %d, seed %d: %s", level, seed, o.fault)
			}
			if disputed {
				disputes++
			}
		}
	}
}
