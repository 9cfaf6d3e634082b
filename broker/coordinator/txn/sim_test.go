package txn

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"testing"
	"time"

	"millrace/broker/coordinator"
	"millrace/broker/protocol/errcode"
	"millrace/internal/testkit/testseed"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A simulation of one coordinator's partition with failovers, of partitions that take data and markers, and of transactional clients. What is under
// way arrives in any order. Whatever happens, each transaction is whole or absent, as its client was told, and none stays open.

// controls leave out one of the rules that keep transactions whole: the simulation must notice.
type controls struct {
	earlyCalls    bool // markers leave before the outcome is committed
	lostCalls     bool // markers are dropped while they wait
	looseAnswers  bool // an answer counts for whatever transaction of the id is being ended
	earlyComplete bool // a transaction is complete when its first marker is written
}

// sim is one run.
type sim struct {
	controls
	rng     *rand.Rand
	now     time.Time
	events  []func()
	epoch   int32 // leader epoch of the coordinator's partition
	log     *simLog
	runner  *coordinator.Runner[*Machine]
	parts   []*simPartition
	clients []*simClient
	nextID  int64
	calm    bool // no faults, and no new transactions
	told    map[string]bool
}

// simLog is the coordinator's partition as its leader sees it.
type simLog struct {
	s         *sim
	records   []coordinator.Record
	committed int
	lost      bool
	waiters   []simWait
}

type simWait struct {
	end int64
	w   coordinator.Waiter
}

var errSimLost = errors.New("not the leader")

func (l *simLog) Read(visit func(coordinator.Record, int64)) error {
	for i, r := range l.records {
		visit(r, int64(i))
	}
	return nil
}

func (l *simLog) Append(records []coordinator.Record) (int, int64, error) {
	if l.lost {
		return 0, 0, errSimLost
	}
	l.records = append(l.records, records...)
	return len(records), l.End(), nil
}

func (l *simLog) Committed() int64 {
	if l.s.earlyCalls {
		return l.End()
	}
	return int64(l.committed)
}

func (l *simLog) WaitFor(end int64, w coordinator.Waiter) (bool, error) {
	switch {
	case l.lost:
		return false, errSimLost
	case end <= l.Committed():
		return true, nil
	}
	l.waiters = append(l.waiters, simWait{end, w})
	return false, nil
}

func (l *simLog) Start() int64       { return 0 }
func (l *simLog) End() int64         { return int64(len(l.records)) }
func (l *simLog) OnRoom(func())      {}
func (l *simLog) Damaged(error) bool { return false }

// commit moves the high watermark.
func (l *simLog) commit(n int) {
	l.committed = min(l.committed+n, len(l.records))
	waiting := l.waiters
	l.waiters = nil
	for _, w := range waiting {
		if w.end <= int64(l.committed) {
			w.w.Acked(0, nil, false)
		} else {
			l.waiters = append(l.waiters, w)
		}
	}
}

// simPartition follows the rules of a partition's leader.
type simPartition struct {
	index     int32
	open      map[int64]*simOpen
	ended     map[int64]Transaction
	committed map[string]bool
}

type simOpen struct {
	Transaction
	values []string
}

func (t Transaction) before(o Transaction) bool {
	return t.Epoch < o.Epoch || t.Epoch == o.Epoch && t.Start < o.Start
}

// write takes a record, and reports whether the client may go on.
func (p *simPartition) write(t Transaction, value string) bool {
	if last, ok := p.ended[t.ProducerID]; ok && !last.before(t) {
		return false
	}
	open := p.open[t.ProducerID]
	if open == nil {
		open = &simOpen{Transaction: t}
		p.open[t.ProducerID] = open
	}
	if open.Transaction != t {
		return false
	}
	open.values = append(open.values, value)
	return true
}

func (p *simPartition) mark(m *Markers) {
	open := p.open[m.ProducerID]
	if open != nil && !m.before(open.Transaction) {
		if m.Commit {
			for _, v := range open.values {
				p.committed[v] = true
			}
		}
		delete(p.open, m.ProducerID)
	}
	if last, ok := p.ended[m.ProducerID]; !ok || last.before(m.Transaction) {
		p.ended[m.ProducerID] = m.Transaction
	}
}

func newSim(seed uint64, c controls) *sim {
	s := &sim{controls: c, rng: rand.New(rand.NewPCG(seed, 7)), now: time.UnixMilli(1_700_000_000_000), told: map[string]bool{}}
	s.log = &simLog{s: s}
	for i := range int32(3) {
		s.parts = append(s.parts, &simPartition{i, map[int64]*simOpen{}, map[int64]Transaction{}, map[string]bool{}})
	}
	s.elect()
	for i := range 3 {
		c := &simClient{s: s, id: fmt.Sprint("id", i), newer: i > 0, writes: map[string][]int32{}}
		s.clients = append(s.clients, c)
		s.post(c.start)
	}
	return s
}

func (s *sim) post(f func()) { s.events = append(s.events, f) }

