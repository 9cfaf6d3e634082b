package assign

import (
	"fmt"
	"slices"
	"testing"

	"millrace/broker/coordinator/group/record"
	"millrace/internal/testkit/testseed"

	"pgregory.net/rapid"
)

func topic(n int) record.TopicID { return record.TopicID{byte(n + 1)} }

// draw makes a group whose members have no targets yet.
func draw(t *rapid.T, same bool) *Group {
	g := &Group{Partitions: map[record.TopicID]int32{}}
	topics := rapid.IntRange(1, 5).Draw(t, "topics")
	all := make([]record.TopicID, topics)
	sizes := make([]int32, topics)
	for i := range all {
		all[i], sizes[i] = topic(i), rapid.Int32Range(1, 12).Draw(t, "partitions")
	}
	for i := range rapid.IntRange(1, 8).Draw(t, "members") {
		m := Member{ID: fmt.Sprint("m", i), Topics: all}
		if !same {
			m.Topics = slices.DeleteFunc(slices.Clone(all), func(record.TopicID) bool { return rapid.Bool().Draw(t, "without") })
		}
		if rapid.IntRange(0, 3).Draw(t, "static") == 0 {
			m.InstanceID = fmt.Sprint("i", 9-i)
		}
		for _, id := range m.Topics {
			g.Partitions[id] = sizes[slices.Index(all, id)]
		}
		g.Members = append(g.Members, m)
	}
	return g
}

// settle computes new targets and makes the members have them.
func settle(t *rapid.T, g *Group, f Func) (moved int) {
	t.Helper()
	before := map[string]record.Assignment{}
	for _, m := range g.Members {
		before[m.ID] = m.Target
	}
	g.Members = rapid.Permutation(g.Members).Draw(t, "order")
	targets := f(g)
	owners := map[string]string{}
	for i := range g.Members {
		m := &g.Members[i]
		m.Target = targets[i]
		for _, p := range m.Target {
			if !m.subscribes(p.Topic) || len(p.List) == 0 || !slices.IsSorted(p.List) {
				t.Fatalf("%s has %v of %v", m.ID, p, m.Topics)
			}
			for _, n := range p.List {
				key := fmt.Sprint(p.Topic[0], "-", n)
				if owners[key] != "" || n >= g.Partitions[p.Topic] {
					t.Fatalf("%s belongs to %s and %s", key, owners[key], m.ID)
				}
				owners[key] = m.ID
				if !before[m.ID].Has(p.Topic, n) {
					moved++
				}
			}
		}
	}
	total := 0
	for _, n := range g.Partitions {
		total += int(n)
	}
	if len(owners) != total {
		t.Fatalf("%d of %d partitions have an owner", len(owners), total)
	}
	return moved
}

func loadsOf(g *Group) (least, most int) {
	least = g.Members[0].Target.Len()
	for _, m := range g.Members {
		least, most = min(least, m.Target.Len()), max(most, m.Target.Len())
	}
	return least, most
}

// Members come and go: all partitions are assigned, equally, and no more of them move than must.
func TestUniformIsEqualAndSticky(t *testing.T) {
	rapid.Check(testseed.Rapid(t), func(t *rapid.T) {
		g := draw(t, true)
		settle(t, g, Uniform)
		for round := range 3 {
			old, total := len(g.Members), 0
			for _, n := range g.Partitions {
				total += int(n)
			}
			most := 0 // that may move
			if rapid.Bool().Draw(t, "leaves") && old > 1 {
				most = g.Members[0].Target.Len()
				g.Members = g.Members[1:]
			} else {
				g.Members = append(g.Members, Member{ID: fmt.Sprint("new", round), Topics: g.Members[0].Topics})
				most = total / len(g.Members)
			}
			moved := settle(t, g, Uniform)
			if least, more := loadsOf(g); more-least > 1 {
				t.Fatalf("members have %d to %d partitions", least, more)
			}
			if moved > most {
				t.Fatalf("%d partitions moved, %d had to", moved, most)
			}
			if again := settle(t, g, Uniform); again != 0 {
				t.Fatalf("%d partitions moved without a reason", again)
			}
		}
	})
}

// A member that must give up a partition of its target gives up one that it has not got yet.
func TestUniformTakesWhatNobodyHas(t *testing.T) {
	topic := record.TopicID{1}
	list := func(partitions ...int32) record.Assignment {
		return record.Assignment{{Topic: topic, List: partitions}}
	}
	members := func() []Member {
		return []Member{
			{ID: "a", Topics: []record.TopicID{topic}, Target: list(0, 3, 5), Owned: list(3, 5)},
			{ID: "b", Topics: []record.TopicID{topic}, Target: list(1, 2, 4), Owned: list(2, 4)},
			{ID: "new", Topics: []record.TopicID{topic}},
		}
	}
	got := Uniform(&Group{Partitions: map[record.TopicID]int32{topic: 6}, Members: members()})
	for i, want := range []record.Assignment{list(3, 5), list(2, 4), list(0, 1)} {
		if !got[i].Equal(want) {
			t.Errorf("%s gets %v, want %v", members()[i].ID, got[i], want)
		}
	}
}

// With different subscriptions no single move of a partition would make two members more equal.
func TestUniformEvensOutDifferentSubscriptions(t *testing.T) {
	rapid.Check(testseed.Rapid(t), func(t *rapid.T) {
		g := draw(t, false)
		settle(t, g, Uniform)
		for _, from := range g.Members {
			for _, p := range from.Target {
				for _, to := range g.Members {
					if to.subscribes(p.Topic) && from.Target.Len()-to.Target.Len() > 1 {
						t.Fatalf("%s has %d partitions, one of topic %d among them, and %s %d", from.ID, from.Target.Len(), p.Topic[0], to.ID, to.Target.Len())
					}
				}
			}
		}
		if again := settle(t, g, Uniform); again != 0 {
			t.Fatalf("%d partitions moved without a reason", again)
		}
	})
}

func TestRange(t *testing.T) {
	rapid.Check(testseed.Rapid(t), func(t *rapid.T) {
		g := draw(t, rapid.Bool().Draw(t, "same"))
		settle(t, g, Range)
		if again := settle(t, g, Range); again != 0 {
			t.Fatalf("%d partitions moved without a reason", again)
		}
	})
	// Equally many partitions: the same numbers of each topic. Static members come first.
	both := []record.TopicID{topic(0), topic(1)}
	g := &Group{Partitions: map[record.TopicID]int32{topic(0): 3, topic(1): 3}, Members: []Member{{ID: "a", Topics: both}, {ID: "b", InstanceID: "i", Topics: both}}}
	targets := Range(g)
	if g.Members[0].ID != "b" || fmt.Sprint(targets[0].Of(topic(0)).List, targets[0].Of(topic(1)).List, targets[1].Of(topic(1)).List) != "[0 1] [0 1] [2]" {
		t.Fatalf("%v of %v", targets, g.Members)
	}
}

func BenchmarkUniform10000(b *testing.B) {
	topics := []record.TopicID{topic(0)}
	g := &Group{Partitions: map[record.TopicID]int32{topic(0): 10_000}}
	for i := range 10_000 {
		g.Members = append(g.Members, Member{ID: fmt.Sprint("m", i), Topics: topics})
	}
	for i, target := range Uniform(g) {
		g.Members[i].Target = target
	}
	for b.Loop() {
		Uniform(g)
	}
}
