package check

import "sync/atomic"

// Connection delivers the requests of a Line. Calls of its methods alternate.
type Connection interface {
	Pause()
	Resume()
}

// Line has the requests of one connection that have not been appended completely, in the order of their arrival.
type Line struct {
	pool *Pool
	turn *Turn
	conn Connection

	first, last *Job
	blocks      int // calls of Block without Unblock
	paused      bool
	holds       atomic.Int64 // sum of Job.holds

	// Pool.mu guards these. The line is in the pool's round exactly while it has work.
	work []*Job // jobs with untaken batches
	next *Line  // in the round
}

// NewLine returns the line of a connection on the event loop of turn.
func (p *Pool) NewLine(turn *Turn, conn Connection) *Line {
	return &Line{pool: p, turn: turn, conn: conn}
}

// Enter adds the connection's next request. If nothing waits, it is appended during the call.
func (l *Line) Enter(j *Job, r Request) {
	j.request, j.line = r, l
	if l.first == nil {
		l.first, l.last = j, j
		l.advance()
		return
	}
	l.last.behind, l.last = j, j
	j.count()
	j.checkAhead()
	l.regulate()
}

// Resume ends the wait of a job. It appends all requests that have waited only for this one.
func (j *Job) Resume() {
	j.waits = false
	if j.line.first == j {
		j.line.advance()
	}
}

// Block keeps the line from calling Request.Append until Unblock has been called as often.
func (l *Line) Block() { l.blocks++ }

// Unblock ends a Block. Request.Append must not call it.
func (l *Line) Unblock() {
	l.blocks--
	l.advance()
}

// advance appends requests until one has to wait.
func (l *Line) advance() {
	for j := l.first; j != nil && !j.waits && l.blocks == 0; j = l.first {
		r := j.request
		if !r.Append() {
			j.waits = true
			break
		}
		if l.first = j.behind; l.first == nil {
			l.last = nil
		} else if l.first.waits {
			l.first.request.AwaitsCheckers()
		}
		j.free()
		r.Appended()
	}
	l.regulate()
}

// regulate pauses the connection while reading ahead is of no use. A paused line has a request or a block, whose end calls
// regulate again.
func (l *Line) regulate() {
	pause := l.blocks > 0 || l.first != nil && l.pool.waitingBytes.Load() >= l.pool.waitingMax
	if pause == l.paused {
		return
	}
	if l.paused = pause; pause {
		l.conn.Pause()
	} else {
		l.conn.Resume()
	}
}
