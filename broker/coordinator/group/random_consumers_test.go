package group

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"millrace/broker/coordinator/group/record"
	"millrace/broker/protocol/errcode"
	"millrace/internal/testkit/testseed"
)

// fault is how a schedule tells that something is wrong. It ends the schedule by a panic.
type fault string

type faults struct{}

func (faults) Helper()                        {}
func (faults) Fatalf(format string, a ...any) { panic(fault(fmt.Sprintf(format, a...))) }

// schedule is a random life of a group: consumers of both protocols come, go and stand still, answers get lost, the log refuses
// records, and coordinators fail within a step.
type schedule struct {
	*consumerWorld
	rng       *rand.Rand
	new       []*reader
	old       []*classicReader
	lost      map[*reader]int // answers that it has not heard in a row
	committed map[int32]int64
	tenures   map[[2]int32]string // reader of a partition in an epoch
	steps     []string
}

// runSchedule returns what is wrong, or nothing.
func runSchedule(seed uint64) (wrong string) {
	s := &schedule{consumerWorld: newConsumerWorld(faults{}), rng: rand.New(rand.NewPCG(seed, 0)), lost: map[*reader]int{}, committed: map[int32]int64{}, tenures: map[[2]int32]string{}}
	defer func() {
		if r := recover(); r != nil {
			wrong = fmt.Sprintf("seed %d: %v\nafter %s", seed, r, strings.Join(s.steps, ", "))
			if _, ok := r.(fault); !ok {
				panic(wrong)
			}
		}
	}()
	s.lazy = s.rng.IntN(2) == 0
	if s.rng.IntN(2) == 0 {
		s.settings.InlineWork, s.settings.TargetsAtOnce = 0, 1+s.rng.IntN(3)
	}
	s.settings.AssignmentInterval = time.Duration(s.rng.IntN(2)) * time.Second
	for i := range 1 + s.rng.IntN(4) {
		r := s.reader("g", fmt.Sprint("new", i), "t")
		if s.rng.IntN(3) == 0 {
			r.instance = fmt.Sprint("i", i)
		}
		s.new = append(s.new, r)
	}
	for i := range s.rng.IntN(3) {
		r := s.classicReader("g", s.rng.IntN(2) == 0)
		if s.rng.IntN(3) == 0 {
			r.instance = fmt.Sprint("c", i)
		}
		s.old = append(s.old, r)
	}
	for range 60 {
		s.step()
		s.check()
	}
	s.lazy = false
	s.work()
	s.sleep(2 * time.Minute) // members that have gone are forgotten
	s.converge()
	last := s.reader("g", "last", "t") // whose join a crash cuts: no later epoch puts that right
	s.new = append(s.new, last)
	s.failWithin(last)
	s.converge()
	return ""
}

func (s *schedule) step() {
	kinds := []string{
		"beat", "beat", "beat", "beat", "beat", "beat", "lose an answer", "double", "fail within a step", "play", "play", "sleep", "work", "work once", "work once",
		"leave", "leave for now", "restart", "restart anew", "more partitions", "refuse", "commit", "classic leaves", "long sleep", "fail",
	}
	kind := kinds[s.rng.IntN(len(kinds))]
	r := s.new[s.rng.IntN(len(s.new))]
	s.steps = append(s.steps, kind+" "+r.id)
	switch kind {
	case "beat":
		s.beat(r)
	case "lose an answer":
		s.send(r.request())
		s.loses(r)
	case "double":
		s.send(r.request())
		s.loses(r)
		s.beat(r)
	case "fail within a step":
		s.failWithin(r)
	case "fail":
		s.failover(0)
	case "play":
		if len(s.old) > 0 {
			s.old[s.rng.IntN(len(s.old))].play()
		}
	case "classic leaves":
		if len(s.old) > 0 {
			c := s.old[s.rng.IntN(len(s.old))]
			s.leave("g", [2]string{c.id, c.instance})
			c.id, c.generation, c.owns, c.token = "", -1, map[string][]int32{}, 0
		}
	case "sleep":
		s.sleep(time.Duration(s.rng.IntN(3000)) * time.Millisecond)
	case "long sleep":
		s.sleep(time.Duration(s.rng.IntN(50)) * time.Second)
	case "work":
		s.work()
	case "work once":
		if len(s.jobs) > 0 {
			s.workOnce()
		}
	case "leave":
		r.leave(-1)
	case "leave for now":
		if r.instance != "" {
			r.leave(-2)
			r.id += "'"
		}
	case "restart": // the process is the same, and has given up everything
		r.restart()
	case "restart anew":
		if r.instance == "" {
			r.restart()
			r.id += "'"
		}
	case "more partitions":
		s.setTopic("t", min(s.topics.sizes["t"]+1, 8))
	case "refuse":
		s.reject = errcode.CoordinatorNotAvailable
		s.beat(r)
		s.reject = 0
	case "commit":
		for p := range r.owns["t"] {
			n := r.owns["t"][p]
			if at := s.committed[n] + 1; s.commit("g", "t", n, at, by(r.id, r.epoch)) == errcode.None {
				s.committed[n] = at
			}
		}
	}
}

