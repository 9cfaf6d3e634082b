package topology

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"millrace/internal/testkit/testseed"
)

// topics has the partitions of the topics that exist.
type topics map[string]int32

func (t topics) partitions(topic string) int32 { return t[topic] }

func open(name string) Topic                    { return Topic{Name: name} }
func fixed(name string, partitions int32) Topic { return Topic{Name: name, Partitions: partitions} }

// sizes returns the partitions of the topics that are to be created.
func sizes(c Configured) string {
	list := make([]string, 0, len(c.Create))
	for _, topic := range c.Create {
		list = append(list, fmt.Sprint(topic.Name, "=", topic.Partitions))
	}
	return strings.Join(list, " ")
}

func TestPartitionsOfInternalTopics(t *testing.T) {
	for _, c := range []struct {
		name   string
		exist  topics
		subs   []Subtopology
		create string // what is missing
		status int8
		detail string // part of it
	}{
		{
			name: "a repartition topic and changelogs follow the largest source", exist: topics{"a": 2, "b": 5},
			subs: []Subtopology{
				{ID: "0", Sources: []string{"a", "b"}, RepartitionSinks: []string{"r"}, Changelogs: []Topic{open("c0")}},
				{ID: "1", RepartitionSources: []Topic{open("r")}, Changelogs: []Topic{open("c1")}},
			},
			create: "c0=5 c1=5 r=5", status: MissingInternalTopics, detail: "Internal topics are missing: c0, c1, r",
		},
		{
			name: "the application fixes a number", exist: topics{"a": 2},
			subs: []Subtopology{
				{ID: "0", Sources: []string{"a"}, RepartitionSinks: []string{"r", "s"}},
				{ID: "1", RepartitionSources: []Topic{fixed("r", 7), open("s")}, Changelogs: []Topic{open("c")}},
			},
			create: "c=7 r=7 s=2", status: MissingInternalTopics,
		},
		{
			name: "numbers come from repartition topics upstream", exist: topics{"a": 3},
			subs: []Subtopology{
				{ID: "0", Sources: []string{"a"}, RepartitionSources: []Topic{fixed("r", 4)}, RepartitionSinks: []string{"s"}},
				{ID: "1", RepartitionSources: []Topic{open("s")}, RepartitionSinks: []string{"r"}},
			},
			create: "r=4 s=4", status: MissingInternalTopics,
		},
		{
			name: "an earlier subtopology does not wait for a larger source", exist: topics{"a": 2, "b": 8},
			subs: []Subtopology{
				{ID: "1", Sources: []string{"b"}, RepartitionSinks: []string{"r"}},
				{ID: "0", Sources: []string{"a"}, RepartitionSources: []Topic{open("r")}, RepartitionSinks: []string{"s"}},
				{ID: "2", RepartitionSources: []Topic{open("s")}},
			},
			create: "r=8 s=2", status: MissingInternalTopics,
		},
		{
			name: "a source topic decides for its copartition group", exist: topics{"a": 9, "b": 2},
			subs: []Subtopology{
				{ID: "0", Sources: []string{"a"}, RepartitionSinks: []string{"r"}},
				{ID: "1", Sources: []string{"b"}, RepartitionSources: []Topic{open("r")}, Copartitions: []Copartition{{Sources: []int16{0}, RepartitionSources: []int16{0}}}},
			},
			create: "r=2", status: MissingInternalTopics,
		},
		{
			name: "the largest decides in a group of repartition topics", exist: topics{"a": 9, "b": 2},
			subs: []Subtopology{
				{ID: "0", Sources: []string{"a"}, RepartitionSinks: []string{"r"}},
				{ID: "1", Sources: []string{"b"}, RepartitionSinks: []string{"s"}},
				{ID: "2", RepartitionSources: []Topic{open("r"), open("s")}, Copartitions: []Copartition{{RepartitionSources: []int16{0, 1}}}},
			},
			create: "r=9 s=9", status: MissingInternalTopics,
		},
		{
			name: "a fixed number decides in a group of repartition topics, whatever is fixed elsewhere", exist: topics{"a": 9},
			subs: []Subtopology{
				{ID: "0", Sources: []string{"a"}, RepartitionSinks: []string{"r", "s", "t"}},
				{ID: "1", RepartitionSources: []Topic{fixed("r", 3), open("s")}, Copartitions: []Copartition{{RepartitionSources: []int16{0, 1}}}},
				{ID: "2", RepartitionSources: []Topic{fixed("t", 5)}, Copartitions: []Copartition{{RepartitionSources: []int16{0}}}},
			},
			create: "r=3 s=3 t=5", status: MissingInternalTopics,
		},
		{
			name: "source topics of a copartition group differ", exist: topics{"foo": 6, "bar": 3},
			subs:   []Subtopology{{ID: "0", Sources: []string{"foo", "bar"}, Copartitions: []Copartition{{Sources: []int16{0, 1}}}}},
			status: IncorrectlyPartitionedTopics, detail: "Following topics do not have the same number of partitions: [{bar=3, foo=6}]",
		},
		{
			name: "fixed numbers of a copartition group differ", exist: topics{"a": 1},
			subs: []Subtopology{
				{ID: "0", Sources: []string{"a"}, RepartitionSinks: []string{"r", "s"}},
				{ID: "1", RepartitionSources: []Topic{fixed("r", 10), fixed("s", 5)}, Copartitions: []Copartition{{RepartitionSources: []int16{0, 1}}}},
			},
			status: IncorrectlyPartitionedTopics, detail: "[{r=10, s=5}]",
		},
		{
			name: "a fixed number differs from the source topic of its group", exist: topics{"a": 2},
			subs: []Subtopology{{
				ID: "0", Sources: []string{"a"}, RepartitionSources: []Topic{fixed("r", 10)}, RepartitionSinks: []string{"r"},
				Copartitions: []Copartition{{Sources: []int16{0}, RepartitionSources: []int16{0}}},
			}},
			status: IncorrectlyPartitionedTopics, detail: "[10] of repartition topic [r] doesn't match number of partitions [2]",
		},
		{
			name: "an internal topic exists with another number", exist: topics{"a": 2, "c": 3},
			subs:   []Subtopology{{ID: "0", Sources: []string{"a"}, Changelogs: []Topic{open("c"), open("d")}}},
			status: IncorrectlyPartitionedTopics, detail: "Existing topic c has different number of partitions: expected 2, found 3",
		},
		{
			name: "source topics are missing", exist: topics{"a": 2},
			subs:   []Subtopology{{ID: "0", Sources: []string{"e", "a", "d"}}, {ID: "1", Sources: []string{"c", "b", "c"}}},
			status: MissingSourceTopics, detail: "Source topics b, c, d and 1 additional topics are missing.",
		},
		{
			name:   "repartition topics depend on each other only",
			subs:   []Subtopology{{ID: "0", RepartitionSources: []Topic{open("r")}, RepartitionSinks: []string{"r"}}},
			status: Invalid, detail: "loops",
		},
		{
			name: "nothing writes to a repartition topic", exist: topics{"a": 2},
			subs:   []Subtopology{{ID: "0", Sources: []string{"a"}, RepartitionSources: []Topic{open("r")}}},
			status: Invalid, detail: "never used as a sink topic",
		},
		{name: "no sources", subs: []Subtopology{{ID: "0", RepartitionSinks: []string{"r"}}}, status: Invalid, detail: "No source topics found for subtopology 0"},
		{name: "an expression", subs: []Subtopology{{ID: "0", Sources: []string{"a"}, SourceRegexes: []string{"a.*"}}}, status: Invalid, detail: "Regular expressions"},
		{name: "an id twice", subs: []Subtopology{{ID: "0", Sources: []string{"a"}}, {ID: "0", Sources: []string{"b"}}}, status: Invalid, detail: "Subtopology 0 is described twice"},
		{
			name: "a topic twice", subs: []Subtopology{{ID: "0", Sources: []string{"a"}, Changelogs: []Topic{open("c"), open("c")}}},
			status: Invalid, detail: "Subtopology 0 describes topic c twice",
		},
		{
			name: "two numbers for a topic", subs: []Subtopology{{ID: "0", RepartitionSources: []Topic{fixed("r", 2)}}, {ID: "1", RepartitionSources: []Topic{fixed("r", 1)}}},
			status: Invalid, detail: "with 1 and with 2 partitions",
		},
		{
			name: "a changelog with a number", subs: []Subtopology{{ID: "0", Sources: []string{"a"}, Changelogs: []Topic{fixed("c", 1)}}},
			status: Invalid, detail: "must have an undefined partition count, but it is set to 1",
		},
		{
			name: "a number below 0", subs: []Subtopology{{ID: "0", RepartitionSources: []Topic{fixed("r", -1)}}},
			status: Invalid, detail: "cannot have -1 partitions",
		},
		{
			name: "an index beyond the list", subs: []Subtopology{{ID: "0", Sources: []string{"a"}, Copartitions: []Copartition{{Sources: []int16{1}}}}},
			status: Invalid, detail: "copartition groups",
		},
		{
			name: "an index below 0", subs: []Subtopology{{ID: "0", Sources: []string{"a"}, Copartitions: []Copartition{{RepartitionSources: []int16{-1}}}}},
			status: Invalid, detail: "copartition groups",
		},
	} {
		got := Configure(c.subs, c.exist.partitions)
		if got.Problem == nil || got.Problem.Status != c.status || !strings.Contains(got.Problem.Detail, c.detail) || got.Subtopologies != nil {
			t.Errorf("%s: %+v %+v", c.name, got.Problem, got.Subtopologies)
		}
		if sizes(got) != c.create {
			t.Errorf("%s: creates %s instead of %s", c.name, sizes(got), c.create)
		}
	}
}

