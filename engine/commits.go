package engine

// commits is the commits of a shard that are not submitted yet, and what decides when they are. Shard.mu guards it.
type commits struct {
	open         *commit
	closed       []*commit // in LSN order
	nextLSN      uint64    // of the next commit to be opened
	rowClass     int       // of the next commit; index into rowClasses
	lastRowClass int       // of the newest closed commit
	pledged      int64     // WAL bytes that the open and the closed commits take at most
	pool         []*commit

	inFlight    int      // number of groups in flight
	spares      []*group // groups not in use; sparesMax of them when nothing is under way
	enough      int      // payload bytes from which on the open commit is worth a group beside those in flight
	kickPending bool     // an append has woken the driver, which has not reached submitNext since
	wantFlush   bool     // a deferred flush is due

	wantRoom    bool // an append got ErrBusy, and roomWaiters were not called since
	roomWaiters []func()
}

func newCommits() commits {
	q := commits{nextLSN: 1}
	for range sparesMax {
		q.spares = append(q.spares, new(group))
	}
	return q
}

// idle reports whether no commit is open, closed or in flight, and finish has run for all groups.
func (q *commits) idle() bool {
	return q.open == nil && len(q.closed) == 0 && len(q.spares) == sparesMax
}

// closeOpen closes the open commit.
func (q *commits) closeOpen() {
	c := q.open
	q.open = nil
	c.size = commitSize(c.fill, c.used)
	c.slab.EndCommit(c.start + c.size)
	q.pledged += int64(c.size - c.limit)
	q.closed = append(q.closed, c)
	// The next commit gets room for as many rows as the fuller of the last two had.
	class := classFor(c.used)
	if c.used == len(c.rows) && c.used >= rowClasses[0] {
		class = min(class+1, len(rowClasses)-1)
	}
	q.rowClass = max(class, q.lastRowClass)
	q.lastRowClass = class
	c.copies.Add(closedBit) // from now on the last copy wakes the driver
}

func (q *commits) fresh() *commit {
	if n := len(q.pool); n > 0 {
		c := q.pool[n-1]
		q.pool = q.pool[:n-1]
		return c
	}
	return new(commit)
}

// recycle puts a commit into the pool.
func (q *commits) recycle(c *commit) {
	clear(c.rows[:c.used])
	rows := c.rows
	*c = commit{rows: rows}
	q.pool = append(q.pool, c)
}

// worthGroup reports whether the commits that wait should become a group now. A small group beside another does not
// pay: it costs as much as a large one, and the next would be small again. With groupsMax in flight the next completion
// calls Poll.
func (q *commits) worthGroup() bool {
	switch {
	case q.inFlight == 0:
		return true
	case q.inFlight == groupsMax:
		return false
	}
	return len(q.closed) > 0 || q.open != nil && q.open.fill >= q.enough
}
