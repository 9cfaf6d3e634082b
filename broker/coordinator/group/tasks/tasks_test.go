package tasks

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"millrace/internal/testkit/testseed"
)

// parse reads members like "a/x 0:0,1 1:2 | 0:3": id and process, numbers of active tasks by subtopology, and those of standbys.
func parse(t *testing.T, text string) (members []Member) {
	t.Helper()
	for line := range strings.SplitSeq(text, "; ") {
		fields := strings.Fields(line)
		id, process, _ := strings.Cut(fields[0], "/")
		m := Member{ID: id, Process: process, Active: Set{}, Standby: Set{}}
		set := m.Active
		for _, field := range fields[1:] {
			if field == "|" {
				set = m.Standby
				continue
			}
			sub, numbers, _ := strings.Cut(field, ":")
			for number := range strings.SplitSeq(numbers, ",") {
				n, err := strconv.ParseInt(number, 10, 32)
				if err != nil {
					t.Fatal(err)
				}
				set[sub] = append(set[sub], int32(n))
			}
		}
		members = append(members, m)
	}
	return members
}

func (s Set) String() string {
	var list []string
	for _, sub := range slices.Sorted(maps.Keys(s)) {
		list = append(list, sub+":"+strings.Trim(strings.ReplaceAll(fmt.Sprint(s[sub]), " ", ","), "[]"))
	}
	return strings.Join(list, " ")
}

func describe(all map[string]Assignment) string {
	var list []string
	for _, id := range slices.Sorted(maps.Keys(all)) {
		line := strings.TrimSpace(id + " " + all[id].Active.String())
		if len(all[id].Standby) > 0 {
			line += " | " + all[id].Standby.String()
		}
		list = append(list, line)
	}
	return strings.Join(list, "; ")
}