func TestConfigured(t *testing.T) {
	settings := []Setting{{"cleanup.policy", "compact"}}
	got := Configure([]Subtopology{
		{
			ID: "1", Sources: []string{"table"}, RepartitionSources: []Topic{{Name: "r", Replicas: 3}}, Changelogs: []Topic{{Name: "table"}, {Name: "c", Settings: settings}},
			Copartitions: []Copartition{{Sources: []int16{0}, RepartitionSources: []int16{0}}},
		},
		{ID: "0", Sources: []string{"b", "a", "b"}, RepartitionSinks: []string{"r"}},
	}, topics{"a": 1, "b": 4, "table": 2, "r": 2, "c": 2}.partitions)
	want := Configured{Subtopologies: []ConfiguredSubtopology{
		{ID: "0", Tasks: 4, Sources: []string{"a", "b"}, RepartitionSinks: []string{"r"}},
		{
			ID: "1", Tasks: 2, Stateful: true, Sources: []string{"table"}, RepartitionSources: []Topic{{Name: "r", Partitions: 2, Replicas: 3}},
			Changelogs: []Topic{{Name: "c", Partitions: 2, Settings: settings}, {Name: "table", Partitions: 2}},
		},
	}}
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("%+v %+v", got, got.Problem)
	}
}

// The lists are what Java printed for maps with these keys.
func TestKafkaOrder(t *testing.T) {
	numbers := func(n int) (ids []string) {
		for i := range n {
			ids = append(ids, fmt.Sprint(i))
		}
		return ids
	}
	for _, c := range []struct {
		ids  []string
		want string
	}{
		{numbers(12), "0 11 1 2 3 4 5 6 7 8 9 10"},
		{numbers(13), "11 12 0 1 2 3 4 5 6 7 8 9 10"},
		{numbers(25), "22 23 24 10 11 12 13 14 15 16 17 18 19 0 1 2 3 4 5 6 7 8 9 20 21"},
		{
			[]string{"orders", "customers", "Übersicht", "😀", "a-long-name-of-a-subtopology", "KSTREAM-0000000001"},
			"Übersicht a-long-name-of-a-subtopology KSTREAM-0000000001 😀 orders customers",
		},
	} {
		subs := make([]Subtopology, len(c.ids))
		for i, id := range c.ids {
			subs[i].ID = id
		}
		var got []string
		for _, s := range kafkaOrder(subs) {
			got = append(got, s.ID)
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%v instead of %s", got, c.want)
		}
	}
}

