package record

import (
	"bytes"
	"slices"
)

// TopicID is the id of a topic.
type TopicID = [16]byte

// Partitions has some partitions of one topic.
type Partitions struct {
	Topic TopicID
	List  []int32 // ascending, never empty
	// Since has the member epoch at which each partition was assigned; nil in a target.
	Since []int32
}

// Assignment is a set of partitions.
//
// Invariant: it is sorted by topic, has each topic once, and is never modified, because members and records share it.
type Assignment []Partitions

// Len returns the number of partitions.
func (a Assignment) Len() (n int) {
	for i := range a {
		n += len(a[i].List)
	}
	return n
}

// Of returns the partitions of one topic. The list is empty if there are none.
func (a Assignment) Of(topic TopicID) Partitions {
	i, ok := slices.BinarySearchFunc(a, topic, func(p Partitions, id TopicID) int { return bytes.Compare(p.Topic[:], id[:]) })
	if !ok {
		return Partitions{Topic: topic}
	}
	return a[i]
}

// Has reports whether a partition is in the assignment.
func (a Assignment) Has(topic TopicID, partition int32) bool {
	_, ok := slices.BinarySearch(a.Of(topic).List, partition)
	return ok
}

// Since returns the member epoch at which a partition was assigned.
func (a Assignment) Since(topic TopicID, partition int32) (epoch int32, ok bool) {
	p := a.Of(topic)
	i, ok := slices.BinarySearch(p.List, partition)
	if !ok || p.Since == nil {
		return 0, ok
	}
	return p.Since[i], true
}

// Split returns the partitions for which f is true, and the others. It calls f once for each, in order.
func (a Assignment) Split(f func(topic TopicID, partition int32) bool) (yes, no Assignment) {
	for _, p := range a {
		// Fast path: usually the partitions of a topic are on the same side.
		n, kind := 1, f(p.Topic, p.List[0])
		for n < len(p.List) && f(p.Topic, p.List[n]) == kind {
			n++
		}
		same, other := p.part(0, n), p.part(n, min(n+1, len(p.List)))
		for i := n + 1; i < len(p.List); i++ {
			if f(p.Topic, p.List[i]) == kind {
				same.add(&p, i)
			} else {
				other.add(&p, i)
			}
		}
		if !kind {
			same, other = other, same
		}
		if len(same.List) > 0 {
			yes = append(yes, same)
		}
		if len(other.List) > 0 {
			no = append(no, other)
		}
	}
	return yes, no
}

func (p *Partitions) part(from, to int) Partitions {
	part := Partitions{Topic: p.Topic, List: p.List[from:to:to]}
	if p.Since != nil {
		part.Since = p.Since[from:to:to]
	}
	return part
}

func (p *Partitions) add(from *Partitions, i int) {
	p.List = append(p.List, from.List[i])
	if from.Since != nil {
		p.Since = append(p.Since, from.Since[i])
	}
}

// Assigned returns the same partitions with Since set to an epoch.
func (a Assignment) Assigned(epoch int32) Assignment {
	b := slices.Clone(a)
	for i := range b {
		b[i].Since = slices.Repeat([]int32{epoch}, len(b[i].List))
	}
	return b
}

// Union returns the partitions of both, which must be disjoint. Since must be set in both or in neither.
func (a Assignment) Union(b Assignment) Assignment {
	switch {
	case len(a) == 0:
		return b
	case len(b) == 0:
		return a
	}
	all := make(Assignment, 0, len(a)+len(b))
	for len(a) > 0 && len(b) > 0 {
		switch order := bytes.Compare(a[0].Topic[:], b[0].Topic[:]); {
		case order < 0:
			all, a = append(all, a[0]), a[1:]
		case order > 0:
			all, b = append(all, b[0]), b[1:]
		default:
			all, a, b = append(all, a[0].merge(&b[0])), a[1:], b[1:]
		}
	}
	return append(append(all, a...), b...)
}

func (p *Partitions) merge(q *Partitions) Partitions {
	m := Partitions{Topic: p.Topic, List: make([]int32, 0, len(p.List)+len(q.List))}
	for i, j := 0, 0; i < len(p.List) || j < len(q.List); {
		if j == len(q.List) || i < len(p.List) && p.List[i] < q.List[j] {
			m.add(p, i)
			i++
		} else {
			m.add(q, j)
			j++
		}
	}
	return m
}

// Equal reports whether both have the same partitions with the same epochs.
func (a Assignment) Equal(b Assignment) bool {
	return slices.EqualFunc(a, b, func(p, q Partitions) bool {
		return p.Topic == q.Topic && slices.Equal(p.List, q.List) && slices.Equal(p.Since, q.Since)
	})
}

// Set returns an assignment from lists that may be unsorted and have repetitions.
func Set(topics map[TopicID][]int32) Assignment {
	a := make(Assignment, 0, len(topics))
	for id, list := range topics {
		if len(list) > 0 {
			list = slices.Clone(list)
			slices.Sort(list)
			a = append(a, Partitions{Topic: id, List: slices.Compact(list)})
		}
	}
	slices.SortFunc(a, func(p, q Partitions) int { return bytes.Compare(p.Topic[:], q.Topic[:]) })
	return a
}

func (a Assignment) append(b []byte) []byte {
	b = appendLen(b, len(a))
	for i := range a {
		p := &a[i]
		b = appendInt32s(append(b, p.Topic[:]...), p.List)
		if p.Since == nil {
			b = append(b, 0)
			continue
		}
		b = appendTag(append(b, 1), 0, appendInt32s(nil, p.Since))
	}
	return b
}

// assignment decodes an assignment. It sorts the partitions, because another version may have written them in another
// order.
func (r *Reader) assignment() Assignment {
	n := r.ArrayLen()
	a := make(Assignment, 0, min(n, r.Left()/17))
	for range n {
		p := Partitions{Topic: r.UUID(), List: r.Int32s()}
		r.Tags(true, func(tag uint32, field []byte) {
			if tag != 0 || len(field) == 1 && field[0] == 0 { // null
				return
			}
			f := NewReader(field)
			f.Flexible = true
			p.Since = f.Int32s()
			r.Require(f.Done("epochs") == nil && len(p.Since) == len(p.List))
		})
		if r.Failed() {
			return nil
		}
		if len(p.List) > 0 {
			p.sort()
			a = append(a, p)
		}
	}
	slices.SortFunc(a, func(p, q Partitions) int { return bytes.Compare(p.Topic[:], q.Topic[:]) })
	return a
}

func (p *Partitions) sort() {
	if slices.IsSorted(p.List) {
		return
	}
	order := make([]int, len(p.List))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(i, j int) int { return int(p.List[i]) - int(p.List[j]) })
	sorted := Partitions{Topic: p.Topic}
	for _, i := range order {
		sorted.add(p, i)
	}
	*p = sorted
}
