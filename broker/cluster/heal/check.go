package heal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"millrace/broker/cluster/membership"
	"millrace/engine"
	"millrace/engine/dirs"
)

// check is a reading of this node's replicas that an operator has asked for.
type check struct {
	id string
	membership.VerifyRequest
	read, total, found atomic.Int64
	cancelled          atomic.Bool
	result             atomic.Pointer[error]  // nil while it reads
	compared           *membership.Comparison // set before result
}

var errCancelled = errors.New("the check was cancelled or replaced by another one, or the node has restarted")

// Check verifies the segments of this node's replicas of some topics, or of all, on the caller's goroutine. Damage becomes findings, and is no error.
func (h *Healer) Check(ctx context.Context, topics ...string) (err error) {
	c := &check{VerifyRequest: membership.VerifyRequest{Topics: topics}}
	for _, dir := range h.o.Dirs.List() {
		err = errors.Join(err, h.checkDir(ctx, c, dir))
	}
	return err
}

// startCommand responds to opVerify.
func (h *Healer) startCommand(ctx context.Context, q Request) (Response, error) {
	for _, name := range q.Verify.Topics {
		if h.o.Image().Topic(name) == nil {
			return Response{}, fmt.Errorf("it does not know the topic %s yet", name)
		}
	}
	c := &check{id: q.ID, VerifyRequest: q.Verify}
	h.mu.Lock()
	if h.commanded != nil {
		h.commanded.cancelled.Store(true)
	}
	h.commanded = c
	h.mu.Unlock()
	if c.Cancel {
		return Response{Progress: membership.NodeVerification{Done: true}}, nil
	}
	select {
	case h.commands <- c:
		return Response{}, nil
	case <-ctx.Done():
		return Response{}, ctx.Err()
	}
}

// runCommand reads all disks at once, gives the findings a new series of attempts, and compares the replicas.
func (h *Healer) runCommand(ctx context.Context, c *check) {
	var reading sync.WaitGroup
	errs := make([]error, len(h.o.Dirs.List()))
	for i, dir := range h.o.Dirs.List() {
		reading.Go(func() {
			leftOut := h.awaitSegments(ctx, c, dir)
			errs[i] = cmp.Or(h.checkDir(ctx, c, dir), leftOut)
		})
	}
	reading.Wait()
	for _, f := range h.findingsOf(c.Topics) {
		h.update(f.log, func(f *finding) { f.due, f.failures = time.Time{}, min(f.failures, stuckAfter-1) })
	}
	if c.compared = h.compareReplicas(ctx, c); ctx.Err() != nil || c.cancelled.Load() {
		errs = append(errs, errCancelled)
	}
	c.result.Store(new(cmp.Or(errs...)))
}

// checkDir reads the selected replicas of one directory. It goes on behind one that fails.
func (h *Healer) checkDir(ctx context.Context, c *check, dir *dirs.Dir) (failure error) {
	keys := h.keysIn(dir, c.Topics)
	if len(keys) == 0 {
		return nil
	}
	if dir.Engine() == nil {
		return fmt.Errorf("%s: %w", dir.Path(), dirs.ErrOffline)
	}
	for _, k := range keys {
		if p := h.partition(k); p != nil {
			if c.total.Add(p.Log().SizeBytes()); h.survey(p) {
				c.found.Add(1)
			}
		}
	}
	pace := h.newPacer(c.BytesPerSecond)
	for _, k := range keys {
		damagedTo := int64(-1) // long damage comes in pieces
		err := h.readLog(k, 0, func(v engine.Verified) error {
			for _, d := range v.Damage {
				if d.From > damagedTo {
					c.found.Add(1)
				}
				damagedTo = d.To
			}
			if c.read.Add(v.Bytes); c.cancelled.Load() {
				return errCancelled
			}
			return pace.rest(ctx, v.Bytes)
		})
		if ctx.Err() != nil || errors.Is(err, errCancelled) {
			return errCancelled
		}
		if err != nil && failure == nil {
			failure = fmt.Errorf("%s: %w", dir.Path(), err)
		}
	}
	if failure == nil && len(c.Topics) == 0 {
		h.changeDisk(dir, true, func(s *diskState) { s.Ended = h.o.Now() })
	}
	return failure
}

// A check waits for segmentsPatience after the last replica has got a checkpoint, and looks every segmentsLook.
const (
	segmentsPatience = 30 * time.Second
	segmentsLook     = 20 * time.Millisecond
)

// awaitSegments has the records that are only in the WAL written to segments, so that the check reads them and no start needs the WAL
// for them. The error names the replicas that it leaves out.
func (h *Healer) awaitSegments(ctx context.Context, c *check, dir *dirs.Dir) error {
	type waiting struct {
		log  *engine.Log
		done func() bool
	}
	var left []waiting
	for _, k := range h.keysIn(dir, c.Topics) {
		if p := h.partition(k); p != nil {
			left = append(left, waiting{p.Log(), p.Log().LeaveWAL()})
		}
	}
	for moved := h.o.Now(); ; {
		before := len(left)
		if left = slices.DeleteFunc(left, func(w waiting) bool { return w.done() }); len(left) == 0 {
			return nil
		}
		if len(left) < before {
			moved = h.o.Now()
		}
		if c.cancelled.Load() || h.o.Pause(ctx, segmentsLook) != nil {
			return errCancelled
		}
		if dir.Status().Condition != dirs.Online || h.o.Now().Sub(moved) > segmentsPatience {
			return fmt.Errorf("%s: the newest records of %d replica(s), such as %s-%d, were not read: they are only in the WAL, and the disk is full or does not take them",
				dir.Path(), len(left), left[0].log.Topic(), left[0].log.Partition())
		}
	}
}

// progress responds to opProgress.
func (h *Healer) progress(id string) membership.NodeVerification {
	h.mu.Lock()
	c := h.commanded
	h.mu.Unlock()
	if c == nil || c.id != id {
		return membership.NodeVerification{Done: true, Error: errCancelled.Error()}
	}
	result := c.result.Load()
	left := h.findingsOf(c.Topics)
	v := membership.NodeVerification{ReadBytes: c.read.Load(), TotalBytes: c.total.Load(), Found: c.found.Load(), Left: h.reportOf(left)}
	v.Done = result != nil && !slices.ContainsFunc(left, func(f finding) bool { return f.failures < stuckAfter })
	if v.Done {
		v.Compared = c.compared
	}
	if v.Done && *result != nil {
		v.Error = (*result).Error()
	}
	return v
}

func (h *Healer) findingsOf(topics []string) []finding {
	return slices.DeleteFunc(h.current(), func(f finding) bool { return !selects(topics, f.log.Topic()) })
}
