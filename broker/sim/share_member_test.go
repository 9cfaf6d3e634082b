package sim

import (
	"fmt"
	"slices"
	"time"

	"millrace/broker/coordinator"
	"millrace/broker/coordinator/group"
	"millrace/broker/coordinator/share"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// shareMember is a consumer of a share group. It does one thing after the other.
type shareMember struct {
	*requests
	g        *shareGroup
	number   int
	lives    int
	id       string
	stopped  bool
	epoch    int32
	reads    []int32
	beatAt   time.Duration
	sessions map[int32]*shareSession // by node
	holds    map[int32][]share.Range // records that it has, by partition
}

// shareSession is a member's share session with one broker.
type shareSession struct {
	conn  uint64
	epoch int32
}

// restart begins another process.
func (m *shareMember) restart() {
	m.lives++
	m.id = fmt.Sprintf("sharer-%d-%d", m.number, m.lives)
	m.requests = newRequests(m.g.w)
	m.inOrder = true
	m.epoch, m.reads, m.beatAt = 0, nil, -time.Hour
	m.sessions, m.holds = map[int32]*shareSession{}, map[int32][]share.Range{}
}

// run does the next thing.
func (m *shareMember) run() {
	switch {
	case m.stopped:
	case !m.g.calm && m.w.chance(2):
		m.mishap()
	case m.epoch == 0 || m.w.now-m.beatAt > groupSession/10:
		m.beat()
	case len(m.reads) == 0:
		m.later()
	default:
		m.fetch(m.reads[m.w.rng.IntN(len(m.reads))])
	}
}

// later goes on when the member has processed what it has. Some records take long.
func (m *shareMember) later() {
	most := 40 * ms
	if m.w.chance(10) {
		most = 600 * ms
	}
	m.w.after(m.w.between(2*ms, most), m.run)
}

// mishap has the process stand still, or die with the records that it has.
func (m *shareMember) mishap() {
	pause := m.w.between(0, 2*groupSession)
	if m.w.chance(50) {
		m.w.tracef("%s is killed, and is back after %v", m.id, pause)
		for _, n := range m.w.nodes {
			m.disconnect(n.id)
		}
		m.restart()
	} else {
		m.w.tracef("%s is cut off for %v", m.id, pause)
	}
	m.w.after(pause, m.run)
}

// disconnect ends the member's connection to a node, which hears of that.
func (m *shareMember) disconnect(from int32) {
	n, s, who := m.w.node(from), m.sessions[from], share.Member{Group: m.g.id, ID: m.id}
	delete(m.sessions, from)
	if n == nil || s == nil {
		return
	}
	n.after(m.w.between(0, 50*ms), func() {
		if n.shares != nil {
			n.shares.Lost(who, s.conn)
		}
	})
}

func (m *shareMember) beat() {
	req := kmsg.NewPtrShareGroupHeartbeatRequest()
	req.GroupID, req.MemberID, req.MemberEpoch = m.g.id, m.id, m.epoch
	if m.epoch == 0 {
		req.SubscribedTopicNames = []string{m.g.topic.name}
	}
	m.beatAt = m.w.now
	var r *kmsg.ShareGroupHeartbeatResponse
	m.g.ask(m.requests, func(now time.Time, s *group.Machine, token any) coordinator.Effects {
		return s.ShareGroupHeartbeat(now, token, group.Client{ID: "sim", Host: "/10.0.0.1"}, 1, req)
	}, func(answer kmsg.Response) int16 { r = answer.(*kmsg.ShareGroupHeartbeatResponse); return r.ErrorCode }, func(code int16) {
		switch code {
		case codeNone:
			m.epoch = r.MemberEpoch
			if r.Assignment != nil {
				m.reads = nil
				for _, t := range r.Assignment.TopicPartitions {
					m.reads = append(m.reads, t.Partitions...)
				}
				slices.Sort(m.reads)
				m.w.tracef("%s is in epoch %d with %v", m.id, m.epoch, m.reads)
			}
		case codeUnknownMember, codeFencedMember:
			m.epoch = 0
		case codeNoAnswer, codeNotCoordinator, codeLoading, codeNotAvailable:
		default:
			m.w.fail("%s got error %d: %s", m.id, code, *r.ErrorMessage)
		}
		m.later()
	})
}

// fetch acknowledges what the member has of a partition, and asks for more.
func (m *shareMember) fetch(p int32) {
	f := &sharedFetch{page: m.w.ledger.named(m.g.topic.name, p), member: share.Member{Group: m.g.id, ID: m.id}, most: 1 + m.w.rng.IntN(40)}
	if m.w.chance(10) { // some members hear of a new leader before the old one does
		m.believes(f.page).refresh(m.w, f.page)
	}
	leader := m.believes(f.page).leader
	session := m.sessions[leader]
	if session == nil {
		session = &shareSession{conn: uint64(m.w.next())}
		m.sessions[leader] = session
	} else { // a new session ends all locks of its member
		f.acks, f.counts = m.process(m.holds[p])
		m.g.sent(f)
	}
	delete(m.holds, p)
	f.conn, f.epoch = session.conn, session.epoch
	session.epoch++
	var got []share.Range
	m.request(f.page, func(n *node, answer func(int16)) {
		n.fetchShared(f, func(code int16, ranges []share.Range) { got = ranges; answer(code) })
	}, func(code int16) {
		switch code {
		case codeNone:
			m.holds[p] = got
		case codeNoAnswer, codeNoSession, codeSessionEpoch:
			m.disconnect(leader)
		}
		m.later()
	})
}

// process decides about each record: most are accepted, some returned or rejected, and some take longer than their lock. A few make every
// member fail.
func (m *shareMember) process(holds []share.Range) (acks []share.Acknowledgement, counts map[int64]int16) {
	counts = map[int64]int16{}
	for _, r := range holds {
		for offset := r.First; offset <= r.Last; offset++ {
			counts[offset] = r.Deliveries
			what := share.Accept
			switch draw := m.w.rng.IntN(100); {
			case offset%37 == 5 || draw < 5:
				what = share.Return
			case draw < 7:
				what = share.Reject
			case draw < 8:
				continue
			}
			if n := len(acks); n > 0 && acks[n-1].Last == offset-1 && acks[n-1].Types[0] == what {
				acks[n-1].Last = offset
			} else {
				acks = append(acks, share.Acknowledgement{First: offset, Last: offset, Types: []int8{what}})
			}
		}
	}
	return acks, counts
}
