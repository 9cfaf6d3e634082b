package replica

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"millrace/engine"
	"millrace/engine/disabledrules"
	"millrace/raft"
)

// Errors that a leader returns to a stream.
var (
	// ErrStaleStreamID: there is a newer stream to the follower, or this broker no longer leads.
	ErrStaleStreamID = errors.New("the stream is no longer the current one")
	// ErrNotReplica: the follower has no replica of the partition, or the offer comes from a process that is no
	// longer registered.
	ErrNotReplica = errors.New("the broker holds no replica of the partition")
	// ErrMustLeave: the follower offers less than it has acknowledged. It gets no batches before it has left the ISR.
	ErrMustLeave = errors.New("the follower lost records that it acknowledged, and must leave ISR and ELR first")
)

// leading is the state of a partition that this replica leads. Partition.mu guards it.
type leading struct {
	epochStart     int64 // end of the log when the epoch began
	partitionEpoch int32
	image          uint64           // raft index of the newest applied image
	isr            []int32          // committed ISR, from the newest image
	elr            []int32          // eligible leader replicas, from the newest image
	pending        []int32          // proposed ISR that no image has confirmed yet; nil if there is none
	members        []raft.ISRMember // pending with the broker epochs from when it was chosen
	proposing      bool             // a proposal of pending is under way
	// unconfirmed are the members of proposals in this partition epoch whose answer was lost. Each proposal may still be
	// applied until the partition epoch changes. fence: a repetition was refused, so the leader proposes even an
	// unchanged ISR, which changes the epoch.
	unconfirmed []int32
	fence       bool
	notBefore   time.Time // earliest time of the next proposal, after a refused one
	minISR      int
	unclean     bool // the topic allows unclean elections
	recovering  bool // elected uncleanly; alone in the ISR until it reports that it has recovered
	followers   []followerProgress
	commits     commitWatch
}

// followerProgress is the leader's state of one follower.
type followerProgress struct {
	id          int32
	brokerEpoch int64  // from the newest image; -1 if the broker is not registered
	live        bool   // neither fenced, nor shutting down, nor offline
	offline     bool   // its data directory is out of service, so it gets no stream
	generation  uint64 // StreamID.Generation of the newest stream; 0 if there is none
	agreed      bool   // the handshake of this generation is complete
	agreedAt    int64  // end of the follower's log at the last complete handshake
	firstCopy   bool   // it began empty in this epoch and has not caught up; see deletions.go
	// stored is the greatest end that the follower acknowledged since its registration and in this epoch; -1 if none.
	// A truncation lowers it. Invariant: members of the ISR are never truncated below it.
	stored   int64
	logStart int64 // last reported log start; -1 if none
	lost     bool  // it offered less than it acknowledged, or its replica is stopped
	// At targetAt the leader's log ended at target. A follower that has stored target was caught up at targetAt.
	target             int64
	targetAt, caughtUp time.Time
	behindSince        time.Time // since when it exceeds replica.lag.max.messages; zero if it does not
	// At storedAt of stallWatch.clock, stored was first seen at seenStored, or at the end of the log.
	watched    bool
	seenStored int64
	storedAt   time.Duration
	ejected    bool // this leader chose to remove it from the ISR, and it has stayed live and stored nothing since
}

// newFollowerProgress returns the state of a follower that has sent nothing yet; end is the end of the leader's log.
func newFollowerProgress(id int32, brokerEpoch, end int64, now time.Time) followerProgress {
	return followerProgress{id: id, brokerEpoch: brokerEpoch, stored: -1, logStart: -1, target: end, targetAt: now, caughtUp: now}
}

// committedEnd returns the high watermark for the current one and the acknowledged end of this log. See the package
// documentation.
func (l *leading) committedEnd(hw, own int64) int64 {
	if len(l.isr) < l.minISR && !(disabledrules.MaximalISRIsEnough && len(l.pending) >= l.minISR) || l.mustEmptyELR() {
		return hw
	}
	end := own
	for i := range l.followers {
		if r := &l.followers[i]; l.inMaximalISR(r.id) {
			end = min(end, r.stored)
		}
	}
	return end
}

// mustEmptyELR reports whether replicas are eligible although the ISR is large enough to commit records without them. The high
// watermark stays until a change of the ISR has emptied the ELR (raft.Image.KeepsEligible).
func (l *leading) mustEmptyELR() bool {
	return len(l.elr) > 0 && len(l.isr) >= l.minISR && !disabledrules.StaleELR
}

func (l *leading) inMaximalISR(id int32) bool {
	return slices.Contains(l.isr, id) || slices.Contains(l.pending, id) || slices.Contains(l.unconfirmed, id)
}

