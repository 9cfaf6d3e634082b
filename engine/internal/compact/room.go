package compact

import (
	"fmt"
	"maps"
	"time"

	"millrace/engine/batch"
)

// A group of segments needs room for what survives of it. If the disk lacks the room for the whole input, the job first filters the group
// without writing, and then joins only as many segments as fit. It skips a segment that does not fit alone, because cleaning the later ones
// may make the room. Behind such a segment all tombstones and markers stay, and the log does not count as clean.

// gainMin is the factor by which a segment must shrink if it is to use Options.LastRoom.
const gainMin = 4

// roomWait says when a job that has skipped segments is worth repeating.
type roomWait struct {
	until time.Time // at the latest
	room  int64     // when Log.Room has grown to this
	end   int64     // when the part that may be cleaned no longer ends here
}

// holds reports whether a prepared job would find as little room as the last one.
func (r *roomWait) holds(j *job) bool {
	return j.now.Before(r.until) && j.frozen[j.plan.count-1].next == r.end && j.l.Room() < r.room
}

// fit returns how many of the count segments from at on can be cleaned into one file now. It returns 0 if it has skipped the first.
func (j *job) fit(at, count int) (int, error) {
	room, input := j.l.Room(), int64(0)
	for _, g := range j.frozen[at : at+count] {
		input += g.size
	}
	if input <= room {
		return count, nil
	}
	trial := *j
	trial.txns = j.txns.clone()
	size, changed, err := trial.measure(at)
	if err != nil || !changed { // a single segment that loses nothing needs no room
		return 1, err
	}
	if size > room {
		if size <= j.frozen[at].size/gainMin && j.w.o.LastRoom != nil {
			size -= j.w.o.LastRoom(j.l)
		}
		if size <= room {
			return 1, nil
		}
		j.skip(&trial, size)
		return 0, nil
	}
	for n := 1; n < count; n++ {
		more, _, err := trial.measure(at + n)
		if size += more; err != nil || size > room {
			return n, err
		}
	}
	return count, nil
}

// measure filters a segment without writing. It returns the size of the result, and whether that differs from the segment.
func (j *job) measure(i int) (size int64, changed bool, err error) {
	err = j.walk(i, func(b []byte, h batch.Header, last bool) error {
		out, res := j.filter(b, &h, last)
		size, changed = size+int64(len(out)), changed || res.Changed
		return nil
	})
	return size, changed, err
}

// skip leaves the segment as it is that a trial has just measured. The segment needs Log.Room to be at least room.
func (j *job) skip(trial *job, room int64) {
	if !j.skipped || room < j.needs {
		j.needs = room
	}
	j.skipped, j.txns, j.epoch = true, trial.txns, trial.epoch
}

// waitForRoom returns the error of a job that has skipped segments, and notes when to repeat the job.
func (j *job) waitForRoom() error {
	room := j.l.Room()
	j.w.mu.Lock()
	defer j.w.mu.Unlock()
	j.state.wait = roomWait{until: j.now.Add(retryPause), room: j.needs, end: j.frozen[len(j.frozen)-1].next}
	return fmt.Errorf("%w: the next segment needs %d MiB more", errRoom, max(j.needs-room, 0)>>20+1)
}

func (t *cleanTxns) clone() *cleanTxns {
	return &cleanTxns{pending: t.pending, aborted: maps.Clone(t.aborted), committed: maps.Clone(t.committed)}
}
