package consumer

import (
	"slices"
	"time"
)

// Tick removes the members with an expired deadline, all in one step. If there are none it computes an assignment that is
// due.
func (g *Group) Tick(s *Step) {
	if !g.wake.IsZero() && !s.Now.Before(g.wake) {
		if gone := g.expired(s.Now); len(gone) > 0 {
			g.remove(s, gone...)
			return
		}
	}
	g.assign(s)
}

// expired returns the members with an expired deadline, sorted by id, and sets wake to the earliest of the others.
func (g *Group) expired(now time.Time) (gone []*member) {
	g.wake = time.Time{}
	for _, m := range g.members {
		switch at := m.first(); {
		case at.IsZero():
		case now.Before(at):
			g.wakeAt(at)
		default:
			gone = append(gone, m)
		}
	}
	slices.SortFunc(gone, byID)
	return gone
}

// Done applies the result of a job. It ignores jobs that were started before the group was loaded again.
func (g *Group) Done(s *Step, job Job) {
	switch job := job.(type) {
	case *Assignment:
		if g.job != job {
			return
		}
		g.install(s, job, max(s.Settings.TargetsAtOnce, 1))
		if len(job.moves) > 0 {
			g.start(s, job)
			return
		}
		g.job = nil
		g.assign(s)
	case *Matching:
		if g.matches[job.regex].busy {
			g.matched(s, job)
		}
	}
}
