package replica

import (
	"errors"
	"maps"
	"slices"

	"millrace/engine"
	"millrace/engine/dirs"
	"millrace/internal/disabledrules"
	"millrace/raft"
)

// A log that was read from the disk may lack its last records without any sign of that: a damaged last commit looks like an
// unfinished one, and a disk may have lost whole writes. The metadata would elect such a replica all the same. A log that
// has acknowledged records from memory is likely to lack some after a crash: it is in doubt (engine.Log.InDoubt) while it is uncompared.
//
// Invariant: a replica is uncompared from the opening of its log until it has caught up with a leader, or until Set.Compared. If it
// is elected before that, it has no role and its log stays as it is. Package compare decides how it goes on.

// comparison is the state of an uncompared replica. Partition.mu guards it.
type comparison struct {
	due bool
	// newcomer means that this process has created the replica, which has not been in the ISR or ELR yet.
	newcomer bool
	// followed means that a leader's stream has agreed with the log.
	followed bool
	// yields means that the replica may have let another one into its ISR, to hand the lead to it. Its own place in the ISR then
	// proves nothing, until its log reaches epoch and end.
	yields bool
	epoch  int32
	end    int64
}

// uncomparedSet has the uncompared replicas that were elected. Set.applying guards elected.
type uncomparedSet struct {
	enabled bool
	elected map[dirs.Key]*Partition // may have replicas that were replaced or deposed since
	poke    chan struct{}
}

// noteComparison ends the comparison of a replica if an image makes it needless, and reports whether it is still due. mu must be held.
func (p *Partition) noteComparison(rp *raft.Partition) (due bool) {
	c, self := &p.comparison, p.set.nodeID
	c.newcomer = c.newcomer && !p.electable
	switch {
	case !c.due:
	case rp.Recovering && rp.Leader == self, disabledrules.LeadUncompared:
		c.due = false // an unclean election has chosen this log
	case len(rp.Replicas) == 1 && rp.Leader == self:
		c.due = p.log.InDoubt() && rp.UncleanEpoch != rp.LeaderEpoch // there is no other log, but the metadata must learn of a loss
	case p.outside:
		c.yields = false
	case c.yields:
		epoch := p.log.LastEpoch()
		c.due = epoch < c.epoch || epoch == c.epoch && p.log.AppendedEnd() < c.end
	case rp.Leader != self && c.followed:
		c.due = false // the registration has removed it from the ISR, so a leader has admitted it since
	}
	if !c.due {
		p.log.EndDoubt()
	}
	return c.due
}

// Newcomer reports whether this process has created the replica, and no image has had it in the ISR or ELR since. What the metadata has
// said of this broker's replica before was about another log.
func (p *Partition) Newcomer() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.comparison.newcomer
}

// awaitComparison takes the role of an uncompared replica that was elected in an epoch.
func (p *Partition) awaitComparison(epoch int32) {
	p.transitionMu.Lock()
	defer p.transitionMu.Unlock()
	p.resign(ErrNotLeader, false)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.epoch = max(p.epoch, epoch) // refuses the streams of earlier leaders
}

// add notes that an image has an uncompared replica as leader.
func (u *uncomparedSet) add(p *Partition) {
	u.elected[p.key()] = p
	select {
	case u.poke <- struct{}{}:
	default:
	}
}

// UncomparedPoke returns a channel that is readable when the result of Uncompared, or the metadata of one of its partitions, has changed.
func (s *Set) UncomparedPoke() <-chan struct{} { return s.uncompared.poke }

// Uncompared returns the uncompared replicas that the applied image has as leaders, and that image. It waits for an Apply in progress.
func (s *Set) Uncompared() (img *raft.Image, elected []*Partition) {
	s.applying.Lock()
	defer s.applying.Unlock()
	for _, k := range slices.SortedFunc(maps.Keys(s.uncompared.elected), dirs.Key.Compare) {
		if p := s.uncompared.elected[k]; s.awaitsComparison(p) {
			elected = append(elected, p)
		} else {
			delete(s.uncompared.elected, k)
		}
	}
	return s.last, elected
}

// awaitsComparison reports whether only its comparison keeps a replica from leading. applying must be held.
func (s *Set) awaitsComparison(p *Partition) bool {
	rp := s.last.TopicByID(p.TopicID).Partition(p.Index)
	if rp == nil || rp.Leader != s.nodeID || s.partitionOf(p.log) != p {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.comparison.due && p.failed == nil
}

// Compared records that no other replica has records that these lack, and lets them lead where they are elected. Partitions of one
// topic should be neighbours. It blocks like Apply.
func (s *Set) Compared(list []*Partition) error {
	s.applying.Lock()
	defer s.applying.Unlock()
	defer s.noteOffline()
	var indexes []int32
	for i, p := range list {
		if s.awaitsComparison(p) {
			indexes = append(indexes, p.Index)
		}
		p.mu.Lock()
		p.comparison = comparison{}
		p.log.EndDoubt()
		p.mu.Unlock()
		if len(indexes) == 0 || i+1 < len(list) && list[i+1].TopicID == p.TopicID {
			continue
		}
		rt := s.last.TopicByID(p.TopicID)
		if err := s.update(s.last, rt, somePartitions(rt, indexes)); err != nil {
			return err
		}
		indexes = nil
	}
	return nil
}

// DeleteUncompared deletes the records below start of an uncompared replica that is elected, because another one has deleted them.
// It blocks on the device.
func (p *Partition) DeleteUncompared(start int64) error {
	err := p.set.dirs.DirOf(p.log).Do(func() error {
		p.transitionMu.Lock() // no stream may take over and truncate the log meanwhile
		defer p.transitionMu.Unlock()
		p.mu.Lock()
		roleless := p.role == offline
		p.mu.Unlock()
		if !roleless {
			return nil
		}
		start := min(start, p.log.AppendedEnd())
		if err := p.log.SetLogStart(start); err != nil {
			return err
		}
		p.mu.Lock()
		moved := p.raiseHighWatermark(start) // only committed records are deleted
		p.unlockAndAnswer(moved, takeWaiters(), nil, false)
		return nil
	})
	if errors.Is(err, engine.ErrDropped) || errors.Is(err, engine.ErrQuarantined) || errors.Is(err, ErrOffline) {
		return nil // the replica does not serve these records
	}
	return err
}

// Yield must be called before an uncompared replica proposes to hand the lead to another one. It stays uncompared until its log has
// reached a leader epoch and an end, or until it has left the ISR and returned.
func (p *Partition) Yield(epoch int32, end int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.comparison = comparison{due: p.comparison.due, yields: true, epoch: epoch, end: end}
}

// ElectableUncompared reports whether the metadata could elect some uncompared replica. It visits every partition.
func (s *Set) ElectableUncompared() (found bool) {
	s.eachPartition(func(p *Partition) bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		found = p.comparison.due && p.electable
		return !found
	})
	return found
}

// StopReason returns why the replica has stopped itself until the broker starts again, or nil.
func (p *Partition) StopReason() error {
	if !p.stoppedByDamage() {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.failed
}
