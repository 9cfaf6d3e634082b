package fetch

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"millrace/broker/protocol/errcode"
	"millrace/broker/replica"
	"millrace/engine/producer"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testseed"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// These tests compare consumers with a plain implementation: a request without a session that does not wait, and so reads every
// partition and uses no mark.

const historyPartitions, historySteps = 2, 400

var historyTopics = []string{"t", "u"}

// history is a world in which seeded events happen between and during the requests of some consumers.
type history struct {
	*world
	rng          *rand.Rand
	consumers    []*consumer
	transactions map[*replica.Partition]producer.Transaction // the open ones
	lose         string                                      // the marks of this event are lost
}

func newHistory(t *testing.T, seed uint64) *history {
	h := &history{world: newWorld(t, 1000), rng: rand.New(rand.NewPCG(seed, 0)), transactions: map[*replica.Partition]producer.Transaction{}}
	h.consumers = []*consumer{
		{version: 12},
		{version: 13, isolation: 1},
		{version: 16, rack: otherRack},
		{version: 12, isolation: 1, rack: "elsewhere", withoutEpochs: true},
		{version: 13, withoutSession: true},
	}
	for _, c := range h.consumers {
		c.h, c.conn, c.plain, c.told = h, h.dial(), h.dial(), map[Place]offsets{}
	}
	return h
}

// run returns the first difference between a consumer and the plain implementation.
func (h *history) run() error {
	var weighted []event
	for _, e := range events {
		weighted = append(weighted, slices.Repeat([]event{e}, e.weight)...)
	}
	for step := range historySteps {
		e := weighted[h.rng.IntN(len(weighted))]
		if err := h.step(e); err != nil {
			return fmt.Errorf("step %d, %s: %w", step, e.name, err)
		}
	}
	return nil
}

func (h *history) step(e event) error {
	h.cutOff = false
	h.set.Expire(0)
	for _, topic := range historyTopics {
		if h.img.Topic(topic) == nil {
			h.create(topic, historyPartitions, self, other)
		}
	}
	for _, c := range h.consumers {
		if err := c.prepare(); err != nil {
			return err
		}
	}
	p := h.set.Get(historyTopics[h.rng.IntN(len(historyTopics))], h.rng.Int32N(historyPartitions))
	if e.name == h.lose {
		h.withoutMarks(func() { e.do(h, p) })
	} else {
		e.do(h, p)
	}
	for _, c := range h.consumers {
		if !c.waits {
			c.ask()
		} else if news := c.news(e.name == "ISR"); news != "" && !e.quiet {
			c.conn.awaitWake(e.name + ", with " + news)
		}
		if _, err := c.compare(); err != nil {
			return err
		}
	}
	return nil
}

// withoutMarks keeps the sessions from noticing what f does. They notice later changes.
func (h *history) withoutMarks(f func()) {
	var settled []*entry
	for _, c := range h.consumers {
		if s := h.handler.sessions.find(c.session); s != nil {
			defer func() { s.readWith.access.Rules = h.rules }()
			for _, e := range s.entries {
				if !s.marks.has(e) {
					settled = append(settled, e)
					e.registration.Cancel()
				}
			}
		}
	}
	f()
	for _, e := range settled {
		if t := h.set.Find(e.Topic, e.TopicID); t != nil {
			p := t.Partition(e.Partition)
			seen, _ := p.BeginRead(replica.NoEpoch)
			p.Register(&e.registration, e, seen, false)
		}
	}
}

// offsets are those of a partition in a response.
type offsets struct{ highWatermark, logStart int64 }

// consumer follows Kafka's protocol for sessions, and gives up partitions with errors for a while.
type consumer struct {
	h           *history
	conn, plain *conn

	version                       int16
	isolation                     int8
	rack                          string
	withoutEpochs, withoutSession bool

	session, epoch int32
	positions      []position
	listed         []position // the next request lists them
	forgotten      []Place
	told           map[Place]offsets
	waits          bool
}

