package replica

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"millrace/engine"
	"millrace/engine/dirs"
	"millrace/raft"
)

// Options are the options of NewSet. Dirs, NodeID, Settings and Now are required.
type Options struct {
	Dirs     *dirs.Dirs
	NodeID   int32
	Settings func(img *raft.Image, topic string) *Settings
	Now      func() time.Time
	// OnLead is called for each partition that this broker began to lead, OnResign for each that it no longer leads,
	// before or after its log was dropped. Both are called in Apply; OnResign also when a partition is stopped.
	OnLead, OnResign func(*Partition)
	// Replicator moves batches between brokers; nil for a standalone broker.
	Replicator Replicator
	// Lease reports whether this broker can be sure that it is not fenced; nil for a standalone broker.
	Lease func() bool
	// UncleanLease reports whether this broker can be sure that no unclean election has replaced it, which holds
	// longer than Lease; nil for a standalone broker.
	UncleanLease func() bool
	// ExpectsLease reports whether this broker has no lease, but expects it back. It may be nil.
	ExpectsLease func() bool
	// CutOff reports whether the cluster may be going on without this broker, which has no lease then; nil for a standalone
	// broker.
	CutOff func() bool
	// StepDown is called at the end of each ISRChanges: with the followers that have stalled if this broker should ask to be
	// fenced (stall.go), else with nil. Without StepDown, leaders remove such followers from the ISR.
	StepDown func(stalled []int32)
	// Compares makes elected replicas wait for Set.Compared, if their logs come from the disk (uncompared.go). Logs in doubt always do.
	Compares bool
	// Lag returns when followers leave the ISR; nil means Kafka's default.
	Lag func() Lag
	// Stopped is called when a partition was stopped because of err.
	Stopped func(p *Partition, err error)
	// Between is called in Apply after roles have changed and before the ISR is applied, without any lock of a
	// partition. A simulation uses it to run other events at that moment.
	Between func()
	// BetweenReads is called in a read of committed records, between the batches and their aborted transactions. Tests use
	// it to move the local start at that moment.
	BetweenReads func(*Partition)
	// Store reads the records of tiered partitions that are not local; nil if the broker has no object store.
	Store Store
	// Reconciled reports whether the log of a tiered partition agrees with the store. It is called in Apply and Resume when
	// this broker is elected, and must not wait for the store. The partition is held until it returns true (tier.go).
	Reconciled func(p *Partition, img *raft.Image) bool
}

func (o Options) withDefaults() Options {
	if o.OnLead == nil {
		o.OnLead = func(*Partition) {}
	}
	if o.OnResign == nil {
		o.OnResign = func(*Partition) {}
	}
	if o.Replicator == nil {
		o.Replicator = noReplicator{}
	}
	if o.Lease == nil {
		o.Lease = func() bool { return true }
	}
	if o.UncleanLease == nil {
		o.UncleanLease = func() bool { return true }
	}
	if o.CutOff == nil {
		o.CutOff = func() bool { return false }
	}
	if o.Lag == nil {
		o.Lag = func() Lag { return Lag{Time: 30 * time.Second} }
	}
	if o.Stopped == nil {
		o.Stopped = func(*Partition, error) {}
	}
	if o.Between == nil {
		o.Between = func() {}
	}
	if o.BetweenReads == nil {
		o.BetweenReads = func(*Partition) {}
	}
	if o.Reconciled == nil {
		o.Reconciled = func(*Partition, *raft.Image) bool { return true }
	}
	return o
}

// noReplicator is the Replicator of a standalone broker.
type noReplicator struct{}

func (noReplicator) Lead(*Partition, []int32)  {}
func (noReplicator) Resign(*Partition)         {}
func (noReplicator) Appended(*Partition, bool) {}
func (noReplicator) Moved(*Partition)          {}
func (noReplicator) Deleted(*Partition)        {}
func (noReplicator) Stored(*Partition)         {}

// WALFeaturesLevel is the metadata level from which the WAL may have batches in parts. It is the
// first level that version 0.1.0, which cannot read them, does not support.
const WALFeaturesLevel = raft.SecurityLevel

// NoLeader is the leader of a partition without one.
const NoLeader = raft.NoLeader