// failWithin lets the coordinator fail while it handles a heartbeat: some of the records survive, and the reader hears nothing.
func (s *schedule) failWithin(r *reader) {
	before := len(s.log)
	s.send(r.request())
	s.failover(s.rng.IntN(len(s.log) - before + 1))
	s.loses(r)
}

// loses notes that a reader did not hear its answer.
func (s *schedule) loses(r *reader) {
	r.full = true
	s.lost[r]++
}

func (s *schedule) beat(r *reader) {
	had := r.epoch
	code := r.beat()
	switch code {
	case errcode.None, errcode.UnknownMemberID, errcode.CoordinatorLoadInProgress:
	case errFencedMemberEpoch:
		if s.lost[r] <= 1 {
			s.t.Fatalf("%s was fenced in epoch %d, and has missed %d answers", r.id, had, s.lost[r])
		}
	default:
		s.t.Fatalf("%s got error %d: %s", r.id, code, *r.last.ErrorMessage)
	}
	if code != errcode.CoordinatorLoadInProgress {
		s.lost[r] = 0
	}
}

// check holds what must always be true.
func (s *schedule) check() {
	s.checkMachine()
	s.checkLog()
	for p, at := range s.committed {
		if have := s.s.offsets.byGroup["g"]["t"][p].offset; have != at {
			s.t.Fatalf("the offset of partition %d is %d, committed was %d", p, have, at)
		}
	}
	g := s.s.consumers["g"]
	if g == nil {
		return
	}
	// What a member reads is its own, and of no other member. One that the coordinator has given up will hear of it.
	has := map[string]record.Assignment{}
	owners := map[string]string{}
	for k, v := range g.Records() {
		if k.Kind != record.KindCurrent {
			continue
		}
		c := v.(*record.Current)
		has[k.Of] = c.Assigned.Union(c.Revoking)
		for _, p := range has[k.Of] {
			for _, n := range p.List {
				key := fmt.Sprint(p.Topic, n)
				if owners[key] != "" {
					s.t.Fatalf("partition %d belongs to %s and %s", n, owners[key], k.Of)
				}
				owners[key] = k.Of
			}
		}
	}
	check := func(id string, list []int32) {
		mine, member := has[id]
		for _, n := range list {
			if member && !mine.Has(idOf("t"), n) {
				s.t.Fatalf("%s reads partition %d, and has %v", id, n, mine)
			}
		}
	}
	for _, r := range s.new {
		if r.epoch <= 0 {
			continue
		}
		check(r.id, r.owns["t"])
		// A partition has one reader in an epoch: the group would accept a late commit of an earlier one.
		for _, n := range r.owns["t"] {
			who, at := cmp.Or(r.instance, r.id), [2]int32{n, r.epoch}
			if was := s.tenures[at]; was != "" && was != who {
				s.t.Fatalf("partition %d is read by %s and by %s in epoch %d", n, was, who, r.epoch)
			}
			s.tenures[at] = who
		}
	}
	for _, r := range s.old {
		if r.generation >= 0 && r.token == 0 {
			check(r.id, r.owns["t"])
		}
	}
}

// converge lets all consumers play by the rules. Then all must have their share.
func (s *schedule) converge() {
	s.steps = append(s.steps, "converge")
	for _, r := range s.new {
		s.lost[r] = 2
	}
	for range 30 {
		for _, r := range s.new {
			s.beat(r)
		}
		for _, r := range s.old {
			r.play()
		}
		s.check()
		s.sleep(time.Second)
	}
	g := s.describeConsumers("g")
	least, most, all := 100, 0, 0
	for _, m := range g.Members {
		n := 0
		for _, t := range m.Assignment.TopicPartitions {
			n += len(t.Partitions)
		}
		least, most, all = min(least, n), max(most, n), all+n
	}
	if g.State != "Stable" || len(g.Members) != len(s.new)+len(s.old) || all != int(s.topics.sizes["t"]) || most-least > 1 {
		s.t.Fatalf("it does not settle: %d of %d partitions, %d to %d each, %+v", all, s.topics.sizes["t"], least, most, g)
	}
}

func TestConsumersInRandomSchedules(t *testing.T) {
	seeds := 150
	if testing.Short() {
		seeds = 50
	}
	for seed := range testseed.Range(t, seeds) {
		if wrong := runSchedule(seed); wrong != "" {
			t.Fatal(wrong)
		}
	}
}