// mayLead reports whether the metadata would elect a follower if all of the ISR were gone.
func (l *leading) mayLead(id int32) bool {
	return slices.Contains(l.isr, id) || slices.Contains(l.elr, id)
}

// streamed returns the followers that get a stream.
func (l *leading) streamed() (ids []int32) {
	for i := range l.followers {
		if !l.followers[i].offline {
			ids = append(ids, l.followers[i].id)
		}
	}
	return ids
}

func (l *leading) follower(id int32) *followerProgress {
	for i := range l.followers {
		if l.followers[i].id == id {
			return &l.followers[i]
		}
	}
	return nil
}

// begin prepares this replica to lead in an epoch; refresh then makes it the leader. It waits for room in a busy log.
func (p *Partition) begin(epoch int32) error {
	p.transitionMu.Lock()
	defer p.transitionMu.Unlock()
	p.resign(ErrNotLeader, false) // appends are refused while the epoch begins
	if err := p.cutMirrored(epoch); err != nil {
		return err
	}
	switch err := beginEpoch(p.log, epoch); {
	case errors.Is(err, engine.ErrQuarantined):
		p.set.unhealthy.Add(1) // the log can still be read until another replica leads, but has no records of the epoch
	case err != nil:
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.failed != nil {
		return nil
	}
	if p.role, p.epoch = beginning, epoch; disabledrules.EarlyLead {
		p.role = leader
	}
	p.lead = &leading{epochStart: p.log.AppendedEnd(), partitionEpoch: -1}
	return nil
}

// refresh applies an image to a partition that this broker leads, unless it has that image already.
func (p *Partition) refresh(img *raft.Image, t *raft.Topic, rp *raft.Partition, now time.Time) {
	p.mu.Lock()
	if p.role != leader && p.role != beginning || rp.LeaderEpoch != p.epoch || p.lead.image == img.Index {
		p.mu.Unlock()
		return
	}
	if p.role = leader; p.lead.partitionEpoch < 0 {
		p.set.leading.stale.Store(true)
	}
	if p.gate == gateCompleting {
		_ = p.passGate() // appends and the mirror try again
	}
	l := p.lead
	l.image = img.Index
	p.registered.noteChange() // another replica may be the nearest now
	before := len(l.isr) >= l.minISR
	missed := l.partitionEpoch >= 0 && rp.PartitionEpoch > l.partitionEpoch+1
	if rp.PartitionEpoch > l.partitionEpoch {
		l.partitionEpoch = rp.PartitionEpoch
		l.isr, l.elr, l.recovering = rp.ISR, rp.ELR, rp.Recovering
		l.pending, l.unconfirmed, l.fence = nil, nil, false
	}
	l.minISR, l.unclean = img.MinISR(t, rp), img.MayBeUnclean(t)
	if l.mustEmptyELR() {
		p.set.pokeISR()
	}
	p.tellStartsMoved()
	changed := p.refreshFollowers(img, rp, now, missed)
	p.holdDeletions()
	var fallen *waiters
	if before && len(l.isr) < l.minISR {
		// Waiting producers would wait until other replicas return, so they get their answer now.
		fallen = takeWaiters()
		fallen.entries = p.acks.all(fallen.entries)
	}
	var others []int32
	if changed {
		others = l.streamed()
	}
	p.settleAndUnlock(false)
	if fallen != nil {
		fallen.call(ErrNotEnoughAfter, false)
	}
	if changed {
		p.set.replicator.Lead(p, others)
	}
}

// refreshFollowers updates the list of the other replicas from an image. missed: the partition has changed more than
// once since the last image. mu must be held.
func (p *Partition) refreshFollowers(img *raft.Image, rp *raft.Partition, now time.Time, missed bool) (changed bool) {
	old := p.lead.followers
	next := make([]followerProgress, 0, len(rp.Replicas))
	for _, id := range rp.Replicas {
		if id == p.set.nodeID {
			continue
		}
		r := newFollowerProgress(id, -1, p.log.AppendedEnd(), now)
		// A replica that is not in sync may have been moved away and back meanwhile. Its log is then a new, empty
		// one.
		if i := slices.IndexFunc(old, func(o followerProgress) bool { return o.id == id }); i >= 0 && (!missed || p.lead.mayLead(id)) {
			r = old[i]
		} else if i >= 0 && old[i].firstCopy {
			r.brokerEpoch, r.firstCopy = old[i].brokerEpoch, true // its copy may go on, and counts on the hold
			changed = true
		}
		b := img.Broker(id)
		live, offline := img.Serves(rp, id), slices.Contains(rp.Offline, id)
		if b != nil && b.Epoch != r.brokerEpoch {
			// Another process has registered, perhaps with another log, so earlier acknowledgements do not count.
			r = newFollowerProgress(id, b.Epoch, p.log.AppendedEnd(), now)
			changed = true
		}
		changed = changed || live != r.live || offline != r.offline
		r.live, r.offline = live, offline
		next = append(next, r)
	}
	changed = changed || len(next) != len(old)
	for i := range min(len(next), len(old)) {
		changed = changed || next[i].id != old[i].id
	}
	p.lead.followers = next
	return changed
}

// Followers lists the other replicas of a partition that this broker leads, and the committed ISR.
func (p *Partition) Followers() (others, isr []int32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.role != leader {
		return nil, nil
	}
	for i := range p.lead.followers {
		others = append(others, p.lead.followers[i].id)
	}
	return others, p.lead.isr
}

// FollowerLag returns how many records a follower has not stored yet; false if this broker does not lead or has no
// such follower.
func (p *Partition) FollowerLag(id int32) (int64, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.role != leader {
		return 0, false
	}
	r := p.lead.follower(id)
	if r == nil {
		return 0, false
	}
	return p.log.AppendedEnd() - max(r.stored, p.log.LocalStart()), true
}

// OpenStream begins a stream to a follower. Earlier streams to it become invalid.
func (p *Partition) OpenStream(follower int32) (s StreamID, logStart, hw int64, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.role != leader {
		return s, 0, 0, ErrNotLeader
	}
	r := p.lead.follower(follower)
	if r == nil || r.brokerEpoch < 0 {
		return s, 0, 0, fmt.Errorf("%w: %d", ErrNotReplica, follower)
	}
	r.generation = p.set.generations.Add(1)
	r.agreed = false
	return StreamID{Follower: follower, LeaderEpoch: p.epoch, Generation: r.generation, Image: p.lead.image}, p.log.LogStartOffset(), p.hw.Load(), nil
}

// current returns the follower of a stream, or ErrStaleStreamID if the stream is not its newest one. mu must be held.
func (p *Partition) current(s StreamID) (*followerProgress, error) {
	if p.role != leader || p.epoch != s.LeaderEpoch && !disabledrules.AnyAcknowledgement {
		return nil, ErrStaleStreamID
	}
	r := p.lead.follower(s.Follower)
	if disabledrules.AnyAcknowledgement && r != nil {
		return r, nil
	}
	if r == nil || r.generation != s.Generation {
		return nil, ErrStaleStreamID
	}
	return r, nil
}

// Offered answers a follower's offer. After Agreed the stream continues with batches from o.End; after other verdicts
// the follower offers again.
func (p *Partition) Offered(s StreamID, o Offer) (Verdict, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	r, err := p.current(s)
	if err != nil {
		return Verdict{}, err
	}
	if o.BrokerEpoch != r.brokerEpoch {
		return Verdict{}, fmt.Errorf("%w: broker %d of epoch %d, registered is %d", ErrNotReplica, r.id, o.BrokerEpoch, r.brokerEpoch)
	}
	v := p.compareLogs(o)
	keeps := o.End
	switch v.Kind {
	case Cut:
		keeps = min(keeps, v.Offset)
	case Restart, Reseed:
		keeps = -1
	}
	if (p.lead.inMaximalISR(r.id) || p.supportsLostReplicas() && p.lead.mayLead(r.id)) && keeps < max(r.stored, min(p.hw.Load(), p.log.AppendedEnd())) {
		r.lost = true
		p.set.pokeISR()
		return Verdict{}, ErrMustLeave
	}
	if keeps < 0 && p.mayNeedCopyOf(o) {
		return Verdict{}, errMayBeLastCopy
	}
	r.stored = min(r.stored, keeps)
	if v.Kind == Agreed {
		r.agreed, r.lost, r.agreedAt = true, false, o.End
		r.firstCopy = r.firstCopy || o.LastEpoch == NoEpoch
		p.holdDeletions()
	}
	return v, nil
}

// compareLogs compares the two logs by epoch (KIP-101, KIP-279). mu must be held.
func (p *Partition) compareLogs(o Offer) Verdict {
	start, end := p.log.LogStartOffset(), p.log.AppendedEnd()
	if disabledrules.TruncateByHighWatermark && o.End >= start && o.End <= end {
		if hw := max(p.hw.Load(), start); o.End > hw {
			return Verdict{Kind: Cut, Epoch: o.LastEpoch, Offset: hw}
		}
		return Verdict{Kind: Agreed, Epoch: o.LastEpoch, Offset: o.End}
	}
	restart := Verdict{Kind: Restart, Epoch: NoEpoch, Offset: start}
	first := min(start, p.log.FirstOffset()) // the log start may be inside a batch
	if local := p.log.LocalStart(); local > p.log.LogStartOffset() {
		restart = Verdict{Kind: Reseed, Epoch: NoEpoch, Offset: local, LogStart: start}
		start, first = local, local
	}
	if o.LastEpoch == NoEpoch && restart.Kind == Restart {
		// No record of the follower's log has an epoch: the log is empty, or cannot be compared.
		switch o.End {
		case first:
			return Verdict{Kind: Agreed, Epoch: NoEpoch, Offset: first}
		case start:
			restart.Offset = first // the log is empty, so the follower loses nothing
		}
		return restart
	}
	epoch, to := p.log.EndOffsetForEpoch(o.LastEpoch)
	keeps := min(o.End, to)
	switch {
	case epoch == NoEpoch, keeps <= start && keeps != first:
		return restart // the leader has deleted what the follower would keep, or that ends inside a batch
	case epoch == o.LastEpoch && o.End <= to && o.End <= end:
		return Verdict{Kind: Agreed, Epoch: epoch, Offset: o.End}
	}
	return Verdict{Kind: Cut, Epoch: epoch, Offset: to}
}

// Acknowledged processes a cumulative acknowledgement of a follower: its appended end, its acknowledged end, and its
// log start. Unless into is nil, the caller must post it before it waits for anything.
func (p *Partition) Acknowledged(s StreamID, received, stored, logStart int64, into *Collection) error {
	p.mu.Lock()
	r, err := p.current(s)
	if err == nil && !r.agreed && !disabledrules.AnyAcknowledgement {
		err = ErrStaleStreamID
	}
	if err == nil && (stored > p.log.AppendedEnd() || received > p.log.AppendedEnd()) {
		err = fmt.Errorf("%w: broker %d acknowledges %d of %d", ErrStaleStreamID, r.id, stored, p.log.AppendedEnd())
	}
	if err != nil {
		p.mu.Unlock()
		return err
	}
	r.stored = max(r.stored, stored)
	r.firstCopy = r.firstCopy && (stored < p.hw.Load() || stored <= r.agreedAt)
	p.holdDeletions()
	if logStart != r.logStart {
		r.logStart = logStart
		p.tellStartsMoved()
	}
	r.keepPace(p.log.AppendedEnd(), p.set.now())
	if p.lead.pending == nil && !slices.Contains(p.lead.isr, r.id) && p.mayJoin(r) {
		p.set.pokeISR()
	}
	p.settleInto(into, false)
	return nil
}

// keepPace updates caughtUp, the last time at which the follower had everything that the leader's log held.
func (r *followerProgress) keepPace(end int64, now time.Time) {
	if r.stored >= end {
		r.caughtUp, r.target, r.targetAt = now, end, now
		return
	}
	if r.stored >= r.target {
		r.caughtUp, r.target, r.targetAt = r.targetAt, end, now
	}
}

// IsCurrentStream reports whether a stream is still the newest one to its follower.
func (p *Partition) IsCurrentStream(s StreamID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, err := p.current(s)
	return err == nil
}

// CloseStream ends a stream. Its acknowledgements stay valid.
func (p *Partition) CloseStream(s StreamID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if r, err := p.current(s); err == nil {
		r.generation, r.agreed = 0, false
		r.firstCopy = r.firstCopy && p.log.AppendedEnd() > p.log.LogStartOffset() // otherwise there was nothing to copy
		p.holdDeletions()
	}
}

// FollowerStopped removes a follower whose replica was stopped from ISR and ELR. Otherwise producers would wait for
// it, and it could be elected.
func (p *Partition) FollowerStopped(s StreamID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if r, err := p.current(s); err == nil {
		r.lost = true
		p.set.pokeISR()
	}
}

// Damaged stops the partition because records in the leader's memory are damaged, which healing does not reach, so that another
// replica leads. If no other replica can lead, it returns false and the partition goes on, to keep its other records available.
func (p *Partition) Damaged(err error) (stopped bool) {
	if p.leadsAlone() {
		return false
	}
	p.resign(fmt.Errorf("%w: %w", ErrStopped, err), true)
	p.set.reportStopped(p, err)
	return true
}

// leadsAlone reports whether no other replica could be elected instead of this leader.
func (p *Partition) leadsAlone() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.role == leader && !slices.ContainsFunc(p.lead.followers, func(r followerProgress) bool {
		return r.live && !r.lost && p.lead.mayLead(r.id)
	})
}
