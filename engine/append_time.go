package engine

import "millrace/engine/batch"

// appendTimeHeld is how far, in milliseconds, the clock may be behind a log's newest append time for that time to be kept. A
// time further ahead came from a wrong clock, and keeping it would keep new records from expiring.
const appendTimeHeld = 60 * 60 * 1000

// nextAppendTime returns the append time of the next batch. It is not below that of the batch before, although event loops
// read the clock before they get mu, the clock may step back, and an earlier leader had another one. mu must be held.
func (l *Log) nextAppendTime(now int64) int64 {
	if l.appendTime == 0 {
		l.appendTime = l.stable.MaxTime(0)
	}
	if l.appendTime-now > appendTimeHeld {
		return now
	}
	return max(now, l.appendTime)
}

// noteAppendTime is called for each batch that is added to the head. mu must be held.
func (l *Log) noteAppendTime(h *batch.Header) {
	switch {
	case h.LogAppendTime():
		l.appendTime = h.MaxTimestamp
	case !h.IsControl():
		l.appendTime = batch.NoTimestamp
	}
}
