package sim

import (
	"time"

	"millrace/broker/replica"
	"millrace/broker/replica/referral"
	"millrace/raft"
	"millrace/raft/controller"
)

// watchful makes brokers act on a lost contact and on stalled followers, and loses large packets. The negative controls of the
// other rules do without: each is noticed in a schedule that this would change.
func watchful(p *plan) {
	p.watchful, p.controller.PreferAfterMax = true, 0
	p.faults = append(p.faults, narrowLinks)
}

// watch is what a process of a watchful run knows about its own health: see controller.Session and package membership.
type watch struct {
	contact      *controller.Contact // nil in other runs
	desk         *referral.Desk
	steppingDown bool
}

// beginWatch connects the watch of a new process with its partitions.
func (n *node) beginWatch(o *replica.Options) {
	if n.watch = (watch{}); !n.w.plan.watchful {
		return
	}
	n.watch = watch{contact: controller.NewContact(1500*ms, n.w.now), desk: referral.NewDesk(n.id, n.standing, n.w.wall)}
	o.CutOff = n.watch.desk.Active
	o.StepDown = func(stalled []int32) {
		if len(stalled) > 0 && !n.watch.steppingDown {
			n.w.tracef("node %d steps down: followers %v store nothing", n.id, stalled)
			n.w.stats.steppedDown++
		}
		n.watch.steppingDown = len(stalled) > 0
	}
}

func (n *node) image() *raft.Image { return n.w.log.At(n.seen) }

func (n *node) standing() controller.Standing {
	if n.lease.Valid(n.w.now) {
		return controller.InTouch
	}
	return n.watch.contact.Standing(n.w.now, []uint64{0, 1, 2}, n.image().Index)
}

func (n *node) asksToBeFenced() bool {
	return n.watch.contact != nil && (n.watch.steppingDown || n.watch.contact.Deaf(n.image().Index))
}

// heardVoter takes any voter's answer to a heartbeat of this process.
func (n *node) heardVoter(v *voter, h controller.Heartbeat, a controller.Answer) {
	if n.watch.contact != nil && h.BrokerEpoch == n.epoch {
		n.watch.contact.Heard(n.w.now, uint64(v.index), a, n.image().Index)
	}
}

// answerAsVoter is the answer of a voter that cannot extend a lease. Only a watchful broker has a use for it.
func (v *voter) answerAsVoter(h controller.Heartbeat, answer func(controller.Answer)) {
	if m := v.n.image(); v.w.plan.watchful {
		b := m.Broker(h.BrokerID)
		answer(controller.Answer{Index: m.Index, Fenced: b != nil && b.Epoch == h.BrokerEpoch && b.Fenced})
	}
}

// sticky is the part of a client that behaves like librdkafka: it asks for metadata only after an error, asks the broker
// that it has used last, and waits half a minute for a response. The methods of a nil sticky do nothing.
type sticky struct {
	w            *world
	p            *partLedger
	name         string
	connections  map[int32]*referral.Connection
	disconnected bool          // the broker has closed the connection
	last         time.Duration // of the last progress
}

const stickyTimeout = 30 * time.Second

func (w *world) newSticky(p *partLedger, name string) *sticky {
	if !w.plan.sticky {
		return nil
	}
	s := &sticky{w: w, p: p, name: name + " of " + p.String(), connections: map[int32]*referral.Connection{}}
	w.sticky = append(w.sticky, s)
	return s
}

func (s *sticky) at(n *node) referral.Client {
	if s.connections[n.id] == nil {
		s.connections[n.id] = new(referral.Connection)
	}
	return referral.Client{Connection: s.connections[n.id], Host: s.name, Software: "librdkafka"}
}

func (s *sticky) progressed() {
	if s != nil {
		s.last = s.w.now
	}
}

// patience returns how long the client waits for a response; usual is the time of other clients.
func (s *sticky) patience(usual time.Duration) time.Duration {
	if s == nil {
		return usual
	}
	return stickyTimeout
}

// refresh asks for metadata: see api_metadata.go.
func (s *sticky) refresh(m *metadata) {
	n := s.w.node(m.leader)
	if n == nil || s.disconnected {
		s.disconnected = false
		m.refresh(s.w, s.p)
		return
	}
	img := n.image()
	t := img.TopicByID(s.p.topicID)
	leader, epoch, referred := n.watch.desk.Leader(s.at(n), img, t, s.p.id.index)
	if rp := t.Partition(s.p.id.index); referred {
		s.w.stats.referred++
	} else {
		leader, epoch = rp.Leader, rp.LeaderEpoch
	}
	if epoch >= m.epoch {
		m.leader, m.epoch = leader, epoch
	}
}
