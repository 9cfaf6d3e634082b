package replica

import (
	"sync/atomic"
)

// ReadState is what a consumer finds in a partition at one moment.
type ReadState struct {
	HighWatermark, LastStableOffset int64

	changes uint32 // registrations.changes at that moment

	Leads bool
	// OutOfSync is set if the metadata has this replica outside the ISR, where consumers would wait for records that other replicas have.
	OutOfSync bool
	// Steady is set if no change of the state can pass without a mark. It is not set for a follower that is outside the ISR, or
	// has not agreed with its leader yet.
	Steady bool
}

// BeginRead is CheckReader, and also returns the state for Register.
func (p *Partition) BeginRead(currentEpoch int32) (ReadState, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	leads := p.state == leading
	return ReadState{
		HighWatermark: p.hw.Load(), LastStableOffset: p.LastStableOffset(), changes: p.registered.changes,
		Leads: leads, OutOfSync: p.standing != inISR, Steady: leads || p.state == replicating && p.standing == inISR,
	}, p.checkEpoch(currentEpoch, true)
}

// InSyncHave reports whether this broker leads, and knows that all in-sync followers have the records below an offset. Their
// progress causes no mark unless it moves the high watermark.
func (p *Partition) InSyncHave(offset int64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.state == leading && max(p.lead.LeastStoredInSync(), p.log.LocalStart()) >= offset
}

// Marker is told that a partition has changed.
type Marker interface {
	// Mark is called with the partition's lock held, and may take only a lock that is the last in every order. It returns
	// a waiter that the partition calls after it has unlocked, or nil.
	Mark() ProgressWaiter
}

// Registration is a Marker's place in the list of one partition. The zero value is not registered. One goroutine at a time may
// pass it to Register or cancel it, and it must not be copied while it is registered.
type Registration struct {
	in atomic.Pointer[Partition] // nil unless it is registered; that partition's lock guards the other fields

	next   *Registration
	link   **Registration // the pointer that leads to it
	marker Marker
}

// Register makes the partition call m.Mark once, at its next change: a move of the high watermark, the last stable offset or the
// log start, a change of the role, the epoch, the ISR or the brokers, the partition's removal, or WakeWatchers. With stableOnly, a
// move of the high watermark alone does not count. The mark ends the registration, so that further changes cost nothing.
//
// Register returns false if the partition has changed since BeginRead returned seen. r may be registered already, anywhere.
func (p *Partition) Register(r *Registration, m Marker, seen ReadState, stableOnly bool) bool {
	if r.in.Load() != p {
		r.Cancel()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	list, moved := &p.registered.all, p.hw.Load() != seen.HighWatermark
	if stableOnly {
		list, moved = &p.registered.stable, p.LastStableOffset() != seen.LastStableOffset
	}
	return !moved && p.link(list, r, m, seen)
}

// RegisterBehind is Register for a consumer that has records left, and so gains nothing from new ones: neither a move of the high
// watermark nor one of the last stable offset counts.
func (p *Partition) RegisterBehind(r *Registration, m Marker, seen ReadState) bool {
	if r.in.Load() != p {
		r.Cancel()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.link(&p.registered.behind, r, m, seen)
}

// link puts r into a list, unless there was a change since seen. mu must be held.
func (p *Partition) link(list **Registration, r *Registration, m Marker, seen ReadState) bool {
	if p.registered.changes != seen.changes {
		return false
	}
	if r.link != nil {
		r.unlink()
	}
	r.next, r.link, r.marker = *list, list, m
	if r.next != nil {
		r.next.link = &r.next
	}
	*list = r
	r.in.Store(p)
	return true
}

// Cancel ends a registration, if it has not ended. When it returns, the partition no longer uses r or its Marker.
func (r *Registration) Cancel() {
	p := r.in.Load()
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if r.link != nil {
		r.unlink()
	}
}

// unlink removes r from its list. Clearing r.in comes last, because the owner may reuse r without a lock from then on.
func (r *Registration) unlink() {
	if *r.link = r.next; r.next != nil {
		r.next.link = r.link
	}
	r.next, r.link, r.marker = nil, nil, nil
	r.in.Store(nil)
}

// registrations are the lists of a partition. Partition.mu guards them.
type registrations struct {
	all, stable, behind *Registration
	changes             uint32 // counts the changes other than moves of the high watermark and the last stable offset
	changed             bool   // there was one since the last call of mark
}

// noteChange records a change that every consumer must see. The caller must unlock with unlockAndAnswer.
func (l *registrations) noteChange() { l.changes, l.changed = l.changes+1, true }

// mark marks and ends the registrations that a change or a move concerns, and appends their waiters to woken.
func (l *registrations) mark(moved, stableMoved bool, woken []ProgressWaiter) []ProgressWaiter {
	if moved || l.changed {
		woken = markAll(&l.all, woken)
	}
	if stableMoved || l.changed {
		woken = markAll(&l.stable, woken)
	}
	if l.changed {
		woken = markAll(&l.behind, woken)
	}
	l.changed = false
	return woken
}

func markAll(list **Registration, woken []ProgressWaiter) []ProgressWaiter {
	for r := *list; r != nil; r = *list {
		if w := r.marker.Mark(); w != nil {
			woken = append(woken, w)
		}
		r.unlink()
	}
	return woken
}
