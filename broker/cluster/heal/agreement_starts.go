package heal

import (
	"context"
	"errors"
	"fmt"
	"time"

	"millrace/engine"
	"millrace/engine/dirs"
)

// startPatience is how long a deletion may take to reach the other replica. Tests shorten it.
var startPatience = 10 * time.Second

const (
	startLook = 100 * time.Millisecond
	// clockSkewMax is how much earlier than this node another one may take records for expired.
	clockSkewMax = 15 * time.Minute
)

// compareStarts reports the replicas that keep records which the other one has deleted. Under load both starts keep moving, so each
// must only reach the higher one of the first look.
func (x *comparison) compareStarts(ctx context.Context, peer int32, pairs []pair) error {
	h, starts := x.h, make([]int64, len(pairs))
	for i, r := range pairs {
		starts[i] = r.Log().LogStartOffset()
	}
	for first, deadline := true, h.o.Now().Add(startPatience); len(pairs) > 0; first = false {
		keys, late := make([]dirs.Key, len(pairs)), h.o.Now().After(deadline)
		for i, r := range pairs {
			keys[i] = r.key
		}
		theirs, err := h.askForBounds(ctx, peer, keys, starts)
		if err != nil {
			return err
		}
		var again []pair
		var wanted []int64
		for i, r := range pairs {
			if first {
				starts[i] = max(starts[i], theirs[i].Start)
			}
			switch own, other := h.boundsOf(r.key, starts[i]), theirs[i]; {
			case own.reaches(starts[i]) && other.reaches(starts[i]):
			case !x.holds(r) || late && (own.Missing || other.Missing):
				x.leaveOut(r, errOutOfSync)
			case late:
				x.differs(r, "the log starts at %d on node %d and at %d on node %d. To delete the records on all nodes: millrace topic trim %s:%d --before %d",
					own.Start, h.o.NodeID, other.Start, peer, r.Topic, r.Index, max(own.Start, other.Start))
			default:
				again, wanted = append(again, r), append(wanted, starts[i])
			}
		}
		if pairs, starts = again, wanted; len(pairs) > 0 {
			if err := errors.Join(h.o.Pause(ctx, startLook), x.goesOn(ctx)); err != nil {
				return err
			}
		}
	}
	return nil
}

func (b Bounds) reaches(start int64) bool { return !b.Missing && (b.Start >= start || b.Expiring) }

// askForBounds returns the Bounds of a node's replicas.
func (h *Healer) askForBounds(ctx context.Context, node int32, keys []dirs.Key, starts []int64) ([]Bounds, error) {
	r, err := h.call(ctx, node, Request{Op: opBounds, Keys: keys, Offsets: starts})
	if err == nil && len(r.Bounds) != len(keys) {
		return nil, fmt.Errorf("it describes %d of %d replicas", len(r.Bounds), len(keys))
	}
	return r.Bounds, err
}

// bounds responds to opBounds.
func (h *Healer) bounds(q Request) (r Response, _ error) {
	if len(q.Offsets) != len(q.Keys) {
		return r, errors.New("each replica needs an offset")
	}
	for i, k := range q.Keys {
		r.Bounds = append(r.Bounds, h.boundsOf(k, q.Offsets[i]))
	}
	return r, nil
}

// boundsOf describes a replica to another one, whose log starts at an offset.
func (h *Healer) boundsOf(k dirs.Key, start int64) Bounds {
	p := h.partition(k)
	if p == nil {
		return Bounds{Missing: true}
	}
	b := Bounds{Start: p.Log().LogStartOffset(), HighWatermark: p.HighWatermark()}
	b.Expiring = b.Start < start && h.mayExpire(p.Log(), start)
	return b
}

// mayExpire reports whether retention may be why another replica has deleted the records below an offset. Each replica deletes whole
// segments, and has its own.
func (h *Healer) mayExpire(l *engine.Log, below int64) bool {
	c := l.Config()
	if c.Delete && c.RetentionBytes >= 0 && (c.Compact || c.Tiered || l.SizeBytes() > c.RetentionBytes) {
		return true
	}
	if !c.Delete || c.RetentionMillis < 0 {
		return false
	}
	expired, err := dirs.Call(h.o.Dirs.DirOf(l), func() (bool, error) {
		first, _, _, found, err := l.OffsetForTimestamp(max(h.o.Now().Add(clockSkewMax).UnixMilli()-c.RetentionMillis, 0))
		return !found || first >= below, err
	})
	return expired || err != nil
}
