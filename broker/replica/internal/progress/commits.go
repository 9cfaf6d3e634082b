package progress

import "time"

// commitPatience is how long the high watermark of a leader without a lease may stand still before acks=all is refused.
const commitPatience = time.Second

// commitWatch observes the high watermark of a leader without a lease.
type commitWatch struct {
	waits   bool // records above hw have been waiting since the time in since
	hw      int64
	since   int64 // in nanoseconds
	refuses bool  // acks=all is refused
}

// WatchCommits decides RefusesAcksAll. now is in nanoseconds. cutOff means that the cluster may be going on without this broker.
func (l *Leader) WatchCommits(hw, end, now int64, leased, cutOff bool) {
	w := &l.commits
	if leased {
		*w = commitWatch{}
		return
	}
	if !w.waits || hw != w.hw {
		*w = commitWatch{waits: hw < end, hw: hw, since: now}
	}
	stuck := w.waits && now-w.since >= int64(commitPatience) || len(l.isr) < l.minISR
	replaceable := l.any(func(f *Follower) bool { return f.standing == serving && (l.MayLead(f.id) || l.unclean) })
	w.refuses = cutOff && stuck && replaceable
}

// RefusesAcksAll reports whether the leader was cut off at the last WatchCommits and committed nothing, while another replica
// may lead.
func (l *Leader) RefusesAcksAll() bool { return l.commits.refuses }