// The groups are those of the tests of Kafka's assignor.
func TestAssign(t *testing.T) {
	for _, c := range []struct {
		name     string
		subs     []int32 // tasks of the subtopologies 0, 1 and so on
		standbys int     // with any, all subtopologies have state
		members  string
		want     string
	}{
		{name: "one task for each process", subs: []int32{3}, members: "a/x; b/y; c/z", want: "a 0:0; b 0:1; c 0:2"},
		{name: "members of one process share the tasks", subs: []int32{3, 3}, members: "a/x; b/x; c/y; d/y; e/z; f/z", want: "a 0:0; b 1:0; c 0:1; d 1:1; e 0:2; f 1:2"},
		{name: "a process with more members gets more tasks", subs: []int32{3}, members: "a/x; b/y; c/y", want: "a 0:0; b 0:1; c 0:2"},
		{name: "each process gets a task first", subs: []int32{3}, members: "a/x; b/x; c/x; d/y; e/z", want: "a 0:0; b; c; d 0:1; e 0:2"},
		{name: "four subtopologies, twice the members", subs: []int32{3, 3, 3, 3}, members: "a/x; b/y; c/y", want: "a 0:0 1:0 2:0 3:0; b 0:1 1:1 2:1 3:1; c 0:2 1:2 2:2 3:2"},
		{name: "a task without an owner goes to either", subs: []int32{3}, members: "a/x 0:0; b/y 0:1", want: "a 0:0,2; b 0:1"},
		{name: "a new member gets the task that another has too much", subs: []int32{3}, members: "a/x 0:0,2; b/y 0:1; c/z", want: "a 0:0; b 0:1; c 0:2"},
		{name: "subtopologies of different sizes", subs: []int32{6, 1}, members: "a/x 0:0,1,2,3,4,5 1:0; b/y", want: "a 0:0,1,2 1:0; b 0:3,4,5"},
		{name: "members without tasks take none away", subs: []int32{3}, members: "a/v; b/w 0:0; c/x; d/y 0:2; e/z 0:1", want: "a; b 0:0; c; d 0:2; e 0:1"},
		{name: "standbys become active", subs: []int32{3}, members: "a/x | 0:2; b/y | 0:1; c/z | 0:0", want: "a 0:2; b 0:1; c 0:0"},
		{name: "a standby becomes active in another member of its process", subs: []int32{3}, members: "a/x 0:0 | 0:1; b/y 0:2 | 0:1; c/y", want: "a 0:0; b 0:2; c 0:1"},
		{name: "old tasks stay when there are new ones", subs: []int32{6}, members: "a/x 0:1,2; b/y 0:0,3; c/z", want: "a 0:1,2; b 0:0,3; c 0:4,5"},
		{name: "no task moves between old members", subs: []int32{6}, members: "a/x 0:0,1,2; b/y 0:3,4,5; c/z", want: "a 0:0,1; b 0:3,4; c 0:2,5"},
		{name: "a member is back with its state", subs: []int32{7}, members: "a/x 0:0,1,2,6; b/y | 0:3,4,5; c/z", want: "a 0:0,1,2; b 0:3,4; c 0:5,6"},
		{
			name: "a new member has all state", subs: []int32{4, 4, 4},
			members: "a/w 0:1 1:2,3 | 0:0 1:1 2:0,1,3; b/x 0:0 1:1 2:2 | 0:1,2,3 1:0,2,3 2:0,1,3; c/y 2:0,1,3 | 0:2 1:2; d/z | 0:0,1,2,3 1:0,1,2,3 2:0,1,2,3",
			want:    "a 0:1 1:2,3; b 0:0 1:1 2:2; c 2:0,1,3; d 0:2,3 1:0",
		},
		{
			name: "two members are back with their state", subs: []int32{4, 4, 4},
			members: "a/w 0:1 1:2,3 | 0:0 1:1 2:0,1,3; b/x 0:0 1:1 2:2 | 0:1,2,3 1:0,2,3 2:0,1,3; c/y | 2:0,1,3; d/z | 0:2,3 1:0",
			want:    "a 0:1 1:2,3; b 0:0 1:1 2:2; c 2:0,1,3; d 0:2,3 1:0",
		},
		{name: "standbys are on other processes", subs: []int32{4}, standbys: 1, members: "a/w 0:0; b/x 0:1; c/y 0:2; d/z 0:3", want: "a 0:0 | 0:1; b 0:1 | 0:0; c 0:2 | 0:3; d 0:3 | 0:2"},
		{name: "two standbys of each", subs: []int32{3}, standbys: 2, members: "a/x 0:0; b/y 0:1; c/z 0:2", want: "a 0:0 | 0:1,2; b 0:1 | 0:0,2; c 0:2 | 0:0,1"},
		{name: "more standbys than processes", subs: []int32{4}, standbys: 5, members: "a/x; b/y", want: "a 0:0,2 | 0:1,3; b 0:1,3 | 0:0,2"},
		{name: "one process has no standbys", subs: []int32{2}, standbys: 3, members: "a/x; b/x", want: "a 0:0; b 0:1"},
		{name: "standbys go to members without tasks", subs: []int32{3}, standbys: 1, members: "a/u; b/v; c/w; d/x; e/y; f/z", want: "a 0:0; b 0:1; c 0:2; d | 0:0; e | 0:1; f | 0:2"},
		{name: "a new member gets one task of each subtopology", subs: []int32{2, 2}, standbys: 1, members: "a/x 0:0,1 1:0,1; b/y", want: "a 0:0 1:0 | 0:1 1:1; b 0:1 1:1 | 0:0 1:0"},
		{name: "new members get one task of each subtopology", subs: []int32{2, 2}, standbys: 1, members: "a/x; b/y", want: "a 0:0 1:0 | 0:1 1:1; b 0:1 1:1 | 0:0 1:0"},
		{name: "a standby stays though another member has no task", subs: []int32{2}, standbys: 1, members: "a/x 0:0 | 0:1; b/y 0:1; c/z", want: "a 0:0 | 0:1; b 0:1; c | 0:0"},
		{
			name: "a standby stays where the task is not active", subs: []int32{3}, standbys: 1,
			members: "a/w | 0:2; b/x 0:0 | 0:2; c/y 0:1; d/z", want: "a 0:2 | 0:1; b 0:0 | 0:2; c 0:1; d | 0:0",
		},
		{
			name: "a new process takes standbys over", subs: []int32{4}, standbys: 1,
			members: "a/x 0:0,1 | 0:2,3; b/y 0:2,3 | 0:0,1; c/z", want: "a 0:0,1 | 0:2; b 0:2 | 0:1,3; c 0:3 | 0:0",
		},
		{name: "tasks that do not exist any more", subs: []int32{2}, members: "a/x 0:0,5 7:1; b/y 0:1,-1", want: "a 0:0; b 0:1"},
		{name: "no tasks", subs: nil, standbys: 1, members: "a/x; b/y 0:1", want: "a; b"},
	} {
		var subs []Subtopology
		for i, n := range c.subs {
			subs = append(subs, Subtopology{ID: fmt.Sprint(i), Tasks: n, Stateful: c.standbys > 0})
		}
		if got := describe(Assign(parse(t, c.members), subs, c.standbys)); got != c.want {
			t.Errorf("%s: %s\ninstead of %s", c.name, got, c.want)
		}
	}
	if got := Assign(nil, []Subtopology{{ID: "0", Tasks: 3}}, 1); len(got) != 0 {
		t.Errorf("nobody: %v", got)
	}
}