// Set holds every partition of which this broker has a replica.
type Set struct {
	dirs         *dirs.Dirs
	nodeID       int32
	settings     func(img *raft.Image, topic string) *Settings
	now          func() time.Time
	onLead       func(*Partition)
	onResign     func(*Partition)
	between      func()
	betweenReads func(*Partition)
	store        Store
	reconciled   func(*Partition, *raft.Image) bool
	replicator   Replicator
	leaseValid   func() bool
	uncleanLease func() bool // Options.UncleanLease
	cutOff       func() bool
	stepDown     func([]int32) // may be nil
	lag          func() Lag
	stopped      func(*Partition, error)
	brokerEpoch  atomic.Int64
	level        atomic.Uint32 // finalized metadata level

	generations atomic.Uint64 // last StreamID.Generation
	isrPoke     chan struct{}
	lastLook    time.Time // time of the last ISRChanges
	stalls      stallWatch
	rests       restWatch
	expiry      expiry
	shrinks     atomic.Int64
	expands     atomic.Int64
	unhealthy   atomic.Int64              // number of partitions that were ever in Unhealthy
	offline     atomic.Int64              // number of replicas in outages.offline
	unreported  atomic.Pointer[time.Time] // see Unreported

	startsPoke chan struct{}
	startsMu   sync.Mutex   // last in the lock order
	startsDue  []*Partition // partitions that must take over their leader's log start

	leading ledList

	topics topicTable
	mu     sync.RWMutex // guards sorted, and changes of topics
	sorted []*Topic     // by name; nil if it must be computed again

	applying       sync.Mutex  // held by Apply; guards the fields below
	last           *raft.Image // image of the last Apply
	stray          []dirs.Key  // see Stray
	takeover       Takeover    // of the last Apply
	outages        outages
	uncompared     uncomparedSet
	deletesLocally bool // see AllowLocalDeletion
}

// NewSet returns an empty set; Apply fills it.
func NewSet(o Options) *Set {
	o = o.withDefaults()
	return &Set{
		dirs: o.Dirs, nodeID: o.NodeID, settings: withMirror(o.Settings), now: o.Now, onLead: o.OnLead, onResign: o.OnResign, between: o.Between,
		replicator: o.Replicator, leaseValid: o.Lease, uncleanLease: o.UncleanLease, lag: o.Lag, stopped: o.Stopped, isrPoke: make(chan struct{}, 1), startsPoke: make(chan struct{}, 1),
		expiry: expiry{expectsLease: o.ExpectsLease}, cutOff: o.CutOff, stepDown: o.StepDown, betweenReads: o.BetweenReads, store: o.Store, reconciled: o.Reconciled,
		uncompared: uncomparedSet{enabled: o.Compares, elected: map[dirs.Key]*Partition{}, poke: make(chan struct{}, 1)},
		outages:    outages{offline: map[dirs.Key]*Partition{}, marked: map[dirs.Key]bool{}, spent: map[dirs.Key]int32{}},
	}
}

// TopicByName returns a topic by name without allocating, or nil.
func (s *Set) TopicByName(name []byte) *Topic { return s.topics.byBytes(name) }

// Topic returns a topic by name, or nil.
func (s *Set) Topic(name string) *Topic { return s.topics.byName(name) }

// TopicByID returns a topic by id, or nil.
func (s *Set) TopicByID(id [16]byte) *Topic { return s.topics.byID(id) }

// Find returns a topic by its id, or by its name if the id is zero.
func (s *Set) Find(name string, id [16]byte) *Topic {
	if id != ([16]byte{}) {
		return s.TopicByID(id)
	}
	return s.Topic(name)
}

// Get returns a partition, nil if this broker has no replica of it.
func (s *Set) Get(topic string, index int32) *Partition {
	if t := s.Topic(topic); t != nil {
		return t.Partition(index)
	}
	return nil
}

