package progress

import (
	"maps"
	"slices"
	"time"

	"millrace/internal/disabledrules"
)

// stallMin is the shortest stall that makes a broker ask to be fenced. The controller has fenced dead followers by then.
const stallMin = 3 * time.Second

// Stalls finds the partitions of a broker whose in-sync followers have all stalled. The zero value is ready for Begin.
type Stalls struct {
	// clock is the time for which this process has run with a lease. Other times say nothing about the followers.
	clock time.Duration
	// stalled has the followers of such partitions in this pass, before those of the last pass. One follower alone proves
	// nothing about its leader.
	stalled, before map[int32]bool
	overdue         bool // in this pass, one of these partitions would have shrunk its ISR
}

// Clock returns the time for which this process has run with a lease.
func (s *Stalls) Clock() time.Duration { return s.clock }

// Begin starts a pass over the partitions. passed is the time with a lease since the last one.
func (s *Stalls) Begin(passed time.Duration) {
	s.clock += passed
	s.before, s.stalled, s.overdue = s.stalled, nil, false
}

// Blamed returns the stalled followers if the broker should ask to be fenced after this pass, else nil.
func (s *Stalls) Blamed() []int32 {
	if !s.overdue {
		return nil
	}
	return slices.Sorted(maps.Keys(s.before))
}

// observe adds a partition to the pass, and reports whether the fault seems to be the leader's, which must then not remove followers that
// lag. A follower that is only slow does not count as stalled: a new leader would lack all that it has not copied. Nor does one that
// has said why it stores nothing.
func (s *Stalls) observe(l *Leader, end int64, lag Lag) (leaderSuspected bool) {
	for i := range l.followers {
		f := &l.followers[i]
		f.times.observeStall(f.stored, end, f.refuses || !f.sound() && !slices.Contains(l.isr, f.id), s.clock)
	}
	length, limit, all := l.commonStall(s.clock, lag)
	if !all || length < limit/2 || disabledrules.LeadAlone {
		return false
	}
	if s.addStalled(l, length, limit); len(s.before) < 2 {
		return false
	}
	s.overdue = s.overdue || length >= max(limit, stallMin)
	return true
}

// commonStall returns for how long no in-sync follower has stored anything, and the time after which the first one would leave
// the ISR. all is false if there is no such follower, or if one of them is known to have a fault of its own. The ELR stands in for the
// ISR of a leader that is alone and cannot commit.
func (l *Leader) commonStall(clock time.Duration, lag Lag) (length, limit time.Duration, all bool) {
	successors := l.isr
	if len(l.isr) == 1 && l.BelowMinISR() {
		successors = l.elr
	}
	length, limit, all = clock, lag.Time, l.any(func(f *Follower) bool { return slices.Contains(successors, f.id) })
	for i := range l.followers {
		f := &l.followers[i]
		if !slices.Contains(successors, f.id) {
			continue
		}
		all, length = all && f.sound(), min(length, clock-f.times.storedAt)
		if f.times.exceedsMessages() {
			limit = min(limit, messagesGrace)
		}
	}
	return length, limit, all
}

// addStalled records the followers of a partition that have stalled, in the ISR or not. length and limit are those of commonStall.
//
// One fault can stall the followers in turn: one that got the last batch seems well until the removal of another lets the
// producers go on. So a much earlier stall counts too, unless the leader can serve acks=all alone.
func (s *Stalls) addStalled(l *Leader, length, limit time.Duration) {
	if s.stalled == nil {
		s.stalled = map[int32]bool{}
	}
	for i := range l.followers {
		f := &l.followers[i]
		own := s.clock - f.times.storedAt
		if slices.Contains(l.isr, f.id) || own >= limit/2 && (own <= length+limit/2 || l.minISR > 1) {
			s.stalled[f.id] = true
		}
	}
}
