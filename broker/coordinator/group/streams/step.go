package streams

import (
	"time"

	"millrace/broker/coordinator/group/consumer"
	"millrace/broker/coordinator/group/record"
)

// InlineWork is the default of Settings.InlineWork. It takes a few milliseconds.
const InlineWork = 5000

// Settings has the configuration of a group.
type Settings struct {
	SessionTimeout     time.Duration
	HeartbeatInterval  time.Duration
	AssignmentInterval time.Duration // shortest time between two assignments
	InitialDelay       time.Duration // time that the first assignment of an empty group waits for more members
	TaskOffsetInterval time.Duration // how often members report the offsets of their tasks
	RecoveryLag        int64         // records by which a warm-up task may lag and count as caught up
	Standbys           int           // standby tasks for each active task with state
	MaxSize            int
	// InlineWork is the number of members plus active and standby tasks up to which an assignment is computed at once. Larger
	// assignments are jobs.
	InlineWork int
}

// Step is one change of one group, with its arguments and results.
type Step struct {
	Now      time.Time
	Topics   consumer.Topics
	Settings *Settings

	record.Changes
	// Job, if set, must be run when the records are committed, on any goroutine, and then passed to Group.Done.
	Job *Assignment
}

// write changes the state and adds its record to the step. A nil value is a tombstone.
func (g *Group) write(s *Step, kind record.Kind, of string, v record.Value) {
	s.Write(g.apply, record.Key{Kind: kind, Group: g.id, Of: of}, v)
}

// TakeBack undoes a step that the log has refused. Its job must not be run.
func (g *Group) TakeBack(s *Step, now time.Time) {
	s.Undo(g.apply)
	g.wakeAt(now.Add(record.RetryPause))
}

// remember makes TakeBack restore the fields of the group that are in no record.
func (g *Group) remember(s *Step) {
	delay, assigned, shutdown := g.delay, g.assigned, g.shutdown
	s.OnUndo(func() { g.delay, g.assigned, g.shutdown = delay, assigned, shutdown })
}

// keepDeadlines makes TakeBack restore the deadlines of a member.
func (g *Group) keepDeadlines(s *Step, m *member) {
	id, was := m.id, m.deadlines
	s.OnUndo(func() {
		if back := g.members[id]; back != nil {
			back.deadlines = was
		}
	})
}

// restart restarts the deadlines of a member.
func (g *Group) restart(m *member, settings *Settings, now time.Time) {
	m.session = now.Add(settings.SessionTimeout)
	if m.at().State == record.Revoking {
		m.revoke = now.Add(m.rebalanceTimeout())
	}
	g.wakeAt(m.session)
	g.wakeAt(m.revoke)
}

func (m *member) rebalanceTimeout() time.Duration {
	return time.Duration(max(m.sub.RebalanceTimeout, 0)) * time.Millisecond
}