// Topics returns all topics by name. The slice is read-only.
func (s *Set) Topics() []*Topic {
	s.mu.RLock()
	all := s.sorted
	s.mu.RUnlock()
	if all != nil {
		return all
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	all = s.topics.all()
	slices.SortFunc(all, func(a, b *Topic) int { return strings.Compare(a.Name, b.Name) })
	s.sorted = all
	return all
}

// Stray returns the partitions with a log on disk that the metadata does not have. They are kept offline until an operator removes
// them.
func (s *Set) Stray() []dirs.Key {
	s.applying.Lock()
	defer s.applying.Unlock()
	return s.stray
}

// Apply applies an image, which must have this broker's current registration. It creates logs for new partitions,
// drops those of deleted topics and of replicas that were moved away, and updates roles, in-sync replicas and
// settings. It blocks on the device and must not be called on an event loop.
func (s *Set) Apply(img *raft.Image) error {
	s.applying.Lock()
	defer s.applying.Unlock()
	defer s.noteOffline()
	defer s.rests.disturbed.Store(true)
	s.takeover = Takeover{Began: s.now()}
	old := s.last
	first := old == nil
	if first {
		old = &raft.Image{}
	}
	s.level.Store(uint32(img.Level))
	if img.Level >= raft.KeptFilesLevel {
		s.dirs.AllowKeeping()
	}
	if b := img.Broker(s.nodeID); b != nil {
		s.brokerEpoch.Store(b.Epoch)
	}
	changes := raft.TopicChanges(old, img)
	if err := s.dropReplaced(img); err != nil {
		return err
	}
	if err := s.create(img, changes); err != nil {
		return err
	}
	if err := s.drop(changes); err != nil {
		return err
	}
	if err := s.applyPointers(old, img); err != nil {
		return err
	}
	for _, c := range changes {
		if c.New == nil {
			continue
		}
		if err := s.update(img, c.New, c.Partitions()); err != nil {
			return err
		}
	}
	if err := s.resumeHeld(old, img); err != nil {
		return err
	}
	topics := s.reconfigured(old, img)
	if old.Level != img.Level {
		topics = s.Topics() // it may allow a setting, or let the metadata name a copy that is under way
	}
	s.reconfigure(img, topics)
	if !sameBrokers(old, img) {
		topics = s.Topics()
	}
	s.refreshTopics(img, topics)
	if first {
		if err := s.findStray(img); err != nil {
			return err
		}
	}
	s.last = img
	return nil
}

// create creates the logs of new replicas.
func (s *Set) create(img *raft.Image, changes []raft.TopicChange) error {
	var create []engine.LogSpec
	for _, c := range changes {
		for i, p := range c.Partitions() {
			if s.hasReplica(p) && !s.dirs.Has(dirs.Key{Topic: c.New.ID, Partition: int32(i)}) {
				create = append(create, engine.LogSpec{
					TopicID: c.New.ID, Topic: c.New.Name, Partition: int32(i), Config: s.settings(img, c.New.Name).Engine,
				})
			}
		}
	}
	if len(create) == 0 {
		return nil
	}
	if err := s.dirs.CreateLogs(create); err != nil {
		return fmt.Errorf("create %d logs: %w", len(create), err)
	}
	return nil
}

func sameBrokers(a, b *raft.Image) bool {
	if len(a.Brokers) != len(b.Brokers) {
		return false
	}
	for id, x := range b.Brokers {
		if a.Brokers[id] != x {
			return false
		}
	}
	return true
}

func (s *Set) hasReplica(p *raft.Partition) bool { return slices.Contains(p.Replicas, s.nodeID) }

// drop removes the partitions of deleted topics.
func (s *Set) drop(changes []raft.TopicChange) error {
	var gone removals
	for _, c := range changes {
		if c.New != nil {
			continue
		}
		t := s.TopicByID(c.Old.ID)
		if t == nil {
			continue
		}
		s.mu.Lock()
		s.sorted = nil
		s.topics.remove(t)
		s.mu.Unlock()
		for i, p := range t.Partitions() {
			s.addRemoval(&gone, t, int32(i), p)
		}
	}
	return s.remove(gone, ErrPartitionGone)
}

// removals are replicas that the broker no longer has.
type removals struct {
	partitions []*Partition
	logs       []dirs.Key // of those, and of offline replicas without a Partition
}

// addRemoval adds a partition of a topic, if this broker has a replica of it. p may be nil.
func (s *Set) addRemoval(r *removals, t *Topic, index int32, p *Partition) {
	if p != nil {
		r.partitions = append(r.partitions, p)
	}
	if k := (dirs.Key{Topic: t.ID, Partition: index}); s.outages.forget(k) || p != nil {
		r.logs = append(r.logs, k)
	}
}

// remove stops partitions, answers their waiting requests with why, and drops their logs.
func (s *Set) remove(gone removals, why error) error {
	for _, p := range gone.partitions {
		p.resign(why, true)
		s.onResign(p)
	}
	if len(gone.logs) == 0 {
		return nil
	}
	if err := s.dirs.DropLogs(gone.logs); err != nil {
		return fmt.Errorf("drop %d logs: %w", len(gone.logs), err)
	}
	return nil
}

// update applies the changed partitions of one topic, and their roles.
func (s *Set) update(img *raft.Image, rt *raft.Topic, changed iter.Seq2[int, *raft.Partition]) error {
	t := s.TopicByID(rt.ID)
	known := t != nil
	if !known {
		t = &Topic{Name: rt.Name, ID: rt.ID, Internal: rt.Internal}
		t.settings.Store(s.settings(img, rt.Name))
		t.parts.Store(&[]*Partition{})
	}
	if known && rt.Mirror != nil && t.Settings().Mirror.Copying != rt.Mirrored() {
		s.reconfigure(img, []*Topic{t})
	}
	parts := t.Partitions()
	if s.moves(t, rt, changed) {
		parts = make([]*Partition, rt.Partitions.Len())
		copy(parts, t.Partitions())
	}
	var leads, resigned []*Partition
	var gone removals
	for i, rp := range changed {
		if !s.hasReplica(rp) {
			if s.addRemoval(&gone, t, int32(i), parts[i]); parts[i] != nil {
				parts[i] = nil
			}
			continue
		}
		p := s.replicaOf(t, parts, int32(i), rp)
		if p == nil {
			continue
		}
		p.followMirror(rt, rp)
		began, ended, err := s.applyRole(img, p, rt, rp)
		if errors.Is(err, ErrOffline) {
			s.suspend(p, ErrOffline)
			continue
		}
		if err != nil {
			return fmt.Errorf("%s-%d: begin leader epoch %d: %w", rt.Name, i, rp.LeaderEpoch, err)
		}
		if began {
			leads = append(leads, p)
		}
		if ended {
			resigned = append(resigned, p)
		}
	}
	t.parts.Store(&parts)
	if !known {
		s.mu.Lock()
		s.topics.add(t)
		s.sorted = nil
		s.mu.Unlock()
	}
	for _, p := range resigned {
		s.onResign(p)
	}
	s.between()
	now := s.now()
	for i, rp := range changed {
		if p := parts[i]; p != nil {
			p.refresh(img, rt, rp, now)
		}
	}
	s.takeover.Partitions = append(s.takeover.Partitions, leads...)
	for _, p := range leads {
		s.onLead(p)
		if p.Stopped() {
			s.onResign(p) // the partition was stopped before OnLead was called
		}
	}
	return s.remove(gone, errMoved)
}

// moves reports whether a change adds partitions to a topic, or moves replicas to or from this broker. Other changes
// keep the slice of partitions.
func (s *Set) moves(t *Topic, rt *raft.Topic, changed iter.Seq2[int, *raft.Partition]) bool {
	if len(t.Partitions()) != rt.Partitions.Len() {
		return true
	}
	for i, rp := range changed {
		if s.hasReplica(rp) != (t.Partition(int32(i)) != nil) {
			return true
		}
	}
	return false
}

// replicaOf returns the Partition of a replica of this broker, and adds it to parts if it is new. It returns nil for a new
// one that is offline.
func (s *Set) replicaOf(t *Topic, parts []*Partition, index int32, rp *raft.Partition) *Partition {
	k := dirs.Key{Topic: t.ID, Partition: index}
	s.outages.see(k, rp, s.nodeID)
	if parts[index] != nil {
		return parts[index]
	}
	log := s.dirs.Log(t.ID, index)
	if log == nil {
		s.outages.offline[k] = nil
		return nil
	}
	_, wasOffline := s.outages.offline[k]
	delete(s.outages.offline, k)
	parts[index] = s.openPartition(t, index, log, s.last == nil || wasOffline)
	return parts[index]
}

// openPartition returns the partition for a log. inherited means that an earlier process may have had the replica.
func (s *Set) openPartition(t *Topic, index int32, log *engine.Log, inherited bool) *Partition {
	p := &Partition{Topic: t.Name, TopicID: t.ID, Index: index, set: s, log: log, epoch: NoEpoch}
	if t.Settings().Engine.Internal {
		log.EndDoubt() // it never caches, so only a damaged file or an older release has named it
	}
	p.comparison.due = inherited && s.uncompared.enabled || log.InDoubt()
	// The recorded high watermark is a lower bound; the leader or the followers will report a newer one.
	hw := min(max(log.HighWatermarkHint(), log.LocalStart()), log.AppendedEnd())
	p.hw.Store(hw)
	log.SetHighWatermarkHint(hw) // also 0, because compaction treats all records of a log without a hint as committed
	log.SetConfig(t.Settings().Engine)
	p.stable = p.LastStableOffset()
	p.stale = isStale(log, log.Engine().Recovery().Away)
	log.SetObserver(p)
	return p
}

// applyRole gives the partition the role that an image has for this broker.
func (s *Set) applyRole(img *raft.Image, p *Partition, rt *raft.Topic, rp *raft.Partition) (began, ended bool, err error) {
	if err := s.applyPointer(img, p); err != nil {
		return false, false, err
	}
	outside := !slices.Contains(rp.ISR, s.nodeID)
	p.log.SetLostEpoch(rp.UncleanEpoch)
	p.mu.Lock()
	p.unclean = lastLoss{epoch: rp.UncleanEpoch, replacedHere: rp.LastLeader == s.nodeID && rp.LeaderEpoch == rp.UncleanEpoch}
	left := outside && !p.outside
	p.outside, p.electable = outside, !outside || slices.Contains(rp.ELR, s.nodeID)
	p.spare = outside && othersSuffice(img, rt, rp, s.nodeID)
	leads, epoch, failed := p.role == leader, p.epoch, p.failed
	uncompared := p.noteComparison(rp)
	p.mu.Unlock()
	if left {
		p.WakeWatchers() // consumers must read from the leader now
	}
	switch _, spent := s.outages.spent[p.key()]; {
	case failed != nil, spent:
	case rp.Leader == s.nodeID && uncompared:
		s.uncompared.add(p)
		return false, false, s.dirs.DirOf(p.log).Do(func() error { p.awaitComparison(rp.LeaderEpoch); return nil })
	case rp.Leader == s.nodeID && (!leads || rp.LeaderEpoch > epoch):
		if p.pointer.Load() != nil {
			if err := s.dirs.DirOf(p.log).Do(func() error { p.hold(rp.LeaderEpoch); return nil }); err != nil || !s.reconciled(p, img) {
				return false, leads, err
			}
		}
		return true, leads, s.dirs.DirOf(p.log).Do(func() error { return p.begin(rp.LeaderEpoch) })
	case rp.Leader != s.nodeID:
		return false, leads, s.dirs.DirOf(p.log).Do(func() error { p.follow(rp.Leader, rp.LeaderEpoch); return nil })
	}
	return false, false, nil
}

// eachPartition calls f for every partition until f returns false.
func (s *Set) eachPartition(f func(*Partition) bool) {
	for _, t := range s.Topics() {
		for _, p := range t.Partitions() {
			if p != nil && !f(p) {
				return
			}
		}
	}
}

// Expire ends waits of producers whose deadline has passed. now is in nanoseconds of the clock of Acks.Deadline. When
// the broker has been cut off, it wakes the waiting consumers, and ends the waits for followers that store nothing.
func (s *Set) Expire(now int64) {
	leased, cutOff := s.leaseValid(), s.cutOff()
	outage := !leased && s.expiry.expectsLease != nil && s.expiry.expectsLease()
	s.expiry.look(now)
	usual := s.expiry.wasLeased.Swap(leased) && leased // the commits are not watched, so only waits for uncommitted records matter
	for _, p := range s.led() {
		if !usual || p.hw.Load() < p.log.AppendedEnd() {
			p.expire(now, leased, cutOff, outage)
		}
		if !leased {
			HandOver{s}.refuseWaiting(p, cutOff)
		}
	}
	if !s.expiry.wasCutOff.Swap(cutOff) && cutOff {
		s.eachPartition(func(p *Partition) bool { p.WakeWatchers(); return true })
	}
}

// reportStopped tells the broker that a partition was stopped.
func (s *Set) reportStopped(p *Partition, err error) {
	s.onResign(p)
	s.stopped(p, err)
	s.unhealthy.Add(1)
	s.pokeISR()
}

// Unhealthy lists the partitions that other brokers should lead: stopped ones, which ISRPoke announces, and those with a
// damaged log, which accepts no records.
func (s *Set) Unhealthy() (list []*Partition) {
	if s.unhealthy.Load() == 0 {
		return nil
	}
	s.eachPartition(func(p *Partition) bool {
		if p.stoppedByDamage() || p.log.Quarantined() != "" {
			list = append(list, p)
		}
		return true
	})
	return list
}

// Stopped reports whether the partition was stopped or suspended. It then accepts and serves nothing.
func (p *Partition) Stopped() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.failed != nil
}

