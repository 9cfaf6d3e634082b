package replica

import "millrace/internal/disabledrules"

// The log of a topic with write.caching acknowledges records from memory (engine.Log.AckEnd). A replica makes use of that only where
// other replicas have the records too, or where the topic has no other replica.

// AckEnd returns the end of the records that this replica may acknowledge to its leader. Outside the ISR these are the flushed ones:
// the change of the ISR may end a reassignment, which deletes other copies.
func (p *Partition) AckEnd() int64 {
	if disabledrules.AckBeforeFlush {
		return p.log.AppendedEnd()
	}
	end, flushed := p.log.AckEnd(), p.log.DurableEnd()
	if end <= flushed || disabledrules.JoinFromMemory {
		return end
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.standing != inISR {
		return flushed
	}
	return end
}

// ownEnd returns the end of the records that the leader counts as its own for the high watermark. The last in-sync copy of a
// replicated partition is flushed first. mu must be held.
func (p *Partition) ownEnd() int64 {
	if p.isLastCopy() {
		return p.log.DurableEnd()
	}
	return p.log.AckEnd()
}

// isLastCopy reports whether this leader has followers, and none of them is in the ISR. mu must be held.
func (p *Partition) isLastCopy() bool {
	return len(p.lead.ISR()) == 1 && p.lead.HasFollowers() && !disabledrules.LastCopyCached
}

// Flushed returns end, or the end of the flushed records if that is lower. The partition's watchers are then called after the next
// flush. It is for callers that store something about records, which a crash must not give other contents.
func (p *Partition) Flushed(end int64) int64 {
	if end <= p.log.DurableEnd() {
		return end
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.due.awaitsFlush = true
	return min(end, p.log.DurableEnd())
}
