package replica

import (
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"millrace/engine/disabledrules"
)

// A leader gives up in two cases in which its followers store nothing:
//
//   - The broker is cut off from the controller. The followers may have a new leader, so acks=all is refused and producers
//     look for it. Followers that still confirm records keep acks=all working without a lease.
//   - The broker has its lease, and the controller hears the followers. The fault is then more likely here than in several
//     other nodes at once, so the broker asks to be fenced instead of shrinking the ISR to itself.

// commitPatience is how long the high watermark of a leader without a lease may stand still before acks=all is refused.
const commitPatience = time.Second

// commitWatch observes the high watermark of a leader without a lease.
type commitWatch struct {
	waits   bool // records above hw have been waiting since the time in since
	hw      int64
	since   int64 // in nanoseconds of the Set's clock
	refuses bool  // acks=all is refused
}

// watchCommits decides whether a leader refuses acks=all. mu must be held.
func (p *Partition) watchCommits(now int64, leased, cutOff bool) (refuses bool) {
	l, w := p.lead, &p.lead.commits
	if leased {
		*w = commitWatch{}
		return false
	}
	if hw := p.hw.Load(); !w.waits || hw != w.hw {
		*w = commitWatch{waits: hw < p.log.AppendedEnd(), hw: hw, since: now}
	}
	stuck := w.waits && now-w.since >= int64(commitPatience) || len(l.isr) < l.minISR
	replaceable := slices.ContainsFunc(l.followers, func(r followerProgress) bool { return r.live && (l.mayLead(r.id) || l.unclean) })
	w.refuses = cutOff && stuck && replaceable && !disabledrules.WaitForFollowers
	return w.refuses
}

// stallMin is the shortest stall that makes a broker ask to be fenced. The controller has fenced dead followers by then.
const stallMin = 3 * time.Second

// rejoinPause is how long a broker that has stepped down refuses new streams of partitions that can do without it. It has all
// committed records, so it would rejoin their ISRs without copying anything, and stall them again. After the pause the
// producers have found the new leaders, and it has to catch up.
const rejoinPause = 2 * time.Second

var errSteppedDown = errors.New("the broker has just handed over its leaderships, and follows again in a moment")

// stallWatch finds the partitions whose in-sync followers have all stalled. Only ISRChanges uses it, except for steppedDown.
type stallWatch struct {
	// clock is the time for which this process has run with a lease. Other times say nothing about the followers.
	clock time.Duration
	// stalled has the followers of such partitions in this pass, before those of the last pass. One follower alone proves
	// nothing about its leader.
	stalled, before map[int32]bool
	overdue         bool // in this pass, one of these partitions would have shrunk its ISR

	steppedDown atomic.Pointer[time.Time] // when the broker last asked to be fenced
}

// justSteppedDown reports whether this broker has asked to be fenced within rejoinPause.
func (w *stallWatch) justSteppedDown(now time.Time) bool {
	at := w.steppedDown.Load()
	return at != nil && now.Sub(*at) < rejoinPause
}

// begin starts a pass over the partitions. passed is the time with a lease since the last one.
func (w *stallWatch) begin(passed time.Duration) {
	w.clock += passed
	w.before, w.stalled, w.overdue = w.stalled, nil, false
}

// blamed returns the stalled followers if the broker should ask to be fenced, else nil.
func (w *stallWatch) blamed() []int32 {
	if !w.overdue {
		return nil
	}
	return slices.Sorted(maps.Keys(w.before))
}

// keepsISR reports whether a leader must not remove followers that lag, because its own broker seems to be at fault. A
// follower that is only slow does not count: a new leader would lack all that it has not copied. mu must be held.
func (w *stallWatch) keepsISR(p *Partition, lag Lag) bool {
	l, end := p.lead, p.log.AppendedEnd()
	all, shortest, limit := len(l.isr) > 1, w.clock, lag.Time
	for i := range l.followers {
		r := &l.followers[i]
		if !r.watched || r.stored >= end || r.stored != r.seenStored {
			r.watched, r.seenStored, r.storedAt, r.ejected = true, r.stored, w.clock, false
		}
		r.ejected = r.ejected && r.live && !r.lost
		if !slices.Contains(l.isr, r.id) {
			continue
		}
		all, shortest = all && r.live && !r.lost, min(shortest, w.clock-r.storedAt)
		if !r.behindSince.IsZero() {
			limit = min(limit, messagesGrace)
		}
	}
	if !all || shortest < limit/2 || disabledrules.LeadAlone {
		return false
	}
	if w.stalled == nil {
		w.stalled = map[int32]bool{}
	}
	for _, id := range l.isr {
		if id != p.set.nodeID {
			w.stalled[id] = true
		}
	}
	// One fault can stall the followers in turn: one that got the last batch seems well until the removal of another lets the
	// producers go on. So removed followers count too, unless the leader can serve acks=all alone.
	for i := range l.followers {
		if r := &l.followers[i]; r.ejected && l.minISR > 1 {
			w.stalled[r.id] = true
		}
	}
	if len(w.before) < 2 {
		return false
	}
	w.overdue = w.overdue || shortest >= max(limit, stallMin)
	return true
}
