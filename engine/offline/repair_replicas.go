package offline

import (
	"errors"
	"fmt"
	"slices"
)

// ErrLastCopy means that a repair would truncate a replica although no other one is known to have its records. Nothing was changed.
var ErrLastCopy = errors.New("no other replica is known to have the intact records behind the damage")

// ErrNotNamed means that a repair cannot leave a partition as it is, although the operator has not named it and it has no other
// replica. That happens after damage in the WAL, which all logs of a shard share. Nothing was changed.
var ErrNotNamed = errors.New("it would lose records too, and is not named")

func (r *repair) named(st *checkedState) bool {
	return r.o.Named == nil || r.o.Named(st.Topic, st.Partition)
}

func (r *repair) replicated(st *checkedState) bool {
	if r.o.OnlyCopy && r.named(st) {
		return false
	}
	return r.o.Replicated != nil && r.o.Replicated(st.TopicID, st.Partition)
}

// leaves reports whether the damaged segments of a log stay for the running cluster to heal. That is impossible without the file of
// the active segment, because each opening quarantines the log.
func (r *repair) leaves(c *checker, st *checkedState) bool {
	return len(st.Lost) > 0 && (!r.named(st) || r.o.Heals && r.replicated(st)) && !c.inPlace.lacksActive(st)
}

// endsAtDamage reports whether a log must end where its segments are damaged. A follower fetches only what follows its
// end, so the cluster would take a replica with a hole for complete.
func (r *repair) endsAtDamage(st *checkedState) bool {
	return len(st.Lost) > 0 && r.replicated(st) && !r.left[st.LogID]
}

// unsolved returns the problems of a check, except those of the segments that the repair leaves.
func (r *repair) unsolved(c *checker) (list []Problem) {
	left := map[string]bool{"": len(r.left) > 0} // a problem of a kept file may name no log
	for id, st := range c.logs {
		if r.left[id] {
			left[st.Name()] = true
		} else if len(st.damaged) > 0 {
			return c.report.Problems
		}
	}
	for i, p := range c.report.Problems {
		if i < c.ofSegments[0] || i >= c.ofSegments[1] || !left[p.Log] || c.bad.index[c.x.path(p.File)] {
			list = append(list, p)
		}
	}
	return list
}

// refuseUnnamed returns ErrNotNamed if the plan gives up the only copy of records of a partition that is not named.
func (r *repair) refuseUnnamed(c *checker) error {
	for _, l := range r.report.Lost {
		if st := c.logs[l.LogID]; st != nil && l.Topic != "" && !r.named(st) && !r.replicated(st) {
			return fmt.Errorf("%s: %w", st.Name(), ErrNotNamed)
		}
	}
	return nil
}

// refuseLastCopy returns ErrLastCopy if the plan gives up records that may be nowhere else.
func (r *repair) refuseLastCopy(c *checker) error {
	i := slices.IndexFunc(r.report.Lost, func(l LostRange) bool {
		vouched := r.o.Named != nil && !r.o.Heals && r.o.Named(l.Topic, l.Partition) // the operator asks for its truncation
		return l.Elsewhere && !vouched && r.o.LastCopy != nil && r.o.LastCopy(c.logs[l.LogID].TopicID, l.Partition)
	})
	if i < 0 {
		return nil
	}
	return fmt.Errorf("%s-%d: %w", r.report.Lost[i].Topic, r.report.Lost[i].Partition, ErrLastCopy)
}