// elect makes a new leader of the coordinator's partition, which has lost a part of what was not committed.
func (s *sim) elect() {
	if s.runner != nil {
		s.log.lost = true
		s.runner.Stop()
		kept := s.log.committed + s.rng.IntN(len(s.log.records)-s.log.committed+1)
		s.log = &simLog{s: s, records: s.log.records[:kept:kept], committed: s.log.committed}
	}
	s.epoch++
	cfg := Config{
		MaxTimeout: time.Hour, IDExpiration: 7 * 24 * time.Hour, ExpiryInterval: time.Hour, CoordinatorEpoch: s.epoch,
		NewProducerID: func() (int64, bool) { s.nextID++; return s.nextID, true },
		TrustsClock:   func() bool { return true },
		Outdated:      func(int32) bool { return false },
	}
	var runner *coordinator.Runner[*Machine]
	runner = coordinator.New(s.log, coordinator.Options[*Machine]{
		New: func() *Machine { return NewMachine(cfg) }, Now: func() time.Time { return s.now }, Go: s.post,
		Call:   func(call any) { s.call(runner, call) },
		Code:   func(error) int16 { return errcode.NotCoordinator },
		Logger: slog.New(slog.DiscardHandler),
	})
	s.runner = runner
	runner.Start()
}

// call has markers written, each at a time of its own.
func (s *sim) call(runner *coordinator.Runner[*Machine], call any) {
	m, ok := call.(*Markers)
	if !ok || s.lostCalls && !s.calm && s.rng.IntN(4) == 0 {
		return
	}
	for _, p := range m.Partitions {
		if !s.calm && s.rng.IntN(3) == 0 { // the sender gives up, although the answer will come
			s.post(func() { s.answered(runner, m, p, 7) })
		}
		s.post(func() {
			code := errcode.None
			if !s.calm && s.rng.IntN(3) == 0 {
				code = 6 // NOT_LEADER_OR_FOLLOWER
			} else {
				s.parts[p.Partition].mark(m)
			}
			s.post(func() { s.answered(runner, m, p, code) })
		})
	}
}

func (s *sim) answered(runner *coordinator.Runner[*Machine], m *Markers, p Partition, code int16) {
	runner.Run(func(now time.Time, machine *Machine) Effects {
		t := machine.ids[m.ID]
		if s.looseAnswers && t != nil && t.state.ending() {
			named := *m
			named.Transaction = t.transaction()
			m = &named
		}
		if s.earlyComplete && code == errcode.None && t != nil && t.state.ending() && t.transaction() == m.Transaction {
			clear(t.marked)
			t.unmarked = 1
		}
		return machine.MarkerAnswered(now, m, p, code)
	})
}

// simCaller takes an answer, which is then under way.
type simCaller struct {
	s    *sim
	done func(kmsg.Response)
}

func (c simCaller) Reply(r kmsg.Response) { c.s.post(func() { c.done(r) }) }

// ask sends a request to the coordinator. done gets a nil response if there is none to be found.
func (s *sim) ask(f func(now time.Time, machine *Machine, to simCaller) Effects, done func(kmsg.Response)) {
	s.post(func() {
		if code := s.runner.Run(func(now time.Time, machine *Machine) Effects { return f(now, machine, simCaller{s, done}) }); code != errcode.None {
			s.post(func() { done(nil) })
		}
	})
}

// step does something that is due, in any order.
func (s *sim) step() {
	switch s.rng.IntN(12) {
	case 0:
		s.now = s.now.Add(time.Duration(s.rng.IntN(200)) * time.Millisecond)
		s.runner.Tick()
	case 1, 2:
		s.log.commit(1 + s.rng.IntN(3))
	case 3:
		if !s.calm && s.rng.IntN(15) == 0 {
			s.elect()
		}
	default:
		if len(s.events) > 0 {
			i := s.rng.IntN(len(s.events))
			f := s.events[i]
			s.events[i] = s.events[len(s.events)-1]
			s.events = s.events[:len(s.events)-1]
			f()
		}
	}
}

// run lets faults happen, then heals everything, and judges.
func (s *sim) run() error {
	for range 3000 {
		s.step()
	}
	s.calm = true
	for range 200 {
		for range 100 {
			s.step()
		}
		s.log.commit(len(s.log.records))
		s.now = s.now.Add(time.Minute)
		s.runner.Tick()
	}
	return s.judge()
}

func (s *sim) judge() error {
	for _, p := range s.parts {
		for id, t := range p.open {
			return fmt.Errorf("recovery fails in partition %d: transaction %+v of producer %d stays open", p.index, t.Transaction, id)
		}
	}
	for _, c := range s.clients {
		for value, partitions := range c.writes {
			seen := 0
			for _, p := range partitions {
				if s.parts[p].committed[value] {
					seen++
				}
			}
			committed, known := s.told[value]
			switch {
			case seen != 0 && seen != len(partitions):
				return fmt.Errorf("%s is in %d of %d partitions", value, seen, len(partitions))
			case known && committed != (seen > 0):
				return fmt.Errorf("%s: its client was told committed=%v, and it is in %d partitions", value, committed, seen)
			}
		}
	}
	return nil
}

// Each transaction is whole or absent, through failovers of its coordinator.
func TestTransactionsAreWholeOrAbsent(t *testing.T) {
	told := 0
	for seed := range testseed.Range(t, 150) {
		s := newSim(seed, controls{})
		if err := s.run(); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		told += len(s.told)
	}
	if testseed.AreFixed() && told < 1500 {
		t.Errorf("clients ended %d transactions: this tests little", told)
	}
}

func TestTheSimulationNoticesMissingRules(t *testing.T) {
	if testing.Short() {
		t.Skip("a negative control searches many seeds")
	}
	for name, c := range map[string]controls{
		"markers before the outcome is committed":    {earlyCalls: true},
		"markers that are dropped while they wait":   {lostCalls: true},
		"answers that count for another transaction": {looseAnswers: true},
		"complete before all markers are written":    {earlyComplete: true},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(2000) {
				if newSim(seed, c).run() != nil {
					return
				}
			}
			t.Error("2000 runs without a fault")
		})
	}
}
