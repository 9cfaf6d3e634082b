package replica

import (
	"context"
	"errors"
	"fmt"

	"millrace/engine"
)

// The log start moves when records are deleted, by retention or by a client (DeleteRecords). The broker that deletes
// reports it at once on its streams, and each new stream starts with it. The leader sends it with the high watermark,
// so that followers delete the same records. A follower sends it with its acknowledgements, once it is flushed. No
// replica joins the ISR with records that the leader has deleted, because they would return if it became the leader.

// DeleteBefore moves the log start of a partition that this broker leads to offset, unless it is there already. It
// blocks on the device. AwaitDeleted waits until the records are deleted for good.
func (p *Partition) DeleteBefore(offset int64) error { return p.log.DeleteRecords(offset) }

// Deleted implements engine.Observer. The engine calls it when a new log start is flushed.
func (p *Partition) Deleted(*engine.Log) {
	p.mu.Lock()
	p.tellStartsMoved()
	p.registered.noteChange()
	p.moveStable() // the last stable offset is never below the log start
	p.unlockAndAnswer(false, takeWaiters(), nil, false)
	p.set.replicator.Deleted(p)
}

// AwaitDeleted blocks until no electable replica has records below offset, and returns the smallest log start among
// them. It ends with ctx, and with ErrNotLeader if this broker does not lead.
func (p *Partition) AwaitDeleted(ctx context.Context, offset int64) (low int64, err error) {
	for {
		low, moved, err := p.lowWatermark()
		if err != nil || low >= offset {
			return low, err
		}
		select {
		case <-ctx.Done():
			return low, ctx.Err()
		case <-moved:
		}
	}
}

// lowWatermark returns the smallest durable log start of the replicas in ISR and ELR. moved is closed when that may
// have changed.
func (p *Partition) lowWatermark() (low int64, moved <-chan struct{}, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state != leading {
		return 0, nil, ErrNotLeader
	}
	low = min(p.log.DurableStart(), p.lead.LeastLogStart())
	if p.startsMoved == nil {
		p.startsMoved = make(chan struct{})
	}
	return low, p.startsMoved, nil
}

// tellStartsMoved makes requests that wait for log starts check them again. mu must be held.
func (p *Partition) tellStartsMoved() {
	if p.startsMoved != nil {
		close(p.startsMoved)
		p.startsMoved = nil
	}
}

// noteLeaderLogStart records the leader's log start. Housekeep deletes the records once they are committed as far as this
// replica knows. mu must be held.
func (p *Partition) noteLeaderLogStart(start int64) {
	p.leaderLogStart = max(p.leaderLogStart, start)
	if p.startDue || p.leaderLogStart <= p.log.LogStartOffset() || p.leaderLogStart > p.hw.Load() {
		return
	}
	p.startDue = true
	s := p.set
	s.startsMu.Lock()
	s.startsDue = append(s.startsDue, p)
	s.startsMu.Unlock()
	select {
	case s.startsPoke <- struct{}{}:
	default:
	}
}

// applyLeaderLogStart deletes the records that the leader has deleted. It blocks on the device.
func (p *Partition) applyLeaderLogStart() error {
	p.transitionMu.Lock() // no other stream may take over and truncate the log meanwhile
	defer p.transitionMu.Unlock()
	p.mu.Lock()
	p.startDue = false
	start, follows := min(p.leaderLogStart, p.hw.Load()), p.state.follows() // the leader may have deleted more since
	p.mu.Unlock()
	if !follows {
		return nil
	}
	return p.log.SetLogStart(start)
}

// StartsPoke returns a channel that is readable when Housekeep should be called.
func (s *Set) StartsPoke() <-chan struct{} { return s.startsPoke }

// Housekeep deletes the records that leaders have deleted, which would block a stream. A failed deletion is tried
// again after the leader's next report. It blocks on the device.
func (s *Set) Housekeep() error {
	s.startsMu.Lock()
	due := s.startsDue
	s.startsDue = nil
	s.startsMu.Unlock()
	var errs []error
	for _, p := range due {
		err := s.dirs.DirOf(p.log).Do(p.applyLeaderLogStart)
		if err != nil && !errors.Is(err, engine.ErrDropped) && !errors.Is(err, ErrOffline) {
			errs = append(errs, fmt.Errorf("%s-%d: %w", p.Topic, p.Index, err))
		}
	}
	return errors.Join(errs...)
}
