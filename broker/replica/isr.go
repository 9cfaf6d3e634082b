package replica

import (
	"errors"
	"slices"
	"time"

	"millrace/engine/disabledrules"
	"millrace/raft"
)

// Lag says when a follower leaves the ISR.
type Lag struct {
	Time     time.Duration // replica.lag.time.max.ms
	Messages int64         // replica.lag.max.messages; 0 means no such limit
}

// messagesGrace is how long a follower may exceed Lag.Messages, so that a burst does not count as lag.
const messagesGrace = time.Second

// mayJoin reports whether a follower may join the ISR: it must have everything that is committed and everything from
// before the epoch, and no records that the leader has deleted. mu must be held.
func (p *Partition) mayJoin(r *followerProgress) bool {
	if disabledrules.EarlyJoin {
		return r.live && r.agreed
	}
	return r.live && r.agreed && !r.lost && !p.lead.recovering && r.stored >= max(p.hw.Load(), p.lead.epochStart) &&
		r.logStart >= p.log.LogStartOffset()
}

// mustLeave reports whether a follower must leave the ISR because it lags or lost records. mu must be held.
func (p *Partition) mustLeave(r *followerProgress, now time.Time, lag Lag) bool {
	end := p.log.AppendedEnd()
	r.keepPace(end, now)
	if lag.Messages > 0 && end-r.stored > lag.Messages {
		if r.behindSince.IsZero() {
			r.behindSince = now
		}
	} else {
		r.behindSince = time.Time{}
	}
	late := now.Sub(r.caughtUp) > lag.Time
	return r.lost || late || !r.behindSince.IsZero() && now.Sub(r.behindSince) > messagesGrace
}

// InSync reports whether the high watermark of a partition that this broker leads depends on a follower.
func (p *Partition) InSync(follower int32) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.role == leader && p.lead.inMaximalISR(follower)
}

// isrChange returns the change of the ISR that the leader must propose, if any. It sets rests if the partition is at rest; see restWatch.
func (p *Partition) isrChange(now time.Time, lag Lag, rests *int64) (c raft.ISRChangeV2, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.role != leader || p.lead.partitionEpoch < 0 {
		return c, false
	}
	l := p.lead
	keeps := p.set.stepDown != nil && p.set.stalls.keepsISR(p, lag)
	if l.proposing {
		return c, false
	}
	if l.pending == nil {
		if now.Before(l.notBefore) {
			return c, false
		}
		wanted := l.isr
		for i := range l.followers {
			r := &l.followers[i]
			in, behind := slices.Contains(l.isr, r.id), p.mustLeave(r, now, lag)
			switch {
			case in && behind && !keeps:
				r.ejected = true
				wanted = slices.DeleteFunc(slices.Clone(wanted), func(id int32) bool { return id == r.id })
			case !in && !behind && p.mayJoin(r): // a follower that lags would leave again at once
				wanted = append(slices.Clip(wanted), r.id)
			}
		}
		if slices.Equal(wanted, l.isr) && len(p.lost(wanted)) == 0 && !l.recovering && !l.fence && !l.mustEmptyELR() {
			*rests = p.restingEnd()
			return c, false
		}
		l.pending, l.members = wanted, make([]raft.ISRMember, 0, len(wanted))
		for _, id := range wanted {
			m := raft.ISRMember{ID: id, BrokerEpoch: p.set.brokerEpoch.Load()}
			if r := l.follower(id); r != nil {
				m.BrokerEpoch = r.brokerEpoch
			}
			l.members = append(l.members, m)
		}
	}
	// A proposal with an unknown outcome is repeated, because it is compare-and-set.
	l.proposing = true
	c = raft.ISRChangeV2{
		ISRChange: raft.ISRChange{TopicID: p.TopicID, Partition: p.Index, LeaderEpoch: p.epoch, PartitionEpoch: l.partitionEpoch},
		Recovered: l.recovering, Lost: p.lost(l.pending),
	}
	if p.set.level.Load() >= uint32(raft.WitnessLevel) {
		c.Flushed = p.log.DurableEnd()
	}
	// These are the broker epochs from when the ISR was chosen. Other processes may have registered since (KIP-903).
	c.ISR = slices.Clone(l.members)
	return c, true
}

// supportsLostReplicas reports whether the finalized metadata level supports the lost-replicas field.
func (p *Partition) supportsLostReplicas() bool { return p.set.level.Load() >= uint32(raft.LostLevel) }

// lost returns the followers outside an ISR that lack acknowledged records, but that the metadata would still elect.
// mu must be held.
func (p *Partition) lost(isr []int32) (ids []int32) {
	l := p.lead
	if !p.supportsLostReplicas() {
		return nil
	}
	for i := range l.followers {
		if r := &l.followers[i]; r.lost && l.mayLead(r.id) && !slices.Contains(isr, r.id) {
			ids = append(ids, r.id)
		}
	}
	return ids
}

