package sim

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"millrace/broker/coordinator"
	"millrace/broker/coordinator/group"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// consumerMember is a consumer of the new protocol. It does one thing after the other, as its coordinator lets it.
type consumerMember struct {
	*requests
	g        *consumerGroup
	number   int
	lives    int
	id       string
	instance string // "": it is not static
	stopped  bool

	epoch   int32
	owns    map[int32]int64 // its position in each partition; unknown: it has not asked for it yet
	tellAll bool            // the next heartbeat repeats everything: an answer was lost
	beatAt  time.Duration   // its last heartbeat
	goodAt  time.Duration   // the last one that the coordinator has accepted
	unheard time.Duration   // when the first heartbeat without a response since goodAt was sent; 0 if there is none
}

const unknown int64 = -2

// restart begins a process, which owns nothing. If it is another one it has an id of its own.
func (m *consumerMember) restart(another bool) {
	if another {
		m.lives++
		m.id = fmt.Sprintf("reader-%d-%d", m.number, m.lives)
		m.requests = newRequests(m.g.w) // what the last process has sent may still arrive
		m.inOrder = true
	}
	m.epoch, m.owns, m.tellAll, m.beatAt = 0, map[int32]int64{}, false, -time.Hour
}

// run does the next thing.
func (m *consumerMember) run() {
	if m.stopped {
		return
	}
	if !m.g.calm && m.w.chance(4) {
		m.mishap()
		return
	}
	if m.epoch == 0 || m.w.now-m.beatAt > groupSession/10 {
		m.beat(m.epoch, m.later)
		return
	}
	for _, p := range slices.Sorted(maps.Keys(m.owns)) {
		if m.owns[p] == unknown {
			m.fetch(p)
			return
		}
	}
	if len(m.owns) == 0 || m.number == 1 && !m.w.chance(3) { // there is next to nothing to read for this one
		m.later()
		return
	}
	m.commit(slices.Sorted(maps.Keys(m.owns))[m.w.rng.IntN(len(m.owns))])
}

// later goes on after a pause.
func (m *consumerMember) later() { m.w.after(m.w.between(5*ms, 80*ms), m.run) }

// mishap is what happens to consumers.
func (m *consumerMember) mishap() {
	pause := m.w.between(0, 2*groupSession)
	switch kind := m.w.rng.IntN(5); kind {
	case 0: // it hears nobody for a while, and goes on with what it has
		m.w.tracef("%s is cut off for %v", m.id, pause)
	case 1, 2: // the process is another one, or begins again
		m.w.tracef("%s is killed, and is back after %v", m.id, pause)
		m.restart(kind == 1)
	default:
		epoch := int32(-1)
		if m.instance != "" {
			epoch = -2
		}
		m.w.tracef("%s leaves, and is back after %v", m.id, pause)
		m.owns = map[int32]int64{}
		m.beat(epoch, func() {
			m.restart(true)
			m.w.after(pause, m.run)
		})
		return
	}
	m.w.after(pause, m.run)
}

// beat sends a heartbeat, and hears what the member owns from then on. It gives up the rest at once.
func (m *consumerMember) beat(epoch int32, then func()) {
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Group, req.MemberID, req.MemberEpoch = m.g.id, m.id, epoch
	if m.instance != "" {
		req.InstanceID = &m.instance
	}
	if epoch == 0 || m.tellAll {
		req.RebalanceTimeoutMillis, req.SubscribedTopicNames = int32(groupSession.Milliseconds()), []string{m.g.topic.name}
	}
	req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	if len(m.owns) > 0 && epoch > 0 {
		t := kmsg.NewConsumerGroupHeartbeatRequestTopic()
		t.TopicID, t.Partitions = m.w.log.Head().Topic(m.g.topic.name).ID, slices.Sorted(maps.Keys(m.owns))
		req.Topics = append(req.Topics, t)
	}
	m.beatAt = m.w.now
	sent := m.w.now
	var r *kmsg.ConsumerGroupHeartbeatResponse
	m.g.ask(m.requests, func(now time.Time, s *group.Machine, token any) coordinator.Effects {
		return s.ConsumerGroupHeartbeat(now, token, group.Client{ID: "sim", Host: "/10.0.0.1"}, nil, 1, req)
	}, func(answer kmsg.Response) int16 {
		r = answer.(*kmsg.ConsumerGroupHeartbeatResponse)
		return r.ErrorCode
	}, func(code int16) {
		if epoch >= 0 {
			m.hear(code, r, sent)
		}
		then()
	})
}

func (m *consumerMember) hear(code int16, r *kmsg.ConsumerGroupHeartbeatResponse, sent time.Duration) {
	switch code {
	case codeNone:
	case codeUnknownMember, codeFencedMember:
		m.w.tracef("%s in epoch %d is fenced: %d", m.id, m.epoch, code)
		m.restart(false)
		return
	case codeNoAnswer, codeNotCoordinator, codeLoading, codeNotAvailable, codeUnreleasedInstance:
		m.tellAll, m.unheard = m.epoch > 0, cmp.Or(m.unheard, sent)
		return
	default:
		m.w.fail("%s got error %d: %s", m.id, code, *r.ErrorMessage)
	}
	unheard := m.unheard
	m.tellAll, m.goodAt, m.unheard = false, sent, 0
	if r.Assignment != nil {
		owns := map[int32]int64{}
		for _, t := range r.Assignment.Topics {
			for _, p := range t.Partitions {
				if owns[p] = unknown; m.epoch > 0 {
					if position, ok := m.owns[p]; ok {
						owns[p] = position
					}
				}
			}
		}
		if unheard != 0 && len(owns) < len(m.owns) {
			// The lost response may have asked for the revocation already, and the rebalance timeout runs from then.
			m.goodAt = unheard
		}
		m.owns = owns
	}
	if r.MemberEpoch != m.epoch || r.Assignment != nil {
		m.w.tracef("%s is in epoch %d with %v; it asked at %v, and its time runs from %v", m.id, r.MemberEpoch, slices.Sorted(maps.Keys(m.owns)), sent, m.goodAt)
	}
	m.epoch = r.MemberEpoch
	m.g.told(m, sent)
}