// group is a streams group whose members have the assignments that they got last.
type group struct {
	members  []Member
	subs     []Subtopology
	standbys int
	joined   int
}

func drawGroup(t *rapid.T) *group {
	g := &group{standbys: rapid.IntRange(0, 3).Draw(t, "standbys")}
	for i := range rapid.IntRange(1, 4).Draw(t, "subtopologies") {
		g.subs = append(g.subs, Subtopology{ID: fmt.Sprint(i), Tasks: rapid.Int32Range(1, 9).Draw(t, "tasks"), Stateful: rapid.Bool().Draw(t, "stateful")})
	}
	for range rapid.IntRange(1, 8).Draw(t, "members") {
		g.join(t)
	}
	return g
}

func (g *group) join(t *rapid.T) {
	g.joined++
	g.members = append(g.members, Member{ID: fmt.Sprintf("m%02d", g.joined), Process: fmt.Sprint("p", rapid.IntRange(0, 5).Draw(t, "process"))})
}

// settle gives the members a new assignment, checks what holds for any, and returns how many active tasks and standbys are on members
// that did not have them before.
func (g *group) settle(t *rapid.T) (active, standby int) {
	t.Helper()
	all := Assign(g.members, g.subs, g.standbys)
	shuffled := rapid.Permutation(g.members).Draw(t, "order")
	if again := Assign(shuffled, g.subs, g.standbys); !reflect.DeepEqual(all, again) {
		t.Fatalf("%s, in another order %s", describe(all), describe(again))
	}
	processes := map[string]bool{}
	owners, copies := map[string]int{}, map[string]int{} // by task, and by task and process
	least, most := 1<<30, 0
	for i := range g.members {
		m := &g.members[i]
		processes[m.Process] = true
		a := all[m.ID]
		n := 0
		for _, task := range a.Active.tasks() {
			n++
			owners[task]++
			copies[task+m.Process]++
			if !m.Active.has(task) {
				active++
			}
		}
		least, most = min(least, n), max(most, n)
		for _, task := range a.Standby.tasks() {
			copies[task+m.Process]++
			if !m.Standby.has(task) {
				standby++
			}
		}
		m.Active, m.Standby, m.Warmup = a.Active, a.Standby, a.Warmup
	}
	if most-least > 1 {
		t.Fatalf("%d to %d active tasks: %s", least, most, describe(all))
	}
	total, want := 0, 0
	for _, s := range g.subs {
		for n := range s.Tasks {
			task := fmt.Sprint(s.ID, ":", n, " ")
			if owners[task] != 1 {
				t.Fatalf("task %s has %d owners: %s", task, owners[task], describe(all))
			}
		}
		total += int(s.Tasks)
		want += int(s.Tasks)
		if s.Stateful {
			want += int(s.Tasks) * min(g.standbys, len(processes)-1)
		}
	}
	if len(owners) != total || len(copies) != want {
		t.Fatalf("%d of %d tasks, %d of %d copies on different processes: %s", len(owners), total, len(copies), want, describe(all))
	}
	for where, n := range copies {
		if n != 1 {
			t.Fatalf("%d copies of %s: %s", n, where, describe(all))
		}
	}
	return active, standby
}