// anything draws a description, sensible or not.
func anything(t *rapid.T) []Subtopology {
	name := rapid.SampledFrom([]string{"a", "b", "r", "s", "t", "u"})
	topic := rapid.Custom(func(t *rapid.T) Topic {
		return Topic{Name: name.Draw(t, "name"), Partitions: max(0, rapid.Int32Range(-8, 3).Draw(t, "partitions"))}
	})
	index := rapid.Int16Range(-1, 3)
	return rapid.SliceOfN(rapid.Custom(func(t *rapid.T) Subtopology {
		return Subtopology{
			ID:                 fmt.Sprint(rapid.IntRange(0, 20).Draw(t, "id")),
			Sources:            rapid.SliceOfN(rapid.SampledFrom([]string{"a", "b"}), 0, 2).Draw(t, "sources"),
			Changelogs:         rapid.SliceOfN(rapid.Map(name, open), 0, 2).Draw(t, "changelogs"),
			RepartitionSinks:   rapid.SliceOfN(name, 0, 3).Draw(t, "sinks"),
			RepartitionSources: rapid.SliceOfN(topic, 0, 3).Draw(t, "repartition"),
			Copartitions: rapid.SliceOfN(rapid.Custom(func(t *rapid.T) Copartition {
				return Copartition{Sources: rapid.SliceOfN(index, 0, 2).Draw(t, "sources"), RepartitionSources: rapid.SliceOfN(index, 0, 2).Draw(t, "repartition")}
			}), 0, 2).Draw(t, "copartitions"),
		}
	}), 0, 6).Draw(t, "subtopologies")
}

