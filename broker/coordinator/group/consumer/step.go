package consumer

import (
	"time"

	"millrace/broker/coordinator/group/record"
)

// Defaults of Settings. Each takes a fraction of a millisecond.
const (
	InlineWork    = 5000
	TargetsAtOnce = 1000
)

// Settings has the configuration of a group.
type Settings struct {
	SessionTimeout     time.Duration
	HeartbeatInterval  time.Duration
	AssignmentInterval time.Duration // shortest time between two assignments
	MatchInterval      time.Duration // longest time between two searches for the topics of a regular expression
	MaxSize            int
	// InlineWork is the number of members plus partitions up to which an assignment is computed at once, so that a
	// member's first answer has partitions. Larger assignments are jobs, and so are those of members with very many topics.
	InlineWork int
	// TargetsAtOnce is the number of new targets that one step applies after a job. Other requests of the partition's
	// groups are served between the steps.
	TargetsAtOnce int
	Assignors     []string // the first is the default
	// Mixed allows members with the classic protocol to join.
	Mixed bool
	// Downgrade allows that a group with only classic members becomes a classic group, if it has at most ClassicMaxSize
	// members.
	Downgrade      bool
	ClassicMaxSize int
	// NewMemberID returns a new member id.
	NewMemberID func() string
}

// Step is one change of one group, with its arguments and results.
type Step struct {
	Now      time.Time
	Topics   Topics
	Settings *Settings
	// MayDescribe reports whether the client of the request may describe a topic; nil allows all.
	MayDescribe func(topic string) bool

	record.Changes
	// Jobs must be run when the records are committed, on any goroutine, and then passed to Group.Done.
	Jobs []Job
}

// Job is a computation on a snapshot.
type Job interface{ Run() }

// write changes the state and adds its record to the step. A nil value is a tombstone.
func (g *Group) write(s *Step, kind record.Kind, of string, v record.Value) {
	s.Write(g.apply, record.Key{Kind: kind, Group: g.id, Of: of}, v)
}

// TakeBack undoes a step that the log has refused. Its records are not in the log, and its jobs must not be run.
func (g *Group) TakeBack(s *Step, now time.Time) {
	s.Undo(g.apply)
	g.wakeAt(now.Add(record.RetryPause))
}

// restart restarts the deadlines of a member.
func (g *Group) restart(m *member, settings *Settings, now time.Time) {
	m.session = now.Add(m.sessionTimeout(settings))
	if m.at().State == record.Revoking && m.sub.Classic == nil {
		m.revoke = now.Add(m.rebalanceTimeout())
	}
	g.wakeAt(m.first())
}

func (m *member) sessionTimeout(settings *Settings) time.Duration {
	if m.sub.Classic != nil {
		return millis(m.sub.Classic.SessionTimeout)
	}
	return settings.SessionTimeout
}

func (m *member) rebalanceTimeout() time.Duration { return millis(max(m.sub.RebalanceTimeout, 0)) }

func millis(n int32) time.Duration { return time.Duration(n) * time.Millisecond }
