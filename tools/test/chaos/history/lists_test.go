package history

import (
	"slices"
	"testing"

	"millrace/internal/testkit/testrecords"
)

var lista, listb = Where{"lists", 0}, Where{"lists", 1}

// The client that appends in made-up histories, and those that read.
const (
	appender = 3
	follower = 10
)

// appends is a transaction with one element for each list; the elements' number is that of the transaction and the list's place.
func appends(number int64, to ...Where) []Event {
	var events []Event
	for i, w := range to {
		events = append(events, Event{Kind: Append, Client: appender, Where: w, Op: number, ID: elementID(number, i)})
	}
	return events
}

func elementID(number int64, i int) testrecords.ID {
	return testrecords.New(appender, uint64(number)*10+uint64(i))
}

func ended(kind Kind, number int64) []Event {
	return []Event{{Kind: kind, Client: appender, Op: number}}
}

func shownElement(kind Kind, w Where, offset, number int64, i int) Event {
	return Event{Kind: kind, Client: follower, Where: w, Offset: offset, ID: elementID(number, i)}
}

// lastReading is what the last reader is shown of both lists, as transaction and element.
func lastReading(a, b [][2]int64) []Event {
	var events []Event
	for w, elements := range map[Where][][2]int64{lista: a, listb: b} {
		for _, e := range elements {
			events = append(events, shownElement(FinalElement, w, e[0]*2, e[0], int(e[1])))
		}
		events = append(events, Event{Kind: FinalList, Where: w, Offset: 100})
	}
	return events
}

func TestListsAreJudged(t *testing.T) {
	both := []Where{lista, listb}
	// Transaction 1 is committed, 2 is aborted, the outcome of 3 is unknown; 4 is committed and appends to the first list only.
	run := slices.Concat(appends(1, both...), ended(Committed, 1), appends(2, both...), ended(Aborted, 2), appends(3, both...), ended(Undecided, 3), appends(4, lista), ended(Committed, 4))
	read := func(w Where, offset, number int64, i int) []Event {
		return []Event{shownElement(Element, w, offset, number, i)}
	}
	for name, c := range map[string]struct {
		more []Event
		a, b [][2]int64 // what is there in the end
		want []Rule
	}{
		"well, 3 was committed":            {nil, [][2]int64{{1, 0}, {3, 0}, {4, 0}}, [][2]int64{{1, 1}, {3, 1}}, nil},
		"well, 3 was aborted":              {nil, [][2]int64{{1, 0}, {4, 0}}, [][2]int64{{1, 1}}, nil},
		"well, and read":                   {slices.Concat(read(lista, 2, 1, 0), read(lista, 8, 4, 0)), [][2]int64{{1, 0}, {4, 0}}, [][2]int64{{1, 1}}, nil},
		"a committed element is gone":      {nil, [][2]int64{{1, 0}, {4, 0}}, nil, []Rule{LostAppend}},
		"a committed transaction is gone":  {nil, [][2]int64{{1, 0}}, [][2]int64{{1, 1}}, []Rule{LostAppend}},
		"an aborted element is there":      {nil, [][2]int64{{1, 0}, {2, 0}, {4, 0}}, [][2]int64{{1, 1}}, []Rule{AbortedRead}},
		"an aborted element was shown":     {read(lista, 4, 2, 0), [][2]int64{{1, 0}, {4, 0}}, [][2]int64{{1, 1}}, []Rule{AbortedRead, LostRead}},
		"one half of 3 is there":           {nil, [][2]int64{{1, 0}, {3, 0}, {4, 0}}, [][2]int64{{1, 1}}, []Rule{Torn}},
		"4 stands before 1":                {nil, [][2]int64{{4, 0}, {1, 0}}, [][2]int64{{1, 1}}, []Rule{AppendOrder}},
		"an element stands twice":          {nil, [][2]int64{{1, 0}, {1, 0}, {4, 0}}, [][2]int64{{1, 1}}, []Rule{Duplicate}},
		"an element was shown and is gone": {read(listb, 2, 3, 1), [][2]int64{{1, 0}, {4, 0}}, [][2]int64{{1, 1}}, []Rule{Inconsistent}},
		"a consumer skips an element":      {read(lista, 8, 4, 0), [][2]int64{{1, 0}, {4, 0}}, [][2]int64{{1, 1}}, []Rule{PollSkip}},
		"a consumer goes back":             {slices.Concat(read(lista, 2, 1, 0), read(lista, 2, 1, 0)), [][2]int64{{1, 0}, {4, 0}}, [][2]int64{{1, 1}}, []Rule{PollBack}},
		"an element from nowhere":          {read(lista, 2, 7, 0), [][2]int64{{1, 0}, {4, 0}}, [][2]int64{{1, 1}}, []Rule{Unsent}},
		"an element of the other list":     {read(lista, 2, 1, 1), [][2]int64{{1, 0}, {4, 0}}, [][2]int64{{1, 1}}, []Rule{Unsent}},
	} {
		_, violations := judge(well(), ending(), run, c.more, lastReading(c.a, c.b))
		if got := rulesOf(violations); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v: %v", name, got, c.want, violations)
		}
	}
	if _, violations := judge(well(), ending(), run); !slices.Equal(rulesOf(violations), []Rule{Harness}) {
		t.Errorf("lists that nobody has read: %v", violations)
	}
}

func TestAnAbortAfterItsElementsWereShownIsFound(t *testing.T) {
	c := NewChecker()
	for _, e := range slices.Concat(appends(1, lista), []Event{shownElement(Element, lista, 0, 1, 0)}, ended(Aborted, 1)) {
		c.Add(&e)
	}
	if got := rulesOf(c.Violations()); !slices.Equal(got, []Rule{AbortedRead}) {
		t.Errorf("%v", c.Violations())
	}
}
