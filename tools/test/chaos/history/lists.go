package history

import (
	"cmp"
	"maps"
	"slices"

	"millrace/internal/testkit/testrecords"
)

// lists checks transactions. Each transaction appends elements to lists. A list is a partition to which only transactions
// write, and its elements are the records that consumers with read_committed read.
type lists struct {
	checker      *Checker
	events       int
	transactions map[transactionName]*transaction
	elements     map[testrecords.ID]element
	all          map[Where]*list
}

type transactionName struct {
	client int32
	number int64
}

// transaction is the state of one transaction.
type transaction struct {
	transactionName
	outcome  Kind // Committed, Aborted or Undecided; 0 while the transaction is open
	seen     bool // a consumer has read an element
	began    int  // number of the first event
	ended    int  // number of the event with the outcome
	appended []testrecords.ID
}

// element has the transaction and the list of an element.
type element struct {
	by *transaction
	to Where
}

// list is the state of one list.
type list struct {
	shown  map[int64]testrecords.ID // elements that consumers have read, by offset
	passed map[int32]progress       // by consumer
	final  []placed                 // elements that the last reader has read
	read   bool                     // the last reader has reached the end
}

type placed struct {
	offset int64
	id     testrecords.ID
}

// progress is the position of a consumer: the offset after its last element, and the number of elements that it has read.
type progress struct {
	next  int64
	count int
}

func newLists(c *Checker) *lists {
	return &lists{checker: c, transactions: map[transactionName]*transaction{}, elements: map[testrecords.ID]element{}, all: map[Where]*list{}}
}

func (l *lists) list(w Where) *list {
	found := l.all[w]
	if found == nil {
		found = &list{shown: map[int64]testrecords.ID{}, passed: map[int32]progress{}}
		l.all[w] = found
	}
	return found
}

func (l *lists) add(e *Event) {
	l.events++
	switch e.Kind {
	case Append:
		name := transactionName{e.Client, e.Op}
		t := l.transactions[name]
		if t == nil {
			t = &transaction{transactionName: name, began: l.events}
			l.transactions[name] = t
		}
		t.appended = append(t.appended, e.ID)
		l.elements[e.ID] = element{t, e.Where}
		l.list(e.Where) // the last reader must read this list
	case Committed, Aborted, Undecided:
		l.end(e)
	case Element:
		l.checker.counts.Elements++
		l.show(e)
		l.pass(e)
	case FinalElement:
		l.show(e)
		to := l.list(e.Where)
		to.final = append(to.final, placed{e.Offset, e.ID})
	case FinalList:
		l.list(e.Where).read = true
	}
}

// end records the outcome of a transaction.
func (l *lists) end(e *Event) {
	t := l.transactions[transactionName{e.Client, e.Op}]
	if t == nil {
		l.checker.broke(Harness, e.Where, 0, "transaction %d of client %d ended without a beginning", e.Op, e.Client)
		return
	}
	t.outcome, t.ended = e.Kind, l.events
	switch e.Kind {
	case Committed:
		l.checker.counts.Committed++
	case Aborted:
		l.checker.counts.Aborted++
		if t.seen {
			l.checker.broke(AbortedRead, l.elements[t.appended[0]].to, 0, "transaction %d of client %d was aborted at %v, and consumers were shown it before", t.number, t.client, e.At)
		}
	case Undecided:
		l.checker.counts.Undecided++
	}
}

// show records that a consumer has read an element, which must not belong to an aborted transaction.
func (l *lists) show(e *Event) {
	is, ok := l.elements[e.ID]
	if !ok || is.to != e.Where {
		l.checker.broke(Unsent, e.Where, e.Offset, "client %d was shown %v, which nobody has appended there", e.Client, e.ID)
		return
	}
	is.by.seen = true
	if is.by.outcome == Aborted {
		l.checker.broke(AbortedRead, e.Where, e.Offset, "client %d was shown %v of transaction %d, which was aborted", e.Client, e.ID, is.by.number)
	}
	to := l.list(e.Where)
	if before, ok := to.shown[e.Offset]; ok && before != e.ID {
		l.checker.broke(Inconsistent, e.Where, e.Offset, "client %d was shown %v, %v was shown before", e.Client, e.ID, before)
	}
	to.shown[e.Offset] = e.ID
}