// prepare mostly reads to the end before an event, and sometimes leaves a request waiting.
func (c *consumer) prepare() error {
	rng := c.h.rng
	c.assign()
	if rng.IntN(50) == 0 {
		c.isolation = 1 - c.isolation
	}
	for more := rng.IntN(5) > 0; more; {
		var err error
		c.ask()
		if more, err = c.compare(); err != nil {
			return err
		}
	}
	if c.h.lose == "" && rng.IntN(2) == 0 {
		if c.ask(); c.conn.finished {
			_, err := c.compare()
			return err
		}
		c.waits = true
	}
	return nil
}

// assign adds the partitions that the consumer lacks, and sometimes seeks in one.
func (c *consumer) assign() {
	for _, topic := range historyTopics {
		for _, p := range c.h.set.Topic(topic).Partitions() {
			at := position{Place{topic, [16]byte{}, p.Index}, p.HighWatermark(), c.h.described(p).LeaderEpoch, 1 << 20}
			if c.version >= 13 {
				at.Topic, at.TopicID = "", p.TopicID
			}
			if c.withoutEpochs {
				at.leaderEpoch = replica.NoEpoch
			}
			if c.h.rng.IntN(40) == 0 {
				at.offset = max(at.offset+c.h.rng.Int64N(6)-3, 0)
			} else if c.find(at.Place) >= 0 {
				continue
			}
			c.moveTo(at)
		}
	}
}

func (c *consumer) find(at Place) int {
	return slices.IndexFunc(c.positions, func(p position) bool { return p.Place == at })
}

func (c *consumer) moveTo(at position) {
	if i := c.find(at.Place); i >= 0 {
		c.positions[i] = at
	} else {
		c.positions = append(c.positions, at)
	}
	c.listed = append(c.listed, at)
	c.forgotten = slices.DeleteFunc(c.forgotten, func(p Place) bool { return p == at.Place })
}

func (c *consumer) request(positions []position) *kmsg.FetchRequest {
	req := newRequest(positions...)
	req.Version, req.IsolationLevel, req.Rack = c.version, c.isolation, c.rack
	return req
}

// ask sends the next request. Some have room for one batch only.
func (c *consumer) ask() {
	req := c.request(c.positions)
	if c.session != 0 {
		req = c.request(c.listed)
		for _, at := range c.forgotten {
			req.ForgottenTopics = append(req.ForgottenTopics, kmsg.FetchRequestForgottenTopic{Topic: at.Topic, TopicID: at.TopicID, Partitions: []int32{at.Partition}})
			delete(c.told, at)
		}
	}
	if !c.withoutSession {
		req.SessionID, req.SessionEpoch = c.session, c.epoch
	}
	if c.h.rng.IntN(3) == 0 {
		req.MaxBytes = 1
	}
	c.listed, c.forgotten = nil, nil
	c.conn.send(req)
}

func (c *consumer) readEverything() map[Place]kmsg.FetchResponseTopicPartition {
	req := c.request(c.positions)
	req.MaxWaitMillis = 0
	return results(c.plain.fetch(req))
}

func sendsAway(p kmsg.FetchResponseTopicPartition) bool {
	return p.ErrorCode != errcode.None || p.PreferredReadReplica >= 0
}

// news describes a partition for which a request should not wait any longer. It returns "" if there is none. A preferred replica
// counts only with redirects, because one that results from a follower's progress may wait for max.wait.
func (c *consumer) news(redirects bool) string {
	for at, p := range c.readEverything() {
		if p.ErrorCode != errcode.None || len(p.RecordBatches) > 0 || redirects && sendsAway(p) {
			return fmt.Sprintf("%+v: %+v", c.positions[c.find(at)], p)
		}
	}
	return ""
}

