package model

import (
	"fmt"
	"slices"
	"strings"

	"millrace/broker/cluster/recovery"
)

// move is one step of a schedule, and the ones before it.
type move struct {
	before *move
	step   uint8
	a, b   int8
}

// take takes a step, and reports whether it is possible. The world is of no use otherwise.
func (w *world) take(m move) bool {
	if !steps[m.step].do(w, int32(m.a), int32(m.b)) {
		return false
	}
	// A verdict of an earlier partition epoch has the same effect whenever it arrives.
	if f := w.flight; f != nil && f.PartitionEpoch != w.img.p.PartitionEpoch {
		w.deliver(f.Broker, 0)
	}
	return true
}

// unsafe returns why a state violates safety, or "".
func (w *world) unsafe() string {
	id := w.img.p.Leader
	if w.hasLeader() && w.acked&^w.node[id].log != 0 {
		return fmt.Sprintf("node %d leads without the acknowledged records %03b", id, w.acked&^w.node[id].log)
	}
	return w.broken
}

// hasLeader reports whether the leader that the metadata names acts as one in the present epoch.
func (w *world) hasLeader() bool {
	p := w.img.p
	return p.Leader >= 0 && w.leads(p.Leader) && w.node[p.Leader].view.p.LeaderEpoch == p.LeaderEpoch
}

// heal takes one step towards a leader when the faults have ended, and reports whether there is one to take.
func (w *world) heal() bool {
	if f := w.flight; f != nil {
		return w.deliver(f.Broker, 0)
	}
	for id := range int32(nodes) {
		if w.reconnect(id, 0) || w.start(id, 0) || w.mayUnfence(id) && w.unfence(id) {
			return true
		}
	}
	id := w.img.p.Elected()
	return id >= 0 && w.survey(id, 1<<nodes-1, recovery.InTime)
}

// getsLeader reports whether healing gives the partition a leader. known has the keys of the states for which that is so.
func (w world) getsLeader(known map[uint64]struct{}) bool {
	var path []uint64
	for !w.hasLeader() {
		key := w.key()
		if _, ok := known[key]; ok {
			break
		}
		if slices.Contains(path, key) || !w.heal() {
			return false
		}
		path = append(path, key)
	}
	for _, key := range path {
		known[key] = struct{}{}
	}
	return true
}

// reached is a state, and the schedule that leads to it.
type reached struct {
	world
	by *move
}

// trail has the states along one schedule, from the first state on. A state with its metadata takes kilobytes, so the frontier
// of a search has only schedules. Its neighbours share all but their last steps, which alone are taken again.
type trail []reached

// end makes t the trail of a schedule of the same length, and returns its last state.
func (t trail) end(last *move) *reached {
	end := &t[len(t)-1]
	if end.by != last {
		*end = reached{t[:len(t)-1].end(last.before).world, last}
		if !end.take(*last) {
			panic("a step of a schedule is not possible a second time")
		}
	}
	return end
}

// explore visits every state of an instance, breadth first. It returns their number, and a shortest schedule that violates a property.
func explore(in *instance) (states int, violation string) {
	first, w := newWorld(in), new(world)
	seen, healing := map[uint64]struct{}{first.key(): {}}, map[uint64]struct{}{}
	for frontier, t := []*move{nil}, (trail{{world: first}}); len(frontier) > 0; t = append(t, reached{}) {
		var next []*move
		for _, last := range frontier {
			from := t.end(last)
			for m := range from.moves {
				if *w = from.world; !w.take(m) {
					continue
				}
				if why := w.unsafe(); why != "" {
					return len(seen), "SAFETY: " + why + replay(in, &move{from.by, m.step, m.a, m.b})
				}
				key := w.key()
				if _, ok := seen[key]; ok {
					continue
				}
				by := &move{from.by, m.step, m.a, m.b}
				if !w.getsLeader(healing) {
					return len(seen), "RECOVERY: the partition gets no leader although all nodes return" + replay(in, by)
				}
				seen[key], next = struct{}{}, append(next, by)
			}
		}
		frontier = next
	}
	return len(seen), ""
}

// moves yields the steps that may come next, with all their arguments.
func (w *world) moves(yield func(move) bool) {
	next := steps
	if w.flight != nil && !w.flight.late {
		next = steps[:ofVerdicts]
	}
	for i, s := range next {
		for a := range int8(nodes) {
			for b := range int8(s.choices) {
				if !yield(move{step: uint8(i), a: a, b: b}) {
					return
				}
			}
		}
	}
}

// replay describes a schedule, with the state after each step.
func replay(in *instance, last *move) string {
	var schedule []move
	for m := last; m != nil; m = m.before {
		schedule = append(schedule, *m)
	}
	var text strings.Builder
	w := newWorld(in)
	for _, m := range slices.Backward(schedule) {
		w.take(m)
		fmt.Fprintf(&text, "\n  %-62s %v", fmt.Sprintf(steps[m.step].name, m.a, m.b), &w)
	}
	return text.String()
}
