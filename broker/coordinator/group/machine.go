package group

import (
	"errors"
	"fmt"
	"time"

	"millrace/broker/coordinator/group/record"
	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Machine is the state of one partition of __consumer_offsets: all groups whose ids hash to it. It implements
// coordinator.Machine and is not safe for concurrent use.
type Machine struct {
	cfg Config
	// groups has the classic groups, including those with offsets only. consumers has the groups of KIP-848.
	//
	// Invariant: after Loaded an id is in at most one of the four maps.
	groups    map[string]*group
	consumers map[string]*consumerGroup
	shares    map[string]*shareGroup
	streams   map[string]*streamsGroup
	replayed  replayed
	offsets   offsetTable
	pending   pendingOffsets
	timers    timers

	mirrored map[string]map[string]mirroredTopic // by group and topic
	loadedAt time.Time

	sweep      []string // remaining groups of the current search for expired offsets
	sweepTimer *timer
	missed     missedDeletions

	// State of the current call.
	now        time.Time
	fx         Effects
	undo       []func(*Machine) // functions that undo the changes of the last call, newest last
	rejectCode int16
	// offsetsBefore has the offsets that the last call changed, newest last.
	offsetsBefore []offsetUndo
}

// NewMachine returns an empty machine. Requests must not be passed before all records are replayed and Loaded is called.
func NewMachine(cfg Config) *Machine {
	return &Machine{
		cfg:        cfg,
		groups:     map[string]*group{},
		consumers:  map[string]*consumerGroup{},
		shares:     map[string]*shareGroup{},
		streams:    map[string]*streamsGroup{},
		replayed:   newReplayed(),
		offsets:    newOffsetTable(),
		mirrored:   map[string]map[string]mirroredTopic{},
		pending:    newPendingOffsets(),
		sweepTimer: newTimer((*Machine).expireOffsets),
		missed:     missedDeletions{timer: newTimer((*Machine).catchUpDeletions)},
	}
}

// Replay implements coordinator.Machine. Its errors wrap ErrUnknownRecord or ErrCorruptRecord, and leave the state
// unchanged.
func (s *Machine) Replay(rec Record, now time.Time) error {
	if rec.End != nil {
		s.replayMarker(*rec.Producer, *rec.End, now)
		return nil
	}
	k, groupID, isOffset, err := decodeKey(rec.Key)
	if errors.Is(err, ErrUnknownRecord) {
		return s.replayConsumers(rec)
	}
	if err != nil {
		return err
	}
	if isOffset {
		return s.replayOffset(k, rec, now)
	}
	if rec.Value == nil {
		delete(s.groups, groupID)
		s.replayed.note(s.replayed.classic, groupID, nil)
		return nil
	}
	r, err := decodeGroupValue(rec.Value)
	if err != nil {
		return fmt.Errorf("group %q: %w", groupID, err)
	}
	g := newGroup(groupID, now)
	if err := s.restore(g, r); err != nil {
		return fmt.Errorf("group %q: %w", groupID, err)
	}
	s.groups[groupID] = g
	s.replayed.note(s.replayed.classic, groupID, rec.Value)
	return nil
}

func (s *Machine) replayOffset(k offsetKey, rec Record, now time.Time) error {
	defer s.begin(now) // a replay is never undone
	if rec.Value == nil {
		s.supersede(k)
		s.offsets.drop(k)
		return nil
	}
	o, err := decodeOffsetValue(rec.Value)
	if err != nil {
		return fmt.Errorf("offset of group %q for %s-%d: %w", k.group, k.topic, k.partition, err)
	}
	if rec.Producer != nil {
		s.replayTransactional(*rec.Producer, k, o)
		return nil
	}
	s.supersede(k)
	s.offsets.put(k, o)
	s.keepOffsetsOf(k.group, now)
	return nil
}

// keepOffsetsOf creates a classic group for offsets without one. Consumers that assign their own partitions only commit
// offsets.
func (s *Machine) keepOffsetsOf(id string, now time.Time) {
	if s.anyGroup(id) == nil {
		s.groups[id] = newGroup(id, now)
	}
}

// restore sets the state of an empty group from its record. A group with members is Stable, because the record has their
// assignment.
func (s *Machine) restore(g *group, r groupRecord) error {
	g.generation = r.generation
	g.protocolType = r.protocolType
	g.protocol = r.protocol
	g.stateTimestamp = r.currentStateTimestamp
	for i := range r.members {
		rm := &r.members[i]
		if r.protocol == nil || g.byID[rm.memberID] != nil || rm.instanceID != nil && g.static[*rm.instanceID] != nil {
			return fmt.Errorf("%w: member %q twice, or without a protocol", ErrCorruptRecord, rm.memberID)
		}
		m := &member{
			id:                 rm.memberID,
			instanceID:         rm.instanceID,
			client:             Client{ID: rm.clientID, Host: rm.clientHost},
			rebalanceTimeoutMs: rm.rebalanceTimeout,
			sessionTimeoutMs:   rm.sessionTimeout,
			protocols:          []record.Protocol{{Name: *r.protocol, Metadata: rm.subscription}},
			assignment:         rm.assignment,
		}
		if m.rebalanceTimeoutMs == -1 {
			m.rebalanceTimeoutMs = m.sessionTimeoutMs
		}
		s.giveSession(g, m)
		g.add(m)
	}
	if len(g.members) > 0 {
		g.state = Stable
		// The group has just become classic and must rebalance: the partitions of the member that left have no owner.
		g.unassigned = r.leader == nil
	}
	if r.leader != nil && g.byID[*r.leader] != nil {
		g.leader = *r.leader
	}
	g.updateSubscribed()
	return nil
}

// Loaded implements coordinator.Machine. All sessions start again, and a group with more members than group.max.size must
// rebalance.
func (s *Machine) Loaded(now time.Time) Effects {
	s.begin(now)
	s.loadedAt = now
	s.loadConsumers()
	s.loadShares()
	s.loadStreams()
	s.replayed = replayed{}
	for id := range s.offsets.byGroup { // the record of their group may be deleted
		s.keepOffsetsOf(id, now)
	}
	for _, g := range s.groups {
		for _, m := range g.members {
			s.touch(m)
		}
		if len(g.members) > s.cfg.MaxSize || g.unassigned {
			s.prepareRebalance(g)
		}
	}
	s.timers.arm(s.sweepTimer, now.Add(s.cfg.OffsetsCheckInterval))
	if len(s.missingTopics()) > 0 {
		s.timers.arm(s.missed.timer, now.Add(missedDeletionsDelay))
	}
	return s.take()
}

// Unload implements coordinator.Machine. Waiting members get NOT_COORDINATOR, so that they look for the new coordinator.
// The machine must not be used after it.
func (s *Machine) Unload(now time.Time) Effects {
	s.begin(now)
	for _, g := range s.groups {
		for _, m := range g.members {
			s.completeJoin(g, m, joinError(m.id, errcode.NotCoordinator))
			s.completeSync(m, syncError(errcode.NotCoordinator))
		}
		g.moveTo(Dead, now)
	}
	s.groups, s.consumers, s.shares, s.streams = map[string]*group{}, map[string]*consumerGroup{}, map[string]*shareGroup{}, map[string]*streamsGroup{}
	s.timers = timers{}
	return s.take()
}

// Tick runs the timers that are due.
func (s *Machine) Tick(now time.Time) Effects {
	s.begin(now)
	upTo := s.timers.seq
	for t := s.timers.due(now, upTo); t != nil; t = s.timers.due(now, upTo) {
		t.fire(s)
	}
	return s.take()
}

// NextDeadline returns the time of the next timer, if there is one.
func (s *Machine) NextDeadline() (time.Time, bool) { return s.timers.next() }

// begin must be the first step of every method, take the last one.
func (s *Machine) begin(now time.Time) { s.now, s.undo, s.offsetsBefore = now, nil, nil }

func (s *Machine) take() Effects {
	fx := s.fx
	s.fx, s.rejectCode = Effects{}, errcode.None
	return fx
}

func (s *Machine) write(r Record)            { s.fx.Records = append(s.fx.Records, r) }
func (s *Machine) onReject(f func(*Machine)) { s.undo = append(s.undo, f) }

// reply adds the answer to a request to the effects.
func (s *Machine) reply(token any, version int16, r kmsg.Response) {
	r.SetVersion(version)
	s.fx.Replies = append(s.fx.Replies, Reply{Token: token, Response: r, Fail: Fail})
}

// group returns a group, or nil if it does not exist.
func (s *Machine) group(id string) *group { return s.groups[id] }

// drop removes a group from the machine.
func (s *Machine) drop(g *group) {
	for id := range g.pending {
		g.removePending(s, id)
	}
	for _, m := range g.members {
		s.timers.disarm(m.session)
	}
	for _, t := range []*timer{g.joinTimer, g.syncTimer} {
		if t != nil {
			s.timers.disarm(t)
		}
	}
	g.moveTo(Dead, s.now)
	delete(s.groups, g.id)
}

// Committed calls f with every committed offset, and with the start offsets of share groups, in no order. It omits offsets of a
// deleted topic whose name is used by a new one.
func (s *Machine) Committed(f func(group, topic string, partition int32, offset int64)) {
	for _, id := range s.groupIDs() {
		for _, t := range s.summary(id, false).Topics {
			for _, c := range t.Commits {
				f(id, t.Topic, c.Partition, c.Offset)
			}
		}
	}
}