// compare takes the response to the request in progress, and checks it. It reports whether the consumer has changed a position.
func (c *consumer) compare() (moved bool, err error) {
	resp, all := c.conn.receive(), c.readEverything()
	incremental, got := c.session != 0, results(resp)
	if c.waits, c.session = false, resp.SessionID; resp.ErrorCode != errcode.None || (c.session == 0) != c.withoutSession {
		return false, fmt.Errorf("error %d, session %d", resp.ErrorCode, resp.SessionID)
	}
	c.epoch++
	available, served := false, false
	for _, at := range slices.Clone(c.positions) {
		want := all[at.Place]
		p, listed := got[at.Place]
		last, known := c.told[at.Place]
		news := !incremental || !known || sendsAway(want) || last != offsets{want.HighWatermark, want.LogStartOffset}
		if listed != (news || len(p.RecordBatches) > 0) || listed && !agrees(p, want) {
			return false, fmt.Errorf("version %d, rack %q, %+v: the client knew %+v and got %+v (listed: %t), want %+v", c.version, c.rack, at, last, p, listed, want)
		}
		available, served = available || len(want.RecordBatches) > 0, served || len(p.RecordBatches) > 0
		moved = listed && c.follow(at, p) || moved
	}
	if available != served {
		return false, fmt.Errorf("version %d: no records, although there are some", c.version)
	}
	return moved, nil
}

// agrees reports whether a partition of a response is that of the plain implementation, perhaps with fewer records.
func agrees(got, want kmsg.FetchResponseTopicPartition) bool {
	return got.ErrorCode == want.ErrorCode && got.PreferredReadReplica == want.PreferredReadReplica && got.HighWatermark == want.HighWatermark &&
		got.LastStableOffset == want.LastStableOffset && got.LogStartOffset == want.LogStartOffset && bytes.HasPrefix(want.RecordBatches, got.RecordBatches)
}

// follow acts on a partition of a response. It reports whether the position has changed.
func (c *consumer) follow(at position, p kmsg.FetchResponseTopicPartition) bool {
	if c.told[at.Place] = (offsets{p.HighWatermark, p.LogStartOffset}); p.ErrorCode != errcode.None {
		delete(c.told, at.Place)
	}
	switch {
	case sendsAway(p):
		c.positions = slices.DeleteFunc(c.positions, func(p position) bool { return p.Place == at.Place })
		c.forgotten = append(c.forgotten, at.Place)
	case len(p.RecordBatches) > 0:
		at.offset = nextOffset(at.offset, p.RecordBatches)
		c.moveTo(at)
	default:
		return false
	}
	return true
}

func TestSessionsReportWhatAReadOfEverythingFinds(t *testing.T) {
	seeds := 20
	if testing.Short() {
		seeds = 3
	}
	for seed := range testseed.Range(t, seeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			if err := newHistory(t, seed).run(); err != nil {
				t.Error(err)
			}
		})
	}
}

// This is the negative control of the comparison. The marks of one kind of event are lost.
func TestTheComparisonNoticesLostMarks(t *testing.T) {
	for _, name := range []string{"record", "transaction", "acknowledgement", "log start", "leader", "epoch in the metadata", "epoch in a stream", "ISR", "deletion", "ACL"} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(10) {
				h := newHistory(t, seed)
				if h.lose = name; h.run() != nil {
					return
				}
			}
			t.Error("nothing is noticed")
		})
	}
}

// A follower's log may change without a mark until it agrees with its leader.
func TestASessionNoticesThatAFollowersLogBeginsAnew(t *testing.T) {
	h := newHistory(t, 1)
	h.create("t", 1, self, other)
	c, p := h.dial(), h.set.Get("t", 0)
	h.elect(p, other)
	h.apply()
	in, _, err := p.Follow(other, h.described(p).LeaderEpoch, 1)
	must.OK(t, err)
	next := c.openSession(starts(1))
	if resp := c.fetch(next()); len(resp.Topics) > 0 {
		t.Fatalf("before the change: %+v", resp)
	}
	must.Get(p.CutTo(in, replica.Verdict{Kind: replica.Restart, Offset: 100}))
	if got := results(c.fetch(next()))[starts(1)[0].Place]; got.ErrorCode == errcode.None {
		t.Errorf("the log begins at 100, and a read at 0 gets %+v", got)
	}
}