// Stats are the numbers of partitions on this broker, and their lag.
type Stats struct {
	Replicas, Leaders          int
	Stopped                    int
	ISRShrinks, ISRExpands     int64
	FollowerLagMax, HWDistance int64 // in records: largest lag of a follower, largest distance from the high watermark to the end
}

// Stats computes the figures from every partition.
func (s *Set) Stats() Stats {
	st := Stats{ISRShrinks: s.shrinks.Load(), ISRExpands: s.expands.Load()}
	s.eachPartition(func(p *Partition) bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		st.Replicas++
		if errors.Is(p.failed, ErrStopped) {
			st.Stopped++
		}
		if p.role != leader {
			return true
		}
		st.Leaders++
		end := p.log.AppendedEnd()
		st.HWDistance = max(st.HWDistance, end-p.hw.Load())
		st.FollowerLagMax = max(st.FollowerLagMax, end-max(p.lead.LeastStored(), p.log.LocalStart()))
		return true
	})
	return st
}

// beginEpoch writes the start of an epoch to the log. It waits for room in a busy log.
func beginEpoch(l *engine.Log, epoch int32) error {
	for {
		err := l.BeginEpoch(epoch)
		if !errors.Is(err, engine.ErrBusy) {
			return err
		}
		if err := l.WaitRoom(); err != nil {
			return err
		}
	}
}

