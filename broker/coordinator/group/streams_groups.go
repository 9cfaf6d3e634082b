package group

import (
	"fmt"
	"time"

	"millrace/broker/coordinator/group/consumer"
	"millrace/broker/coordinator/group/record"
	"millrace/broker/coordinator/group/streams"
	"millrace/broker/coordinator/group/topology"
	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// streamsGroup is a streams group (KIP-1071) in a Machine.
type streamsGroup struct {
	*streams.Group
	timer *timer
}

func newStreamsGroup(id string) *streamsGroup {
	g := &streamsGroup{Group: streams.New(id)}
	g.timer = newTimer(func(s *Machine) { s.onStreams(g, g.Tick) })
	return g
}

// onStreams runs one step of a streams group as part of the current call.
func (s *Machine) onStreams(g *streamsGroup, f func(*streams.Step)) {
	st := &streams.Step{Now: s.now, Topics: s.cfg.Topics(), Settings: s.cfg.Streams(g.ID())}
	f(st)
	if job := st.Job; job != nil {
		s.fx.Calls = append(s.fx.Calls, &Job{job, func(s *Machine) { s.streamsJobDone(g, job) }})
	}
	if len(st.Records) > 0 || st.Job != nil {
		s.fx.Records = append(s.fx.Records, st.Records...)
		s.onReject(func(s *Machine) {
			g.TakeBack(st, s.now)
			s.wakeForStreams(g)
		})
	}
	s.wakeForStreams(g)
}

func (s *Machine) streamsJobDone(g *streamsGroup, job *streams.Assignment) {
	if s.streams[g.ID()] == g { // the group may have been deleted
		s.onStreams(g, func(st *streams.Step) { g.Done(st, job) })
	}
}

func (s *Machine) wakeForStreams(g *streamsGroup) {
	if at := g.Wake(); !at.IsZero() && s.streams[g.ID()] == g && (g.timer.index < 0 || at.Before(g.timer.at)) {
		s.timers.arm(g.timer, at)
	}
}

// StreamsHeartbeat is the answer to StreamsGroupHeartbeat, with the internal topics that the broker must create.
type StreamsHeartbeat struct {
	*kmsg.StreamsGroupHeartbeatResponse
	Missing []topology.Topic
}

// StreamsGroupHeartbeat handles versions 0-1. The answer is a *StreamsHeartbeat.
func (s *Machine) StreamsGroupHeartbeat(now time.Time, token any, c Client, version int16, req *kmsg.StreamsGroupHeartbeatRequest) Effects {
	s.begin(now)
	r, refused := s.streamsHeartbeat(c, req)
	if refused != nil {
		r = &StreamsHeartbeat{StreamsGroupHeartbeatResponse: streams.NewResponse()}
		r.ErrorCode, r.ErrorMessage = refused.Code, &refused.Message
	}
	s.reply(token, version, r)
	return s.take()
}

func (s *Machine) streamsHeartbeat(c Client, req *kmsg.StreamsGroupHeartbeatRequest) (r *StreamsHeartbeat, refused *consumer.Refusal) {
	if refused = streams.Check(req); refused != nil {
		return nil, refused
	}
	g, old := s.streams[req.Group], s.groups[req.Group]
	if g == nil {
		switch {
		case req.MemberEpoch > 0: // the group has expired or has another type now; the member must join again
			return nil, &consumer.Refusal{Code: errcode.UnknownMemberID, Message: fmt.Sprintf("Member %.60s is not a member of group %.60s.", req.MemberID, req.Group)}
		case req.MemberEpoch < 0, old == nil && s.anyGroup(req.Group) != nil, old != nil && (old.hasMembers() || old.expectsMembers()):
			return nil, s.notAStreamsGroup(req.Group)
		}
		g = newStreamsGroup(req.Group)
	}
	r = &StreamsHeartbeat{}
	s.onStreams(g, func(st *streams.Step) { r.StreamsGroupHeartbeatResponse, r.Missing, refused = g.Heartbeat(st, c, req) })
	if refused == nil && s.streams[req.Group] == nil {
		s.adoptStreams(g, old)
	}
	return r, refused
}

// adoptStreams adds a new streams group to the machine. old is the empty classic group that it replaces, or nil.
func (s *Machine) adoptStreams(g *streamsGroup, old *group) {
	s.streams[g.ID()] = g
	s.onReject(func(s *Machine) {
		s.timers.disarm(g.timer)
		delete(s.streams, g.ID())
	})
	if old != nil {
		s.retire(old)
	}
	s.wakeForStreams(g)
}

// checkStreamsCommit is checkCommit for a streams group. Such a group has the names of its topics, not their ids.
func (s *Machine) checkStreamsCommit(g *streamsGroup, version int16, memberID string, epoch int32) (code int16, allowed func(topic record.TopicID, partition int32) bool) {
	code, byName := g.CheckCommit(version, memberID, epoch)
	if byName == nil {
		return code, nil
	}
	return code, func(topic record.TopicID, partition int32) bool {
		name, ok := s.cfg.Topics().Name(topic)
		return ok && byName(name, partition)
	}
}

func (s *Machine) notAStreamsGroup(id string) *consumer.Refusal {
	return s.notOfKind(id, "a streams group")
}

// StreamsGroupDescribe handles versions 0-1, for groups of this machine. The response is a *Described. The broker adds the authorized
// operations.
func (s *Machine) StreamsGroupDescribe(now time.Time, token any, _ Client, version int16, req *kmsg.StreamsGroupDescribeRequest) Effects {
	s.begin(now)
	r := kmsg.NewPtrStreamsGroupDescribeResponse()
	d := &Described{Response: r}
	for i, id := range req.Groups {
		rg := kmsg.NewStreamsGroupDescribeResponseGroup()
		rg.Group = id
		if g := s.streams[id]; g != nil {
			s.onStreams(g, func(st *streams.Step) {
				x := g.Snapshot(st)
				d.rest = append(d.rest, func() { r.Groups[i] = x.Describe(req.IncludeTopologyDescription) })
			})
		} else {
			refused := s.notAStreamsGroup(id)
			rg.ErrorCode, rg.ErrorMessage = refused.Code, &refused.Message
		}
		r.Groups = append(r.Groups, rg)
	}
	s.reply(token, version, d)
	return s.take()
}

func (s *Machine) replayStreams(k record.Key, value []byte) error {
	g := s.streams[k.Group]
	if g == nil {
		if value == nil {
			return nil
		}
		g = newStreamsGroup(k.Group)
		s.streams[k.Group] = g
	}
	if err := g.Replay(k, value); err != nil {
		return fmt.Errorf("streams group %q: %w", k.Group, err)
	}
	if k.Kind == record.KindStreamsEpoch {
		s.replayed.note(s.replayed.streams, k.Group, value)
	}
	return nil
}

// loadStreams activates the streams groups after the replay, and deletes the remains of those that were deleted or have another type now.
func (s *Machine) loadStreams() {
	for _, id := range s.groupIDs() {
		g := s.streams[id]
		switch {
		case g == nil:
		case s.replayed.isNewest(s.replayed.streams, id):
			s.dropClassic(id)
			s.onStreams(g, g.Loaded)
		default:
			s.onStreams(g, g.Group.Delete)
			s.forgetStreams(g)
		}
	}
}

// forgetStreams removes a group from the machine without writing tombstones.
func (s *Machine) forgetStreams(g *streamsGroup) {
	s.timers.disarm(g.timer)
	delete(s.streams, g.ID())
}

func (g *streamsGroup) typeName() string               { return "streams" }
func (g *streamsGroup) protocolTypeName() string       { return "streams" }
func (g *streamsGroup) stateName() string              { return g.State() }
func (g *streamsGroup) hasMembers() bool               { return g.Len() > 0 }
func (g *streamsGroup) expectsMembers() bool           { return false }
func (g *streamsGroup) subscribedTo(topic string) bool { return g.SubscribedTo(topic) }

func (g *streamsGroup) retainedSince() (func(offset) int64, bool) { return retained(g.Emptied()) }

func (g *streamsGroup) delete(s *Machine) {
	s.onStreams(g, g.Delete)
	s.forgetStreams(g)
	s.onReject(func(s *Machine) { s.streams[g.ID()] = g })
}