// configureTwice checks what holds for any description: the same answer each time, and tasks once the missing topics are there.
func configureTwice(t *rapid.T) {
	exist := topics{"a": 2, "b": rapid.Int32Range(0, 3).Draw(t, "b")}
	subs := anything(t)
	first := Configure(subs, exist.partitions)
	if again := Configure(subs, exist.partitions); !reflect.DeepEqual(first, again) {
		t.Fatalf("%+v, then %+v", first, again)
	}
	if (first.Problem == nil) != (first.Subtopologies != nil) || (len(first.Create) > 0) != (first.Problem != nil && first.Problem.Status == MissingInternalTopics) {
		t.Fatalf("%+v %+v", first, first.Problem)
	}
	for _, topic := range first.Create {
		if topic.Partitions < 1 || exist[topic.Name] != 0 {
			t.Fatalf("%+v", topic)
		}
		exist[topic.Name] = topic.Partitions
	}
	if len(first.Create) == 0 {
		return
	}
	second := Configure(subs, exist.partitions)
	// A topic that is a source of one subtopology and the changelog of another may need two numbers.
	if second.Problem != nil && second.Problem.Status != IncorrectlyPartitionedTopics {
		t.Fatalf("after the creation of %s: %+v", sizes(first), second.Problem)
	}
	for _, s := range second.Subtopologies {
		if s.Tasks < 1 {
			t.Fatalf("%+v", s)
		}
	}
}

func TestAnyDescription(t *testing.T) { rapid.Check(testseed.Rapid(t), configureTwice) }

func FuzzConfigure(f *testing.F) { f.Fuzz(rapid.MakeFuzz(configureTwice)) }

// rounds sizes repartition topics in the plain way of Kafka: round after round through all subtopologies.
func rounds(p *plan) {
	for _, s := range p.subs {
		for _, topic := range s.RepartitionSources {
			if topic.Partitions != 0 {
				p.decided[topic.Name] = topic.Partitions
			}
		}
	}
	for progress := true; progress; {
		progress = false
		for _, s := range p.subs {
			for _, sink := range s.RepartitionSinks {
				if size := p.largestKnown(s); p.decided[sink] == 0 && size > 0 {
					p.decided[sink], progress = size, true
				}
			}
		}
	}
}

func TestRepartitionTopicsAreSizedLikeInRounds(t *testing.T) {
	rapid.Check(testseed.Rapid(t), func(t *rapid.T) {
		exist := topics{"a": 2, "b": 3}
		subs := anything(t)
		fast := &plan{subs: kafkaOrder(subs), existing: exist.partitions, decided: map[string]int32{}}
		slow := &plan{subs: kafkaOrder(subs), existing: exist.partitions, decided: map[string]int32{}}
		fast.sizeRepartitionTopics()
		rounds(slow)
		if !maps.Equal(fast.decided, slow.decided) {
			t.Fatalf("%v instead of %v", fast.decided, slow.decided)
		}
	})
}

// A chain in which each subtopology reads what the next one writes would take as many rounds as it is long.
func TestLongChain(t *testing.T) {
	const length = 50_000
	subs := make([]Subtopology, length)
	for i := range subs {
		subs[i] = Subtopology{ID: fmt.Sprint(i), RepartitionSources: []Topic{open(fmt.Sprint("r", i+1))}, RepartitionSinks: []string{fmt.Sprint("r", i)}}
	}
	subs = append(subs, Subtopology{ID: "last", Sources: []string{"a"}, RepartitionSinks: []string{fmt.Sprint("r", length)}})
	start := time.Now()
	got := Configure(subs, topics{"a": 1}.partitions) // with more the chain would be above TasksMax
	if len(got.Create) != length || slices.ContainsFunc(got.Create, func(topic Topic) bool { return topic.Partitions != 1 }) {
		t.Fatalf("%+v %d", got.Problem, len(got.Create))
	}
	if took := time.Since(start); took > 10*time.Second {
		t.Fatalf("took %s", took)
	}
}
