package group

import (
	"errors"
	"fmt"
	"time"

	"millrace/broker/coordinator"
	"millrace/broker/coordinator/group/consumer"
	"millrace/broker/coordinator/group/record"
	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// consumerGroup is a group of KIP-848 in a Machine.
type consumerGroup struct {
	*consumer.Group
	timer *timer // fires at the group's next deadline or earlier
}

func newConsumerGroup(g *consumer.Group) *consumerGroup {
	cg := &consumerGroup{Group: g}
	cg.timer = newTimer(func(s *Machine) {
		st := s.step(cg.ID())
		cg.Tick(st)
		s.finish(cg, st)
	})
	return cg
}

// step returns the arguments for one step of a group of KIP-848.
func (s *Machine) step(id string) *consumer.Step {
	return &consumer.Step{Now: s.now, Topics: s.cfg.Topics(), Settings: s.cfg.Consumers(id)}
}

// include adds the results of a group's step to the effects of the current call.
func (s *Machine) include(g *consumerGroup, st *consumer.Step) {
	if len(s.fx.Records) == 0 {
		s.fx.Records = st.Records // avoid copying thousands of records
	} else {
		s.fx.Records = append(s.fx.Records, st.Records...)
	}
	for _, job := range st.Jobs {
		s.fx.Calls = append(s.fx.Calls, &Job{job, func(s *Machine) { s.consumerJobDone(g, job) }})
	}
	if len(st.Records) > 0 || len(st.Jobs) > 0 {
		s.onReject(func(s *Machine) {
			g.TakeBack(st, s.now)
			s.wakeFor(g)
		})
	}
}

func (s *Machine) consumerJobDone(g *consumerGroup, job consumer.Job) {
	if s.consumers[g.ID()] == g { // the group may have become classic
		st := s.step(g.ID())
		g.Done(st, job)
		s.finish(g, st)
	}
}

// finish ends a step. It makes the group classic if the last member of the new protocol has left.
func (s *Machine) finish(g *consumerGroup, st *consumer.Step) {
	s.include(g, st)
	if g.BecomesClassic(st.Settings) {
		classic, _ := s.downgrade(g, true)
		s.prepareRebalance(classic)
		return
	}
	s.wakeFor(g)
}

// wakeFor arms the timer for a group's next deadline.
func (s *Machine) wakeFor(g *consumerGroup) {
	if at := g.Wake(); !at.IsZero() && s.consumers[g.ID()] == g && (g.timer.index < 0 || at.Before(g.timer.at)) {
		s.timers.arm(g.timer, at)
	}
}

// ConsumerGroupHeartbeat handles versions 0-1 (1: regular expressions, and member ids from clients). mayDescribe reports
// whether the client may describe a topic; nil allows all. Jobs call it too, on other goroutines. The request's
// regular expression must have passed consumer.CheckRegex.
func (s *Machine) ConsumerGroupHeartbeat(now time.Time, token any, c Client, mayDescribe func(topic string) bool, version int16, req *kmsg.ConsumerGroupHeartbeatRequest) Effects {
	s.begin(now)
	req.Version = version
	st := s.step(req.Group)
	st.MayDescribe = mayDescribe
	r, refused := s.consumerHeartbeat(st, c, req)
	if refused != nil {
		r = kmsg.NewPtrConsumerGroupHeartbeatResponse()
		r.ErrorCode, r.ErrorMessage = refused.Code, &refused.Message
	}
	s.reply(token, version, r)
	return s.take()
}

func (s *Machine) consumerHeartbeat(st *consumer.Step, c Client, req *kmsg.ConsumerGroupHeartbeatRequest) (*kmsg.ConsumerGroupHeartbeatResponse, *consumer.Refusal) {
	if refused := consumer.Check(req, st.Settings.Assignors); refused != nil {
		return nil, refused
	}
	if g := s.consumers[req.Group]; g != nil {
		r, refused := g.Heartbeat(st, c, req)
		if refused == nil {
			s.finish(g, st)
		}
		return r, refused
	}
	switch {
	case req.MemberEpoch > 0: // the group has expired or has become classic; the member must join again
		return nil, &consumer.Refusal{Code: errcode.UnknownMemberID, Message: fmt.Sprintf("Member %.60s is not a member of group %.60s.", req.MemberID, req.Group)}
	case req.MemberEpoch < 0 || s.groups[req.Group] == nil && s.anyGroup(req.Group) != nil:
		return nil, s.notAConsumerGroup(req.Group)
	}
	old := s.groups[req.Group]
	made, refused := s.upgraded(st, req.Group, old)
	if refused != nil {
		return nil, refused
	}
	r, refused := made.Heartbeat(st, c, req)
	if refused != nil {
		return nil, refused // made and its records are dropped
	}
	g := newConsumerGroup(made)
	s.adopt(g)
	s.include(g, st)
	if old != nil {
		s.retire(old)
	}
	s.wakeFor(g)
	return r, nil
}

func (s *Machine) notAConsumerGroup(id string) *consumer.Refusal {
	return s.notOfKind(id, "a consumer group")
}

// ConsumerGroupDescribe handles versions 0-1 (1: the protocol of each member), for groups of this machine. The answer is a
// *Described. The broker adds the authorized operations.
func (s *Machine) ConsumerGroupDescribe(now time.Time, token any, _ Client, version int16, req *kmsg.ConsumerGroupDescribeRequest) Effects {
	s.begin(now)
	r := kmsg.NewPtrConsumerGroupDescribeResponse()
	d := &Described{Response: r}
	for i, id := range req.Groups {
		rg := kmsg.NewConsumerGroupDescribeResponseGroup()
		rg.Group = id
		if g := s.consumers[id]; g != nil {
			x := g.Snapshot(s.step(id))
			d.rest = append(d.rest, func() { r.Groups[i] = x.Describe() })
		} else {
			refused := s.notAConsumerGroup(id)
			rg.ErrorCode, rg.ErrorMessage = refused.Code, &refused.Message
		}
		r.Groups = append(r.Groups, rg)
	}
	s.reply(token, version, d)
	return s.take()
}

// joinConsumers handles JoinGroup of a classic client for a group of KIP-848.
func (s *Machine) joinConsumers(g *consumerGroup, token any, c Client, version int16, req *kmsg.JoinGroupRequest) {
	st := s.step(req.Group)
	if version < 1 { // version 0 has one timeout for both
		req.RebalanceTimeoutMillis = req.SessionTimeoutMillis
	}
	r := g.Join(st, c, version, protocolsOf(req), req)
	s.include(g, st)
	if r.ErrorCode != errcode.None || !g.BecomesClassic(st.Settings) {
		s.reply(token, version, r)
		s.wakeFor(g)
		return
	}
	// The new member has replaced the last one of the new protocol, so the group becomes classic.
	classic, settled := s.downgrade(g, false)
	m := classic.byID[r.MemberID]
	classic.setJoin(m, &waiting{token, version})
	if settled {
		s.completeJoin(classic, m, classic.joinResponse(m, false))
		return
	}
	s.prepareRebalance(classic)
}

func (s *Machine) leaveConsumers(g *consumerGroup, leaving []kmsg.LeaveGroupRequestMember) []int16 {
	st := s.step(g.ID())
	codes := g.Leave(st, leaving)
	s.finish(g, st)
	return codes
}

// deleteConsumers deletes a group of KIP-848 without members.
func (s *Machine) deleteConsumers(g *consumerGroup) {
	st := s.step(g.ID())
	g.Delete(st)
	s.include(g, st)
	s.forgetConsumers(g)
}

// forgetConsumers removes a group from the machine without writing tombstones.
func (s *Machine) forgetConsumers(g *consumerGroup) {
	s.timers.disarm(g.timer)
	delete(s.consumers, g.ID())
	s.onReject(func(s *Machine) { s.consumers[g.ID()] = g })
}

// replayed has, for each group id, the position of the last record that determines its type. The latest one counts.
type replayed struct {
	n                           int
	classic, consumers, streams map[string]int
}

func newReplayed() replayed {
	return replayed{classic: map[string]int{}, consumers: map[string]int{}, streams: map[string]int{}}
}

// note records the position of such a record. A nil value is a tombstone.
func (r *replayed) note(ofType map[string]int, id string, value []byte) {
	r.n++
	if ofType[id] = r.n; value == nil {
		delete(ofType, id)
	}
}

// isNewest reports whether a group has a type, according to the latest record.
func (r *replayed) isNewest(ofType map[string]int, id string) bool {
	at := ofType[id]
	return at > 0 && at == max(r.classic[id], r.consumers[id], r.streams[id])
}

func (s *Machine) replayConsumers(rec Record) error {
	k, err := record.DecodeKey(rec.Key)
	switch {
	case errors.Is(err, coordinator.ErrUnknownRecord):
		return fmt.Errorf("%w: key version %d", ErrUnknownRecord, k.Kind)
	case err != nil:
		return err
	case k.Kind == record.KindMove:
		return s.replayMove(k, rec.Value)
	case k.Kind.OfShareGroup():
		return s.replayShares(k, rec.Value)
	case k.Kind.OfStreamsGroup():
		return s.replayStreams(k, rec.Value)
	}
	g := s.consumers[k.Group]
	if g == nil {
		if rec.Value == nil {
			return nil
		}
		g = newConsumerGroup(consumer.Loading(k.Group))
		s.consumers[k.Group] = g
	}
	if err := g.Replay(k, rec.Value); err != nil {
		return fmt.Errorf("consumer group %q: %w", k.Group, err)
	}
	if k.Kind == record.KindEpoch {
		s.replayed.note(s.replayed.consumers, k.Group, rec.Value)
	}
	return nil
}

// loadConsumers determines which ids have a group of KIP-848, and deletes the remains of former ones.
func (s *Machine) loadConsumers() {
	for _, id := range s.groupIDs() {
		g := s.consumers[id]
		if g == nil {
			continue
		}
		st := s.step(id)
		if !s.replayed.isNewest(s.replayed.consumers, id) {
			g.Delete(st)
			s.fx.Records = append(s.fx.Records, st.Records...)
			delete(s.consumers, id)
			continue
		}
		s.dropClassic(id)
		g.Loaded(st)
		s.finish(g, st)
	}
}

// dropClassic deletes the remains of a classic group if its id has a group of another type now.
func (s *Machine) dropClassic(id string) {
	if s.replayed.classic[id] > 0 {
		s.write(Record{Key: appendGroupKey(nil, id)})
	}
	if old := s.groups[id]; old != nil {
		s.drop(old)
	}
}
