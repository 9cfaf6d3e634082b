package group

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"millrace/broker/coordinator/group/consumer"
	"millrace/broker/coordinator/group/record"
	"millrace/broker/coordinator/group/share"
	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// shareGroup is a share group (KIP-932) in a Machine.
type shareGroup struct {
	*share.Group
	timer *timer
}

func newShareGroup(id string) *shareGroup {
	g := &shareGroup{Group: share.New(id)}
	g.timer = newTimer(func(s *Machine) { s.onShares(g, g.Tick) })
	return g
}

// onShares runs one step of a share group as part of the current call.
func (s *Machine) onShares(g *shareGroup, f func(*share.Step)) {
	st := &share.Step{Now: s.now, Topics: s.cfg.Topics(), Settings: s.cfg.Shares(g.ID())}
	f(st)
	s.fx.Records = append(s.fx.Records, st.Records...)
	s.onReject(func(s *Machine) {
		g.TakeBack(st, s.now)
		s.wakeForShares(g)
	})
	s.wakeForShares(g)
}

func (s *Machine) wakeForShares(g *shareGroup) {
	if at := g.Wake(); !at.IsZero() && s.shares[g.ID()] == g && (g.timer.index < 0 || at.Before(g.timer.at)) {
		s.timers.arm(g.timer, at)
	}
}

// ShareGroupHeartbeat handles version 1.
func (s *Machine) ShareGroupHeartbeat(now time.Time, token any, c Client, version int16, req *kmsg.ShareGroupHeartbeatRequest) Effects {
	s.begin(now)
	r, refused := s.shareHeartbeat(c, req)
	if refused != nil {
		r = kmsg.NewPtrShareGroupHeartbeatResponse()
		r.ErrorCode, r.ErrorMessage = refused.Code, &refused.Message
	}
	s.reply(token, version, r)
	return s.take()
}

func (s *Machine) shareHeartbeat(c Client, req *kmsg.ShareGroupHeartbeatRequest) (r *kmsg.ShareGroupHeartbeatResponse, refused *consumer.Refusal) {
	if refused = share.Check(req); refused != nil {
		return nil, refused
	}
	g := s.shares[req.GroupID]
	if g == nil {
		if s.anyGroup(req.GroupID) != nil {
			return nil, s.notAShareGroup(req.GroupID)
		}
		if req.MemberEpoch != 0 {
			return nil, &consumer.Refusal{Code: errcode.UnknownMemberID, Message: fmt.Sprintf("Member %.60s is not a member of group %.60s.", req.MemberID, req.GroupID)}
		}
		g = s.makeShares(req.GroupID)
	}
	s.onShares(g, func(st *share.Step) { r, refused = g.Heartbeat(st, c, req) })
	if !g.HasRecord() {
		s.forgetShares(g) // the member was refused, so the new group is not needed
	}
	return r, refused
}

// makeShares adds a new share group to the machine. The caller must write its first record.
func (s *Machine) makeShares(id string) *shareGroup {
	g := newShareGroup(id)
	s.shares[id] = g
	s.onReject(func(s *Machine) { s.forgetShares(g) })
	return g
}

func (s *Machine) notAShareGroup(id string) *consumer.Refusal {
	return s.notOfKind(id, "a share group")
}

// notOfKind is the error for an id that has no group of the kind.
func (s *Machine) notOfKind(id, kind string) *consumer.Refusal {
	if s.anyGroup(id) == nil {
		return &consumer.Refusal{Code: errcode.GroupIDNotFound, Message: fmt.Sprintf("Group %.60s not found.", id)}
	}
	return &consumer.Refusal{Code: errcode.GroupIDNotFound, Message: fmt.Sprintf("Group %.60s is not %s.", id, kind)}
}

// ShareGroupDescribe handles version 1, for groups of this machine. The response is a *Described. The broker adds the authorized
// operations.
func (s *Machine) ShareGroupDescribe(now time.Time, token any, _ Client, version int16, req *kmsg.ShareGroupDescribeRequest) Effects {
	s.begin(now)
	r := kmsg.NewPtrShareGroupDescribeResponse()
	d := &Described{Response: r}
	for i, id := range req.GroupIDs {
		rg := kmsg.NewShareGroupDescribeResponseGroup()
		rg.GroupID = id
		if g := s.shares[id]; g != nil {
			x := g.Snapshot(s.cfg.Topics())
			d.rest = append(d.rest, func() { r.Groups[i] = x.Describe() })
		} else {
			refused := s.notAShareGroup(id)
			rg.ErrorCode, rg.ErrorMessage = refused.Code, &refused.Message
		}
		r.Groups = append(r.Groups, rg)
	}
	s.reply(token, version, d)
	return s.take()
}

