package engine

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"millrace/internal/testkit/testseed"
)

// TestServiceGoesOnBesideDamage: what rots in WAL or checkpoint costs the logs that it hits. All others keep what they acknowledge from then on,
// through further crashes, and through repairs that are interrupted.
func TestServiceGoesOnBesideDamage(t *testing.T) {
	t.Parallel()
	hit, interrupted := 0, 0
	eachCheckSeed(t, func(t *testing.T, seed uint64) {
		s := newSim(t, seed)
		s.caching, s.tight, s.scarce = false, false, false
		rng := rand.New(rand.NewPCG(seed, 80))
		s.open()
		for range 5 {
			for range 100 {
				s.step()
				s.observe()
			}
			s.rest()
			s.crash()
			rotten := rng.IntN(2) == 0
			if rotten {
				s.log("rot: %v", s.rot(rng, "/logs/"))
				s.dropped = nil // some may come back
			}
			if rng.IntN(3) == 0 {
				interrupted += s.repair(rng.IntN(3))
			}
			e, err := Open(s.o)
			if err != nil {
				s.log("open: %v", err)
				s.disk.Kill()
				interrupted += s.repair(rng.IntN(3))
				if e, err = Open(s.o); err != nil {
					s.fatal("open after a repair: %v", err)
				}
			}
			s.e = e
			hit += s.verifyOthers(rotten)
		}
		s.e.release()
		s.disk.Kill()
	})
	t.Logf("%d logs damaged, %d repairs interrupted", hit, interrupted)
	if testseed.AreFixed() && (hit == 0 || interrupted == 0) {
		t.Error("nothing was damaged, or no repair interrupted")
	}
}

// rest lets the engine write down that all is flushed: what rots in the newest commits passes for a torn tail before.
func (s *sim) rest() {
	s.inside = true // nobody adds anything
	defer func() { s.inside = false }()
	for range 60 {
		s.clock = s.clock.Add(time.Second)
		s.e.Step()
		s.e.StepBackground()
		s.e.StepClock()
	}
	s.observe()
}

// repair runs until nothing interrupts it, after so many power cuts at most.
func (s *sim) repair(cuts int) (interrupted int) {
	for {
		if interrupted < cuts {
			s.disk.CutAfter(uint64(1+s.rng.IntN(60)), nil)
		}
		r, err := repairDir(context.Background(), s.o, true)
		if !s.disk.PowerIsOut() {
			s.disk.CutAfter(0, nil)
			if err != nil {
				s.fatal("repair: %v: %+v", err, r)
			}
			s.log("repaired: %v, lost %v", r.Actions, r.Lost)
			return interrupted
		}
		interrupted++
		s.disk.Crash(s.disk.RandomPolicy())
	}
}

// verifyOthers takes the logs out of the model that were damaged now, and compares all others with it.
func (s *sim) verifyOthers(rotten bool) (hit int) {
	r := s.e.Recovery()
	s.log("damage %v, quarantined %v, repaired %v", r.Damage, r.Quarantined, r.Repaired)
	for _, m := range slices.Clone(s.logs) {
		l := s.e.Log(m.id, m.partition)
		m.told = 0
		if rotten && (l == nil && r.SinceRepair || l != nil && (l.Quarantined() != "" || slices.Contains(r.Repaired, l))) {
			hit++
			s.forget(m)
			continue
		}
		k, st := s.match(m, l)
		if k < 0 && rotten && l != nil && refusesKeptDamage(l) {
			hit++
			s.forget(m)
			continue
		}
		if k < 0 {
			s.mismatch(m, l)
		}
		m.state, m.pending, m.cut = st, nil, nil
		if !st.exists {
			s.forget(m)
			continue
		}
		l.SetConfig(m.cfg)
		m.epoch = max(m.epoch, l.LeaderEpoch()) + 1
		m.state.producer = modelProducer{} // another one writes from now on
	}
	if err := s.e.ClearRepairNote(); err != nil {
		s.fatal("%v", err)
	}
	return hit
}

// refusesKeptDamage reports whether a log has damage in a kept file, which a start need not read, and refuses it to a consumer.
func refusesKeptDamage(l *Log) bool {
	return slices.ContainsFunc(damageOf(l), func(d Damage) bool {
		_, _, err := l.Read(ReadRequest{Offset: d.From, UpTo: d.To, MinOne: true, MayBlock: true, Verified: true}, nil)
		return strings.Contains(d.File, "/kept/") && errors.As(err, new(*CorruptionError))
	})
}