// reconfigure resolves the settings of some topics again.
func (s *Set) reconfigure(img *raft.Image, topics []*Topic) {
	for _, t := range topics {
		next := s.settings(img, t.Name)
		if *next == *t.Settings() {
			continue
		}
		t.settings.Store(next)
		for _, p := range t.Partitions() {
			if p != nil {
				p.log.SetConfig(next.Engine)
			}
		}
	}
}

// findStray finds logs whose partition the metadata does not have on this broker. It drops those of deleted topics
// and moved replicas, which remain if the process ended during the deletion. The others are kept as stray logs.
func (s *Set) findStray(img *raft.Image) error {
	var deleted []dirs.Key
	for _, k := range s.dirs.Keys() {
		t := img.TopicByID(k.Topic)
		switch {
		case t.Partition(k.Partition) != nil && s.hasReplica(t.Partition(k.Partition)):
		case t.Partition(k.Partition) != nil:
			deleted = append(deleted, k) // the replica was moved to another broker
		case t == nil && img.Deleted(k.Topic) != nil:
			deleted = append(deleted, k)
		default:
			s.stray = append(s.stray, k)
		}
	}
	if len(deleted) == 0 {
		return nil
	}
	if err := s.dirs.DropLogs(deleted); err != nil {
		return fmt.Errorf("drop %d logs of deleted topics: %w", len(deleted), err)
	}
	return nil
}

// dropReplaced drops stray logs whose partition exists again. It is a new one, because the cluster was recovered
// without the metadata of the old one.
func (s *Set) dropReplaced(img *raft.Image) error {
	var replaced []dirs.Key
	for _, k := range s.stray {
		if img.TopicByID(k.Topic).Partition(k.Partition) != nil {
			replaced = append(replaced, k)
		}
	}
	if len(replaced) == 0 {
		return nil
	}
	s.stray = slices.DeleteFunc(slices.Clone(s.stray), func(k dirs.Key) bool { return slices.Contains(replaced, k) })
	if err := s.dirs.DropLogs(replaced); err != nil {
		return fmt.Errorf("drop %d logs of partitions that were lost: %w", len(replaced), err)
	}
	return nil
}