// ShareState is the answer to LoadShareState and SaveShareState. The embedded kmsg.Response is nil.
type ShareState struct {
	kmsg.Response
	Code  int16
	State *record.ShareState // result of LoadShareState, if Code is 0
}

func (s *Machine) replyState(token any, r *ShareState) {
	s.fx.Replies = append(s.fx.Replies, Reply{Token: token, Response: r, Fail: func(r kmsg.Response, code int16) {
		if a := r.(*ShareState); a.Code == errcode.None {
			a.Code, a.State = code, nil
		}
	}})
}

// LoadShareState returns a share group's state in a partition to the partition's leader.
func (s *Machine) LoadShareState(now time.Time, token any, group string, topic record.TopicID, partition, leaderEpoch int32) Effects {
	s.begin(now)
	group = s.StoredID(group)
	r := &ShareState{Code: errcode.GroupIDNotFound}
	if g := s.shares[group]; g != nil {
		s.onShares(g, func(st *share.Step) { r.State, r.Code = g.LoadState(st, topic, partition, leaderEpoch) })
	}
	s.replyState(token, r)
	return s.take()
}

// SaveShareState stores a share group's state in a partition for the partition's leader.
func (s *Machine) SaveShareState(now time.Time, token any, group string, topic record.TopicID, partition int32, next *record.ShareState) Effects {
	s.begin(now)
	group = s.StoredID(group)
	r := &ShareState{Code: errcode.GroupIDNotFound}
	if g := s.shares[group]; g != nil {
		var name string
		var move *record.Move
		if s.cfg.Mirrors() != nil && g.Acknowledges(topic, partition, next) {
			name, _ = s.cfg.Topics().Name(topic)
			move = s.wouldMove(group, name)
		}
		s.onShares(g, func(st *share.Step) { r.Code = g.SaveState(st, topic, partition, next) })
		if r.Code == errcode.None {
			s.noteMove(group, name, move)
		}
	}
	s.replyState(token, r)
	return s.take()
}

// forgetSharesOfDeletedTopics deletes the state of a share group in deleted topics. It returns the number of topics that it has visited.
func (s *Machine) forgetSharesOfDeletedTopics(g *shareGroup) (visits int) {
	s.onShares(g, func(st *share.Step) { visits = g.ForgetDeletedTopics(st) })
	return visits
}

func (s *Machine) replayShares(k record.Key, value []byte) error {
	g := s.shares[k.Group]
	if g == nil {
		if value == nil {
			return nil
		}
		g = newShareGroup(k.Group)
		s.shares[k.Group] = g
	}
	if err := g.Replay(k, value); err != nil {
		return fmt.Errorf("share group %q: %w", k.Group, err)
	}
	return nil
}

// loadShares activates the share groups after the replay, and deletes the remains of deleted ones.
func (s *Machine) loadShares() {
	for _, id := range slices.Sorted(maps.Keys(s.shares)) {
		g := s.shares[id]
		if g.HasRecord() {
			s.onShares(g, g.Loaded)
			continue
		}
		s.onShares(g, g.Group.Delete)
		s.forgetShares(g)
	}
}

// forgetShares removes a group from the machine without writing tombstones.
func (s *Machine) forgetShares(g *shareGroup) {
	s.timers.disarm(g.timer)
	delete(s.shares, g.ID())
}

func (g *shareGroup) typeName() string                          { return "share" }
func (g *shareGroup) protocolTypeName() string                  { return "share" }
func (g *shareGroup) stateName() string                         { return g.State() }
func (g *shareGroup) hasMembers() bool                          { return g.Len() > 0 }
func (g *shareGroup) expectsMembers() bool                      { return false }
func (g *shareGroup) subscribedTo(topic string) bool            { return g.SubscribedTo(topic) }
func (g *shareGroup) retainedSince() (func(offset) int64, bool) { return nil, false }

func (g *shareGroup) delete(s *Machine) {
	s.onShares(g, g.Delete)
	s.forgetShares(g)
	s.onReject(func(s *Machine) { s.shares[g.ID()] = g })
}
