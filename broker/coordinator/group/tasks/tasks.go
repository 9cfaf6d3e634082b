package tasks

// Set has the numbers of tasks by subtopology id, ascending. A task's number is the partition that it reads.
type Set map[string][]int32

// Member is a member of a streams group with its previous target assignment.
type Member struct {
	ID, Process, Instance, Rack string
	Tags                        map[string]string
	Active, Standby, Warmup     Set
}

// Subtopology is a part of an application's topology. Its tasks have the numbers from 0 to Tasks-1.
type Subtopology struct {
	ID       string
	Tasks    int32
	Stateful bool // its tasks have state that standbys copy
}

// Assignment has the target tasks of a member. A Set without tasks is nil.
type Assignment struct{ Active, Standby, Warmup Set }

// Assign gives every task one active owner. Each task with state also gets the given number of standbys on other processes, or fewer if
// there are not enough processes. All members get equally many active tasks, and about equally many tasks in total. Apart from that, as
// few tasks as possible move. The result has an entry for each member. The ids of members and of subtopologies must be unique.
//
// Like Kafka's assignor, it assigns no warm-up tasks and ignores racks and tags.
func Assign(members []Member, subs []Subtopology, standbys int) map[string]Assignment {
	p := newPlan(members, subs)
	if len(members) > 0 {
		p.keepActive()
		p.placeActive()
		if standbys = min(standbys, len(p.processes.list)-1); standbys > 0 {
			p.keepStandbys(standbys)
			p.placeStandbys(standbys)
			p.balanceStandbys()
		}
	}
	return p.assignments()
}
