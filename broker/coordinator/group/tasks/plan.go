package tasks

import (
	"cmp"
	"slices"
)

// plan is an assignment while it is computed.
type plan struct {
	subs      []Subtopology // by id
	first     []int         // index in tasks of each subtopology's first task, then len(tasks)
	tasks     []task        // by subtopology and number
	members   []*member     // by id
	processes queue[*process]

	// least is the number of active tasks that each member gets. extra is the number of members that may still get one more.
	least, extra int
}

type task struct {
	sub      int
	number   int32
	owner    *member
	standbys []*member
	before   []*member // members that had the task and did not keep it as an active one; the previous owner is first
}

type member struct {
	*Member
	process *process
	load    int // number of tasks assigned so far
	place   int // index in the queue of its process, see queue
}

type process struct {
	members queue[*member]
	load    int
	place   int   // index in the queue of processes, see queue
	has     *task // equals the task that is being placed if the process has it already
}

func newPlan(members []Member, subs []Subtopology) *plan {
	p := &plan{subs: slices.SortedFunc(slices.Values(subs), func(a, b Subtopology) int { return cmp.Compare(a.ID, b.ID) })}
	for i, s := range p.subs {
		p.first = append(p.first, len(p.tasks))
		for number := range s.Tasks {
			p.tasks = append(p.tasks, task{sub: i, number: number})
		}
	}
	p.first = append(p.first, len(p.tasks))
	if len(members) > 0 {
		p.least, p.extra = len(p.tasks)/len(members), len(p.tasks)%len(members)
		p.addMembers(members)
	}
	return p
}

func (p *plan) addMembers(members []Member) {
	for i := range members {
		p.members = append(p.members, &member{Member: &members[i]})
	}
	slices.SortFunc(p.members, func(a, b *member) int { return cmp.Compare(a.ID, b.ID) })
	var list []*process
	processes := map[string]*process{}
	for _, m := range p.members {
		if m.process = processes[m.Process]; m.process == nil {
			m.process = &process{members: queue[*member]{less: lessLoaded, place: func(m *member) *int { return &m.place }}}
			processes[m.Process] = m.process
			list = append(list, m.process)
		}
		m.process.members.push(m)
	}
	p.processes = queue[*process]{less: lessLoadedProcess, place: func(q *process) *int { return &q.place }}
	for _, q := range list {
		p.processes.push(q)
	}
}

func lessLoaded(a, b *member) bool {
	return cmp.Or(cmp.Compare(a.load, b.load), cmp.Compare(a.ID, b.ID)) < 0
}

// lessLoadedProcess orders processes by the load of their least loaded member, and then by the average load of their members.
func lessLoadedProcess(a, b *process) bool {
	x, y := a.next(), b.next()
	return cmp.Or(cmp.Compare(x.load, y.load), cmp.Compare(a.load*b.members.Len(), b.load*a.members.Len()), cmp.Compare(x.ID, y.ID)) < 0
}

// next returns the least loaded member of the process.
func (q *process) next() *member { return q.members.list[0] }

// load adds n to the number of a member's tasks, and updates the queues.
func (p *plan) load(m *member, n int) {
	m.load += n
	m.process.load += n
	m.process.members.fix(m)
	p.processes.fix(m.process)
}

// known returns the tasks of a set that still exist, by number. Tasks of different subtopologies with equal numbers often read the same
// partition of related topics, and this order makes it likely that a member keeps all of them.
func (p *plan) known(set Set) []*task {
	var known []*task
	for id, numbers := range set {
		sub, ok := slices.BinarySearchFunc(p.subs, id, func(s Subtopology, id string) int { return cmp.Compare(s.ID, id) })
		if !ok {
			continue
		}
		tasks := p.tasks[p.first[sub]:p.first[sub+1]]
		for _, number := range numbers {
			if number >= 0 && int(number) < len(tasks) {
				known = append(known, &tasks[number])
			}
		}
	}
	slices.SortFunc(known, func(a, b *task) int { return cmp.Or(cmp.Compare(a.number, b.number), cmp.Compare(a.sub, b.sub)) })
	return known
}

func (p *plan) assignments() map[string]Assignment {
	all := make(map[string]Assignment, len(p.members))
	for _, m := range p.members {
		all[m.ID] = Assignment{}
	}
	for i := range p.tasks {
		t := &p.tasks[i]
		if t.owner == nil {
			continue // there are no members
		}
		a := all[t.owner.ID]
		a.Active = p.with(a.Active, t)
		all[t.owner.ID] = a
		for _, m := range t.standbys {
			a := all[m.ID]
			a.Standby = p.with(a.Standby, t)
			all[m.ID] = a
		}
	}
	return all
}

func (p *plan) with(set Set, t *task) Set {
	if set == nil {
		set = Set{}
	}
	id := p.subs[t.sub].ID
	set[id] = append(set[id], t.number)
	return set
}
