package tasks

import (
	"cmp"
	"slices"
)

// balanceRounds is the maximum number of passes over all standbys to balance the load. Usually the second pass changes nothing.
const balanceRounds = 16

// keepStandbys lets members keep up to n standbys of each task. The previous owner can also become a standby, because it has the state.
func (p *plan) keepStandbys(n int) {
	for i := range p.tasks {
		t := &p.tasks[i]
		if !p.subs[t.sub].Stateful {
			continue
		}
		slices.SortStableFunc(t.before, func(a, b *member) int { return cmp.Compare(a.load, b.load) })
		t.owner.process.has = t
		for _, m := range t.before {
			if len(t.standbys) < n && m.process.has != t {
				p.copyTo(t, m)
			}
		}
	}
}

func (p *plan) copyTo(t *task, m *member) {
	t.standbys = append(t.standbys, m)
	m.process.has = t
	p.load(m, 1)
}

// placeStandbys adds standbys up to n for each task, on the least loaded processes that do not have the task.
func (p *plan) placeStandbys(n int) {
	for i := range p.tasks {
		t := &p.tasks[i]
		if !p.subs[t.sub].Stateful || len(t.standbys) == n {
			continue
		}
		p.mark(t)
		var aside []*process
		for len(t.standbys) < n {
			q := p.processes.pop() // never empty, because there are more than n processes
			if aside = append(aside, q); q.has != t {
				p.copyTo(t, q.next())
			}
		}
		for _, q := range aside {
			p.processes.push(q)
		}
	}
}

// mark sets process.has in all processes that have a task.
func (p *plan) mark(t *task) {
	t.owner.process.has = t
	for _, m := range t.standbys {
		m.process.has = t
	}
}

// balanceStandbys moves standbys from members with many tasks to members with fewer. It changes nothing in its own earlier result, so
// that the assignment is stable until the group changes.
func (p *plan) balanceStandbys() {
	for range balanceRounds {
		moved := false
		for i := range p.tasks {
			moved = p.balance(&p.tasks[i]) || moved
		}
		if !moved {
			return
		}
	}
}

// balance moves the standbys of one task, each only if its member has at least two tasks more than the new one.
func (p *plan) balance(t *task) (moved bool) {
	slices.SortFunc(t.standbys, func(a, b *member) int { return cmp.Or(cmp.Compare(b.load, a.load), cmp.Compare(a.ID, b.ID)) })
	if len(t.standbys) == 0 || t.standbys[0].load-p.processes.list[0].next().load < 2 {
		return false
	}
	p.mark(t)
	var aside []*process
	for i, m := range t.standbys {
		to := m.process.next() // this process has the state already
		if m.load-to.load < 2 {
			for p.processes.Len() > 0 && p.processes.list[0].has == t {
				aside = append(aside, p.processes.pop())
			}
			if p.processes.Len() == 0 {
				continue
			}
			to = p.processes.list[0].next()
		}
		if m.load-to.load >= 2 {
			p.load(m, -1)
			p.load(to, 1)
			t.standbys[i], to.process.has, moved = to, t, true
		}
	}
	for _, q := range aside {
		p.processes.push(q)
	}
	return moved
}
