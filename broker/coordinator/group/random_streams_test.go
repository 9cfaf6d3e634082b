package group

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"millrace/broker/coordinator/group/record"
	"millrace/broker/protocol/errcode"
	"millrace/internal/testkit/testseed"
)

// streamsSchedule is a random life of a streams group: members come, go and stand still, topics change and vanish, answers get lost, the
// log refuses records, and coordinators fail within a step.
type streamsSchedule struct {
	*streamsWorld
	rng       *rand.Rand
	runners   []*runner
	lost      map[*runner]int // answers that it has not heard in a row
	epochs    map[string]int32
	committed map[int32]int64
	steps     []string
}

// runStreamsSchedule returns what is wrong, or nothing.
func runStreamsSchedule(seed uint64) (wrong string) {
	s := &streamsSchedule{
		streamsWorld: newStreamsWorld(faults{}), rng: rand.New(rand.NewPCG(seed, 1)), lost: map[*runner]int{}, epochs: map[string]int32{}, committed: map[int32]int64{},
	}
	defer func() {
		if r := recover(); r != nil {
			wrong = fmt.Sprintf("seed %d: %v\nafter %s", seed, r, strings.Join(s.steps, ", "))
			if _, ok := r.(fault); !ok {
				panic(wrong)
			}
		}
	}()
	s.settings.AssignmentInterval = time.Duration(s.rng.IntN(2)) * time.Second
	s.settings.InitialDelay = time.Duration(s.rng.IntN(3)) * time.Second
	s.settings.Standbys = s.rng.IntN(3)
	for i := range 1 + s.rng.IntN(5) {
		r := s.runner(fmt.Sprint("m", i), fmt.Sprint("p", s.rng.IntN(3)))
		r.endpoint = uint16(s.rng.IntN(2))
		s.runners = append(s.runners, r)
	}
	if s.rng.IntN(2) == 0 { // the application has used the classic protocol until now
		id, _ := s.joinTwice("app")
		s.sleep(10 * time.Second)
		s.leave("app", [2]string{id, ""})
		s.commit("app", "t", 0, 1)
		s.committed[0] = 1
	}
	if seed%2 == 1 { // assignments are jobs, and the group changes while they run
		s.settings.InlineWork, s.lazy = 0, true
	}
	for range 60 {
		s.step()
		s.check()
	}
	s.lazy = false
	s.sleep(2 * time.Minute) // members that have gone are forgotten
	s.converge()
	last := s.runner("last", "last") // whose join a crash cuts: no later epoch puts that right
	s.runners = append(s.runners, last)
	s.failWithin(last)
	s.converge()
	return ""
}

func (s *streamsSchedule) step() {
	kinds := []string{
		"beat", "beat", "beat", "beat", "beat", "beat", "beat", "beat", "lose an answer", "double", "fail within a step", "sleep", "sleep", "leave", "restart", "restart anew",
		"more partitions", "delete an internal topic", "other standbys", "refuse", "commit", "long sleep", "fail", "work", "work", "work", "refuse a job",
	}
	kind := kinds[s.rng.IntN(len(kinds))]
	r := s.runners[s.rng.IntN(len(s.runners))]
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
	case "work":
		s.work()
	case "refuse a job":
		s.reject = errcode.CoordinatorNotAvailable
		s.work()
		s.reject = 0
	case "fail":
		s.failover(0)
	case "sleep":
		s.sleep(time.Duration(s.rng.IntN(3000)) * time.Millisecond)
	case "long sleep":
		s.sleep(time.Duration(s.rng.IntN(50)) * time.Second)
	case "leave":
		r.leave()
	case "restart": // the process is the same, and has given up everything
		r.restart()
	case "restart anew":
		r.restart()
		r.id += "'"
	case "more partitions":
		n := min(s.topics.sizes["t"]+1, 6)
		for _, topic := range []string{"t", "words", "counts"} {
			s.setTopic(topic, n)
		}
	case "delete an internal topic":
		s.drop("words")
	case "other standbys":
		s.settings.Standbys = s.rng.IntN(3)
	case "refuse":
		s.reject = errcode.CoordinatorNotAvailable
		s.beat(r)
		s.reject = 0
	case "commit":
		for _, t := range r.runs.Active {
			if t.Subtopology != "0" {
				continue
			}
			if at := s.committed[t.Partition] + 1; s.commit("app", "t", t.Partition, at, by(r.id, r.epoch)) == errcode.None {
				s.committed[t.Partition] = at
			}
		}
	}
}

// failWithin lets the coordinator fail while it handles a heartbeat: some of the records survive, and the runner hears nothing.
func (s *streamsSchedule) failWithin(r *runner) {
	before := len(s.log)
	s.send(r.request())
	s.failover(s.rng.IntN(len(s.log) - before + 1))
	s.loses(r)
}