// isrChanged processes the outcome of a proposed change. Until an image shows it, both ISRs limit the high watermark.
func (p *Partition) isrChanged(c *raft.ISRChangeV2, code raft.Code, known bool, now time.Time) {
	p.mu.Lock()
	if p.role != leader || p.epoch != c.LeaderEpoch {
		p.mu.Unlock()
		return
	}
	l := p.lead
	l.proposing = false
	if l.partitionEpoch != c.PartitionEpoch {
		p.mu.Unlock()
		return // an image has arrived before the answer
	}
	switch {
	case !known:
		// The proposal and each of its repetitions may be applied at any later time.
		for _, id := range l.pending {
			if !slices.Contains(l.unconfirmed, id) {
				l.unconfirmed = append(l.unconfirmed, id)
			}
		}
	case code == raft.IneligibleReplica || code == raft.InvalidCommand:
		l.pending, l.notBefore = nil, now.Add(refusedPause)
		l.fence = l.unconfirmed != nil
	}
	p.settleAndUnlock(false)
}

const refusedPause = 300 * time.Millisecond

// pokeISR requests a call of ISRChanges.
func (s *Set) pokeISR() {
	s.rests.disturbed.Store(true)
	select {
	case s.isrPoke <- struct{}{}:
	default:
	}
}

// ISRPoke returns a channel that is readable when ISRChanges should be called.
func (s *Set) ISRPoke() <-chan struct{} { return s.isrPoke }

// Limits of one command, which must not exceed 1 MiB: its changes, and the members of their ISRs.
const (
	maxISRChanges = 5000
	maxISRMembers = 30_000
)

// ISRChanges checks the partitions that this broker leads, and returns the changes to propose in one
// AlterPartitionsV2. The caller must pass the outcome to ISRChanged; these partitions return no changes before. A
// pause of this process does not count as lag of the followers.
func (s *Set) ISRChanges(now time.Time) []raft.ISRChangeV2 {
	lag := s.lag()
	leased, passed := s.leaseValid(), time.Duration(0)
	switch gap := now.Sub(s.lastLook); {
	case s.lastLook.IsZero():
	case gap > lag.Time/4:
		s.eachPartition(func(p *Partition) bool { p.discountPause(gap); return true })
		s.lastLook = now
	case leased:
		passed = gap
	}
	led := s.led()
	s.rests.begin(led, s.lastLook, s.stalls.clock)
	s.stalls.begin(passed)
	s.lastLook = now
	var out []raft.ISRChangeV2
	members := 0
	for i, p := range led {
		if len(out) >= maxISRChanges || members >= maxISRMembers {
			s.pokeISR() // the others must not wait for the next regular look
			break
		}
		if s.rests.skips(i) {
			continue
		}
		if c, ok := p.isrChange(now, lag, &s.rests.ends[i]); ok {
			out, members = append(out, c), members+len(c.ISR)
		}
	}
	if s.stepDown != nil {
		s.stalls.overdue = s.stalls.overdue && leased
		if s.stalls.overdue {
			at := now // a copy, so that other passes do not allocate
			s.stalls.steppedDown.Store(&at)
		}
		s.stepDown(s.stalls.blamed())
	}
	return out
}

// discountPause moves the times of the followers by a pause of this process.
func (p *Partition) discountPause(gap time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.role != leader {
		return
	}
	for i := range p.lead.followers {
		r := &p.lead.followers[i]
		r.caughtUp, r.targetAt = r.caughtUp.Add(gap), r.targetAt.Add(gap)
		if !r.behindSince.IsZero() {
			r.behindSince = r.behindSince.Add(gap)
		}
	}
}

// ISRChanged processes the outcome of the changes of one command; err means that there was no answer.
func (s *Set) ISRChanged(changes []raft.ISRChangeV2, res raft.Result, err error) {
	if errors.Is(err, raft.ErrClosed) {
		return
	}
	for i := range changes {
		c := &changes[i]
		t := s.TopicByID(c.TopicID)
		if t == nil {
			continue
		}
		p := t.Partition(c.Partition)
		if p == nil {
			continue
		}
		code := res.Code
		if err == nil && i < len(res.Items) {
			code = res.Items[i].Code
		}
		if err == nil && code == raft.OK {
			s.countISRChange(p, c)
		}
		p.isrChanged(c, code, err == nil, s.now())
	}
}

func (s *Set) countISRChange(p *Partition, c *raft.ISRChangeV2) {
	p.mu.Lock()
	before := 0
	if p.role == leader {
		before = len(p.lead.isr)
	}
	p.mu.Unlock()
	switch {
	case len(c.ISR) < before:
		s.shrinks.Add(1)
	case len(c.ISR) > before:
		s.expands.Add(1)
	}
}