func (s Set) tasks() (list []string) {
	for sub, numbers := range s {
		if len(numbers) == 0 || !slices.IsSorted(numbers) {
			panic(fmt.Sprint(sub, numbers))
		}
		for _, n := range numbers {
			list = append(list, fmt.Sprint(sub, ":", n, " "))
		}
	}
	return list
}

func (s Set) has(task string) bool { return slices.Contains(s.tasks(), task) }

// Members come and go: every task has one owner and its standbys, and no more active tasks move than must.
func TestGroupChanges(t *testing.T) {
	rapid.Check(testseed.Rapid(t), func(t *rapid.T) {
		g := drawGroup(t)
		g.settle(t)
		total := 0
		for _, s := range g.subs {
			total += int(s.Tasks)
		}
		for range 4 {
			most := 0 // that may move
			if len(g.members) > 1 && rapid.Bool().Draw(t, "leaves") {
				i := rapid.IntRange(0, len(g.members)-1).Draw(t, "member")
				most = len(g.members[i].Active.tasks())
				g.members = slices.Delete(g.members, i, i+1)
			} else {
				g.join(t)
				most = total / len(g.members)
			}
			if moved, _ := g.settle(t); moved > most {
				t.Fatalf("%d active tasks moved, %d had to", moved, most)
			}
			if active, standby := g.settle(t); active+standby > 0 {
				t.Fatalf("%d active tasks and %d standbys moved without a reason", active, standby)
			}
		}
	})
}

// With a process for each member all of them have about equally many tasks.
func TestStandbysAreEven(t *testing.T) {
	rapid.Check(testseed.Rapid(t), func(t *rapid.T) {
		g := drawGroup(t)
		for i := range g.members {
			g.members[i].Process = g.members[i].ID
		}
		g.settle(t)
		for _, a := range g.members {
			for _, task := range a.Standby.tasks() {
				for _, b := range g.members {
					if !b.Active.has(task) && !b.Standby.has(task) && len(a.Active.tasks())+len(a.Standby.tasks()) > len(b.Active.tasks())+len(b.Standby.tasks())+1 {
						t.Fatalf("%s has %v and %v, %s only %v and %v", a.ID, a.Active, a.Standby, b.ID, b.Active, b.Standby)
					}
				}
			}
		}
	})
}

// Any assignment that members claim to have is a start: tasks twice, unknown ones, standbys beside the owner.
func TestAnyAssignmentBefore(t *testing.T) {
	rapid.Check(testseed.Rapid(t), func(t *rapid.T) {
		g := drawGroup(t)
		set := rapid.MapOfN(rapid.SampledFrom([]string{"0", "1", "2", "x"}), rapid.SliceOfN(rapid.Int32Range(-1, 10), 1, 5), 0, 4)
		for i := range g.members {
			m := &g.members[i]
			m.Active, m.Standby, m.Warmup = set.Draw(t, "active"), set.Draw(t, "standby"), set.Draw(t, "warmup")
			for _, s := range []Set{m.Active, m.Standby} {
				for _, numbers := range s {
					slices.Sort(numbers)
				}
			}
		}
		g.settle(t)
		if active, standby := g.settle(t); active+standby > 0 {
			t.Fatalf("%d active tasks and %d standbys moved without a reason", active, standby)
		}
	})
}

func large(processes int) ([]Member, []Subtopology) {
	var members []Member
	for i := range 1000 {
		members = append(members, Member{ID: fmt.Sprint("m", i), Process: fmt.Sprint("p", i%processes)})
	}
	subs := []Subtopology{{ID: "0", Tasks: 5000, Stateful: true}, {ID: "1", Tasks: 5000, Stateful: true}}
	return members, subs
}

func BenchmarkAssign10000(b *testing.B) {
	for _, processes := range []int{1000, 100, 3} {
		members, subs := large(processes)
		b.Run(fmt.Sprint("new/processes=", processes), func(b *testing.B) {
			for b.Loop() {
				Assign(members, subs, 2)
			}
		})
		all := Assign(members, subs, 2)
		for i := range members {
			members[i].Active, members[i].Standby = all[members[i].ID].Active, all[members[i].ID].Standby
		}
		b.Run(fmt.Sprint("one leaves/processes=", processes), func(b *testing.B) {
			for b.Loop() {
				Assign(members[1:], subs, 2)
			}
		})
	}
}
