package group

import (
	"time"

	"millrace/broker/coordinator/group/consumer"
)

// Job is a computation of a group, in the Calls of Effects. The caller must run it on any goroutine, and then pass it to
// Machine.Done.
type Job struct {
	consumer.Job
	done func(*Machine)
}

// Matches reports whether the job matches a regular expression against the cluster's topics. Other jobs compute an assignment.
func (j *Job) Matches() bool {
	_, ok := j.Job.(*consumer.Matching)
	return ok
}

// Done applies the result of a job.
func (s *Machine) Done(now time.Time, job *Job) Effects {
	s.begin(now)
	job.done(s)
	return s.take()
}