// loses notes that a runner did not hear its answer.
func (s *streamsSchedule) loses(r *runner) {
	r.told = nil
	s.lost[r]++
}

func (s *streamsSchedule) beat(r *runner) {
	had := r.epoch
	code := r.beat()
	switch code {
	case errcode.None, errcode.UnknownMemberID, errcode.CoordinatorLoadInProgress:
	case errFencedMemberEpoch:
		if s.lost[r] <= 1 {
			s.t.Fatalf("%s was fenced in epoch %d, and has missed %d answers", r.id, had, s.lost[r])
		}
	default:
		s.t.Fatalf("%s got error %d: %s", r.id, code, r.message())
	}
	if code != errcode.CoordinatorLoadInProgress {
		s.lost[r] = 0
	}
}

// check holds what must always be true.
func (s *streamsSchedule) check() {
	s.checkMachine()
	s.checkLog()
	for p, at := range s.committed {
		if have := s.s.offsets.byGroup["app"]["t"][p].offset; have != at {
			s.t.Fatalf("the offset of partition %d is %d, committed was %d", p, have, at)
		}
	}
	g := s.s.streams["app"]
	if g == nil {
		return
	}
	// What a member runs is its own, and of no other member. One that the coordinator has given up will hear of it.
	records := g.Records()
	has, owners := map[string]*record.StreamsCurrent{}, map[string]string{}
	for k, v := range records {
		if k.Kind != record.KindStreamsCurrent {
			continue
		}
		c := v.(*record.StreamsCurrent)
		has[k.Of] = c
		if c.Epoch < s.epochs[k.Of] {
			s.t.Fatalf("%s goes back from epoch %d to %d", k.Of, s.epochs[k.Of], c.Epoch)
		}
		process := records[record.Key{Kind: record.KindStreamsMember, Group: "app", Of: k.Of}].(*record.StreamsMember).ProcessID
		claim := func(what string) {
			if other := owners[what]; other != "" {
				s.t.Fatalf("%s belongs to %s and %s", what, other, k.Of)
			}
			owners[what] = k.Of
		}
		for _, t := range slices.Concat(c.Assigned.Active, c.Revoking.Active) {
			claim(fmt.Sprint("task ", t.Subtopology, "_", t.Partition))
		}
		for _, set := range []*record.TaskSet{&c.Assigned, &c.Revoking} {
			for _, t := range slices.Concat(set.Active, set.Standby, set.Warmup) {
				claim(fmt.Sprint("task ", t.Subtopology, "_", t.Partition, " in process ", process))
			}
		}
	}
	clear(s.epochs)
	for id, c := range has {
		s.epochs[id] = c.Epoch
	}
	for _, r := range s.runners {
		c := has[r.id]
		if r.epoch <= 0 || c == nil {
			continue
		}
		for _, t := range r.runs.Active {
			if !c.Assigned.Active.Has(t) && !c.Revoking.Active.Has(t) {
				s.t.Fatalf("%s runs %s, and has %+v", r.id, r.has(), c)
			}
		}
		for _, t := range r.runs.Standby {
			if !c.Assigned.Standby.Has(t) && !c.Revoking.Standby.Has(t) {
				s.t.Fatalf("%s runs %s, and has %+v", r.id, r.has(), c)
			}
		}
	}
}

// converge lets all members play by the rules. Then every task must have its owner and its copies.
func (s *streamsSchedule) converge() {
	s.steps = append(s.steps, "converge")
	for _, r := range s.runners {
		s.lost[r] = 2
	}
	for range 30 {
		for _, r := range s.runners {
			s.beat(r)
		}
		s.check()
		s.sleep(time.Second)
	}
	g := s.describeStreams()
	all, copies, processes := map[record.Task]int{}, 0, map[string]bool{}
	for _, r := range s.runners {
		processes[r.process] = true
		copies += len(r.runs.Standby)
		for _, t := range r.runs.Active {
			all[t]++
		}
	}
	tasks := int(s.topics.sizes["t"])
	want := tasks * min(s.settings.Standbys, len(processes)-1)
	if g.State != "Stable" || len(g.Members) != len(s.runners) || len(all) != 2*tasks || copies != want {
		s.t.Fatalf("it does not settle: %d of %d tasks, %d of %d copies, %+v", len(all), 2*tasks, copies, want, g)
	}
}

func TestStreamsGroupsInRandomSchedules(t *testing.T) {
	seeds := 300
	if testing.Short() {
		seeds = 100
	}
	for seed := range testseed.Range(t, seeds) {
		if wrong := runStreamsSchedule(seed); wrong != "" {
			t.Fatal(wrong)
		}
	}
}
