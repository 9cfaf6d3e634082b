package sim

import (
	"cmp"
	"fmt"
	"testing"
	"time"

	"millrace/broker/coordinator"
	"millrace/broker/coordinator/group"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// consumerGroup is a group of KIP-848, and what its members were told.
type consumerGroup struct {
	*groupWorld
	id      string
	members []*consumerMember

	// owners has the member that was told to own a partition in an epoch. There may be only one.
	owners map[tenure]string
	newest map[int32]grant // of those, the one with the highest epoch
	// committed has the greatest offset that was acknowledged. None may go back.
	committed map[partID]int64
}

type tenure struct {
	partition, epoch int32
}

type grant struct {
	epoch int32
	to    string
	at    time.Duration
}

func newConsumerGroup(g *groupWorld) *consumerGroup {
	return &consumerGroup{groupWorld: g, id: "readers", owners: map[tenure]string{}, newest: map[int32]grant{}, committed: map[partID]int64{}}
}

// begin has the members of the new protocol join.
func (g *consumerGroup) begin() {
	for i := range 3 {
		m := &consumerMember{g: g, number: i}
		if i == 0 && g.w.chance(50) {
			m.instance = "static"
		}
		g.members = append(g.members, m)
		m.restart(true)
		g.w.after(g.w.between(0, time.Second), m.run)
	}
}

// told notes what a member owns by an answer to a request that left at a time.
func (g *consumerGroup) told(m *consumerMember, sent time.Duration) {
	who := cmp.Or(m.instance, m.id) // a static member continues with another id
	for p := range m.owns {
		at := tenure{p, m.epoch}
		if other := g.owners[at]; other != "" && other != who {
			g.w.fail("%s-%d belongs to %s and to %s in epoch %d", g.topic.name, p, other, who, m.epoch)
		}
		for _, other := range g.members {
			// A response that has waited for the log can arrive after its member's time is over, and after its successor's.
			overtaken := m.epoch < other.epoch && g.w.now >= m.goodAt+groupSession
			if _, has := other.owns[p]; has && other != m && !overtaken && g.w.now < other.goodAt+groupSession {
				g.w.fail("%s-%d belongs to %s in epoch %d; %s has not given it up in epoch %d, and its session lasts", g.topic.name, p, who, m.epoch, other.id, other.epoch)
			}
		}
		g.owners[at] = who
		switch last := g.newest[p]; {
		case last.epoch > m.epoch && last.to != who && last.at < sent:
			g.w.fail("%s-%d belongs to %s in epoch %d; %s asked after that, and was told that it has it in epoch %d", g.topic.name, p, last.to, last.epoch, who, m.epoch)
		case last.epoch < m.epoch:
			if last.to != who {
				g.w.stats.grants++
			}
			g.newest[p] = grant{m.epoch, who, g.w.now}
		}
	}
}

// least is the offset below which a partition's must not be.
func (g *consumerGroup) least(p partID) int64 {
	if offset, ok := g.committed[p]; ok {
		return offset
	}
	return -1
}

// acknowledged notes a commit. least is what was acknowledged when it left.
func (g *consumerGroup) acknowledged(by string, p partID, offset, least int64) {
	if offset < least {
		g.w.fail("%s: %s could commit offset %d, when %d was committed", p, by, offset, least)
	}
	g.w.stats.commits++
	g.committed[p] = max(g.committed[p], offset)
}

// commit commits the offset of one partition.
func (g *consumerGroup) commit(c *requests, member string, epoch int32, p partID, offset int64, then func(int16)) {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group, req.MemberID, req.Generation = g.id, member, epoch
	rp := kmsg.NewOffsetCommitRequestTopicPartition()
	rp.Partition, rp.Offset = p.index, offset
	t := kmsg.NewOffsetCommitRequestTopic()
	t.Topic, t.Partitions = p.topic, append(t.Partitions, rp)
	req.Topics = append(req.Topics, t)
	least := g.least(p)
	g.ask(c, func(now time.Time, s *group.Machine, token any) coordinator.Effects {
		return s.OffsetCommit(now, token, group.Client{}, 9, req)
	}, func(r kmsg.Response) int16 { return r.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode }, func(code int16) {
		g.w.tracef("%s in epoch %d commits %d for %s: %d", member, epoch, offset, p, code)
		if code == codeNone {
			g.acknowledged(member, p, offset, least)
		}
		then(code)
	})
}

// finish waits until every member is stable and each partition has one owner.
func (g *consumerGroup) finish() {
	if !g.w.recovers(60*time.Second, func() bool { return g.unsettled() == "" }) {
		g.w.stuck("group %s does not settle: %s %s", g.id, g.unsettled(), g.describe())
	}
	for _, m := range g.members {
		m.stopped = true
	}
	g.checkOffsets()
}

// unsettled says what is still to come; nothing: all is well.
func (g *consumerGroup) unsettled() string {
	if len(g.members) == 0 {
		return "the members have not begun"
	}
	owner := map[int32]string{}
	for _, m := range g.members {
		if m.epoch <= 0 || m.epoch != g.members[0].epoch {
			return fmt.Sprintf("%s is in epoch %d, %s in %d", m.id, m.epoch, g.members[0].id, g.members[0].epoch)
		}
		for p := range m.owns {
			if owner[p] != "" {
				return fmt.Sprintf("%s and %s have partition %d", owner[p], m.id, p)
			}
			owner[p] = m.id
		}
	}
	if len(owner) != g.topic.partitions {
		return fmt.Sprintf("%d of %d partitions have an owner", len(owner), g.topic.partitions)
	}
	state := "the coordinator is not there"
	runAt(g.w.node(g.w.ledger.image(g.offsets).Leader).groups, func(now time.Time, s *group.Machine, token any) coordinator.Effects {
		req := kmsg.NewPtrConsumerGroupDescribeRequest()
		req.Groups = []string{g.id}
		return s.ConsumerGroupDescribe(now, token, group.Client{}, 1, req)
	}, func(r kmsg.Response, code int16) {
		if code != codeNone {
			return
		}
		if d := r.(*group.Described).Complete().(*kmsg.ConsumerGroupDescribeResponse).Groups[0]; d.State != "Stable" || len(d.Members) != len(g.members) {
			state = fmt.Sprintf("the coordinator has %+v", d)
		} else {
			state = ""
		}
	})
	return state
}

// checkOffsets compares the offsets that the coordinator has with those that it has acknowledged.
func (g *consumerGroup) checkOffsets() {
	has := map[partID]int64{}
	g.w.node(g.w.ledger.image(g.offsets).Leader).groups.View(func(s *group.Machine) {
		s.Committed(func(id, topic string, partition int32, offset int64) {
			if id == g.id {
				has[partID{topic, partition}] = offset
			}
		})
	})
	for p, want := range g.committed {
		if has[p] < want {
			g.w.fail("%s: the committed offset is %d, %d was acknowledged", p, has[p], want)
		}
	}
}

// TestResponseThatOutlastsItsMember: the group's log can stall for longer than a session. The check must accept the late response to a
// member whose partition has another owner by then, and must not accept it within the session.
func TestResponseThatOutlastsItsMember(t *testing.T) {
	for age, accepted := range map[time.Duration]bool{groupSession: true, groupSession - ms: false} {
		w := newWorld(1, false)
		w.now = time.Hour
		late := &consumerMember{id: "late", epoch: 1, owns: map[int32]int64{0: 0}, goodAt: w.now - age}
		next := &consumerMember{id: "next", epoch: 2, owns: map[int32]int64{0: 0}, goodAt: w.now}
		g := &consumerGroup{
			groupWorld: &groupWorld{w: w, topic: &topicPlan{name: "t"}}, members: []*consumerMember{late, next}, owners: map[tenure]string{}, newest: map[int32]grant{},
		}
		if o := w.try(func() { g.told(late, late.goodAt) }); (o.fault == "") != accepted {
			t.Errorf("a response after %v: %q", age, o.fault)
		}
	}
}
