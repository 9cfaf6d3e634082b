package history

import "time"

// pauses measures how long partitions acknowledge nothing with acks=all. Only the time between faults counts.
type pauses struct {
	calm    time.Duration // the time without a fault until since
	since   time.Duration
	faulty  bool
	ackedAt map[Where]time.Duration // in the time without a fault
}

func (p *pauses) add(e *Event) {
	switch {
	case e.Kind == Begin || e.Kind == End:
		p.calm, p.since, p.faulty = p.calmAt(e.At), e.At, e.Kind == Begin
	case e.Kind == Ack && e.Acks != One:
		if p.ackedAt == nil {
			p.ackedAt = map[Where]time.Duration{}
		}
		p.ackedAt[e.Where] = p.calmAt(e.At)
	}
}

func (p *pauses) calmAt(now time.Duration) time.Duration {
	if p.faulty {
		return p.calm
	}
	return p.calm + now - p.since
}

// at returns the length of a partition's pause, or 0 before its first acknowledgement.
func (p *pauses) at(w Where, now time.Duration) time.Duration {
	if last, ok := p.ackedAt[w]; ok {
		return p.calmAt(now) - last
	}
	return 0
}