// fetch asks where to begin in a partition.
func (m *consumerMember) fetch(p int32) {
	g := kmsg.NewOffsetFetchRequestGroup()
	g.Group, g.MemberID, g.MemberEpoch = m.g.id, &m.id, m.epoch
	t := kmsg.NewOffsetFetchRequestGroupTopic()
	t.Topic, t.Partitions = m.g.topic.name, []int32{p}
	g.Topics = append(g.Topics, t)
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Groups = append(req.Groups, g)
	id := partID{m.g.topic.name, p}
	least, offset := m.g.least(id), int64(-1)
	m.g.ask(m.requests, func(now time.Time, s *group.Machine, token any) coordinator.Effects {
		return s.OffsetFetch(now, token, group.Client{}, 9, req)
	}, func(r kmsg.Response) int16 {
		got := r.(*kmsg.OffsetFetchResponse).Groups[0]
		if got.ErrorCode == codeNone {
			offset = got.Topics[0].Partitions[0].Offset
		}
		return got.ErrorCode
	}, func(code int16) {
		if code == codeNone {
			if offset < least {
				m.w.fail("%s: %s was told that the committed offset is %d; %d was acknowledged", id, m.id, offset, least)
			}
			m.owns[p] = max(offset, 0)
		}
		m.after(code)
	})
}

// commit commits some progress.
func (m *consumerMember) commit(p int32) {
	m.owns[p] += 1 + m.w.rng.Int64N(5)
	m.g.commit(m.requests, m.id, m.epoch, partID{m.g.topic.name, p}, m.owns[p], m.after)
}

// after goes on; with a heartbeat, if the coordinator has moved the member on.
func (m *consumerMember) after(code int16) {
	if code != codeNone {
		m.beatAt = -time.Hour
	}
	m.later()
}

// classicMember is the group's only consumer before its application is changed to the new protocol. It has read a topic for which no later
// member commits an offset.
type classicMember struct {
	*requests
	g          *consumerGroup
	id         string
	generation int32
}

func newClassicMember(g *consumerGroup) *classicMember {
	c := &classicMember{requests: newRequests(g.w), g: g}
	c.inOrder = true
	return c
}

// run joins, and goes on from there.
func (m *classicMember) run() {
	metadata := kmsg.NewConsumerMemberMetadata()
	metadata.Topics = []string{m.g.topic.name}
	req := kmsg.NewPtrJoinGroupRequest()
	req.Group, req.MemberID, req.ProtocolType = m.g.id, m.id, "consumer"
	req.SessionTimeoutMillis, req.RebalanceTimeoutMillis = int32(groupSession.Milliseconds()), int32(groupSession.Milliseconds())
	req.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: metadata.AppendTo(nil)}}
	m.g.ask(m.requests, func(now time.Time, s *group.Machine, token any) coordinator.Effects {
		return s.JoinGroup(now, token, group.Client{}, 3, req)
	}, func(r kmsg.Response) int16 {
		j := r.(*kmsg.JoinGroupResponse)
		m.id, m.generation = j.MemberID, j.Generation
		return j.ErrorCode
	}, m.then(m.sync))
}

// then goes on, or joins anew.
func (m *classicMember) then(next func()) func(int16) {
	return func(code int16) {
		if code != codeNone {
			if code == codeUnknownMember {
				m.id = ""
			}
			next = m.run
		}
		m.w.after(m.w.between(5*ms, 50*ms), next)
	}
}

func (m *classicMember) sync() {
	assignment := kmsg.NewConsumerMemberAssignment()
	t := kmsg.NewConsumerMemberAssignmentTopic()
	t.Topic, t.Partitions = m.g.topic.name, []int32{0}
	assignment.Topics = append(assignment.Topics, t)
	req := kmsg.NewPtrSyncGroupRequest()
	req.Group, req.MemberID, req.Generation = m.g.id, m.id, m.generation
	req.GroupAssignment = []kmsg.SyncGroupRequestGroupAssignment{{MemberID: m.id, MemberAssignment: assignment.AppendTo(nil)}}
	m.g.ask(m.requests, func(now time.Time, s *group.Machine, token any) coordinator.Effects {
		return s.SyncGroup(now, token, group.Client{}, 3, req)
	}, func(r kmsg.Response) int16 { return r.(*kmsg.SyncGroupResponse).ErrorCode }, m.then(func() { m.commit(0) }))
}

// commit commits an offset of each topic. Then the new members come, while this one is still known or after it has left.
func (m *classicMember) commit(n int) {
	topics := []string{m.g.topic.name, "finished"}
	if n < len(topics) {
		m.g.commit(m.requests, m.id, m.generation, partID{topics[n], 0}, 10, m.then(func() { m.commit(n + 1) }))
		return
	}
	if m.w.chance(50) {
		m.g.begin()
		return
	}
	req := kmsg.NewPtrLeaveGroupRequest()
	req.Group, req.MemberID = m.g.id, m.id
	m.g.ask(m.requests, func(now time.Time, s *group.Machine, token any) coordinator.Effects {
		return s.LeaveGroup(now, token, group.Client{}, 2, req)
	}, func(r kmsg.Response) int16 { return r.(*kmsg.LeaveGroupResponse).ErrorCode }, func(int16) { m.g.begin() })
}
