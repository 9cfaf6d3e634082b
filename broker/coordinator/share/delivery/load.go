package delivery

import (
	"errors"
	"time"

	"millrace/broker/config"
	"millrace/broker/coordinator/group/record"
	groupshare "millrace/broker/coordinator/group/share"
	"millrace/broker/protocol/errcode"
	"millrace/broker/replica"
	"millrace/engine/dirs"
)

// loadPause is the pause before the state is asked for again.
const loadPause = 100 * time.Millisecond

// load loads the state from the group's coordinator. It asks again while there is no coordinator and the queue is in use.
func (q *Queue) load() {
	q.o.Ask(&Question{q.key, q.epoch, nil}, func(a Answer) {
		if a.Code == errcode.None && a.State.Start == groupshare.ByPolicy {
			q.beginLater(a.State)
			return
		}
		q.opened(a)
	})
}

// beginLater runs begin on another goroutine, which is a reader of the directory if it must search.
func (q *Queue) beginLater(st *record.ShareState) {
	back := q.o.Settings(q.key.Group).Back
	begin := func() { q.begin(st, back) }
	if back == config.FromStart || back == 0 {
		q.o.Go(begin)
	} else {
		q.part.Dir().Go(dirs.Search, begin)
	}
}

// begin determines and saves the start offset of a group that has not read the partition yet. It must do so before the
// first record is delivered, because another leader could determine another offset.
func (q *Queue) begin(st *record.ShareState, back time.Duration) {
	start, err := q.start(back)
	if errors.Is(err, replica.ErrDownloading) {
		q.opened(Answer{Code: errcode.CoordinatorLoadInProgress}) // the load is repeated after a pause
		return
	}
	if err != nil {
		q.opened(Answer{Code: q.o.Code(err)})
		return
	}
	next := *st
	next.Start, next.Write = start, st.Write+1
	q.o.Ask(&Question{q.key, q.epoch, &next}, func(a Answer) { q.opened(Answer{a.Code, &next}) })
}

// start returns the start offset for a group that has not read the partition yet.
func (q *Queue) start(back time.Duration) (int64, error) {
	log := q.part.Log()
	switch back {
	case config.FromStart:
		return log.LogStartOffset(), nil
	case 0:
		return q.part.Flushed(q.part.HighWatermark()), nil
	default:
		found, err := q.part.OffsetForTimestamp(q.o.Now().Add(-back).UnixMilli(), nil)
		if err == nil && !found.OK {
			return q.part.Flushed(q.part.HighWatermark()), nil
		}
		return q.part.Flushed(found.Offset), err
	}
}

// opened handles the outcome of a load.
func (q *Queue) opened(a Answer) {
	switch a.Code {
	case errcode.None:
		q.loaded(a.State)
	case errcode.CoordinatorLoadInProgress, errcode.CoordinatorNotAvailable, errcode.NotCoordinator:
		q.mu.Lock()
		wanted := q.ended == errcode.None && q.o.Now().Sub(q.usedAt) < idleTime
		q.loading = wanted
		q.mu.Unlock()
		if wanted {
			q.o.After(loadPause, q.load)
		}
	default:
		q.of.drop(q)
		q.end(errcode.NotLeaderOrFollower) // the client learns the reason from its group's coordinator
	}
}