func (l *lists) pass(e *Event) {
	to := l.list(e.Where)
	at := to.passed[e.Client]
	if e.Offset < at.next {
		l.checker.broke(PollBack, e.Where, e.Offset, "client %d was at offset %d at %v", e.Client, at.next, e.At)
	}
	to.passed[e.Client] = progress{e.Offset + 1, at.count + 1}
}

// finish checks the lists as the last reader has read them.
func (l *lists) finish() {
	there := map[testrecords.ID]bool{}
	for _, w := range slices.SortedFunc(maps.Keys(l.all), Where.Compare) {
		if !l.all[w].read {
			l.checker.broke(Harness, w, 0, "the last reader did not come to the end of this list")
			return
		}
		l.judge(w, l.all[w], there)
	}
	byBeginning := func(a, b *transaction) int { return cmp.Compare(a.began, b.began) }
	for _, t := range slices.SortedFunc(maps.Values(l.transactions), byBeginning) {
		l.judgeTransaction(t, there)
	}
}

// judge checks one list against everything that consumers have read from it, checks its order, and adds its elements to
// there.
func (l *lists) judge(w Where, of *list, there map[testrecords.ID]bool) {
	final := map[int64]bool{}
	var newest *transaction // of the transactions with earlier elements, the one that began last
	for _, p := range of.final {
		final[p.offset] = true
		if there[p.id] {
			l.checker.broke(Duplicate, w, p.offset, "%v stands there for the second time", p.id)
		}
		there[p.id] = true
		by := l.elements[p.id].by
		if by == nil {
			continue // reported as unsent
		}
		if newest != nil && by.outcome == Committed && by.ended < newest.began {
			l.checker.broke(AppendOrder, w, p.offset, "transaction %d of client %d was committed before transaction %d of client %d began, and stands behind it",
				by.number, by.client, newest.number, newest.client)
		}
		if newest == nil || by.began > newest.began {
			newest = by
		}
	}
	for _, offset := range slices.Sorted(maps.Keys(of.shown)) {
		if !final[offset] {
			l.checker.broke(LostRead, w, offset, "%v was shown, and is not there", of.shown[offset])
		}
	}
	for _, client := range slices.Sorted(maps.Keys(of.passed)) {
		at := of.passed[client]
		due, _ := slices.BinarySearchFunc(of.final, at.next, func(p placed, next int64) int { return cmp.Compare(p.offset, next) })
		if at.count < due {
			l.checker.broke(PollSkip, w, at.next, "client %d was shown %d elements up to there, and there are %d", client, at.count, due)
		}
	}
}

// judgeTransaction checks that either all elements of a transaction are in their lists, or none.
func (l *lists) judgeTransaction(t *transaction, there map[testrecords.ID]bool) {
	missing := slices.DeleteFunc(slices.Clone(t.appended), func(id testrecords.ID) bool { return there[id] })
	if len(missing) == 0 || t.outcome == Aborted {
		return // show checks aborted transactions
	}
	w := l.elements[missing[0]].to
	switch {
	case t.outcome == Committed:
		l.checker.broke(LostAppend, w, 0, "%v of transaction %d of client %d, which was committed, is not there (%d of %d are missing)", missing[0], t.number, t.client, len(missing), len(t.appended))
	case len(missing) < len(t.appended):
		l.checker.broke(Torn, w, 0, "%v of transaction %d of client %d is not there (%d of %d are missing)", missing[0], t.number, t.client, len(missing), len(t.appended))
	}
}
