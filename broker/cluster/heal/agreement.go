package heal

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"millrace/broker/cluster/membership"
	"millrace/broker/replica"
	"millrace/engine/dirs"
)

// An operator's check ends with a comparison of the replicas that are in sync: their log starts (agreement_starts.go), and the live
// keys of compacted ones (agreement_keys.go). Each follower compares itself with its leader. The leader does that for the followers
// that take no part in the check. A difference is only reported, because no node can tell
// which replica is right.

// differencesMax bounds the differences that a node lists.
const differencesMax = 100

var errOutOfSync = errors.New("a replica is out of sync, or the leader has changed")

// pair is a replica of this node and one of another, while both are in sync in one leader epoch.
type pair struct {
	*replica.Partition
	key         dirs.Key
	peer, epoch int32
}

// comparison is one node's part of that work.
type comparison struct {
	h *Healer
	c *check
	membership.Comparison
}

// compareReplicas compares the replicas that a check selects.
func (h *Healer) compareReplicas(ctx context.Context, c *check) *membership.Comparison {
	x := &comparison{h: h, c: c}
	pairs := x.pairs()
	for _, peer := range slices.Sorted(maps.Keys(pairs)) {
		x.compareWith(ctx, peer, pairs[peer])
	}
	return &x.Comparison
}

// pairs returns the replicas that follow or lead, by the node at the other end.
func (x *comparison) pairs() map[int32][]pair {
	h, pairs := x.h, map[int32][]pair{}
	for _, dir := range h.o.Dirs.List() {
		for _, k := range h.keysIn(dir, x.c.Topics) {
			p, rp := h.partition(k), h.o.Image().TopicByID(k.Topic).Partition(k.Partition)
			if p == nil || rp == nil || len(rp.Replicas) == 1 {
				continue
			}
			peers := []int32{rp.Leader}
			if rp.Leader == h.o.NodeID {
				peers = rp.ISR
			}
			for _, peer := range peers {
				switch r := (pair{p, k, peer, rp.LeaderEpoch}); {
				case peer == h.o.NodeID:
				case x.holds(r):
					pairs[peer] = append(pairs[peer], r)
				default:
					x.leaveOut(r, errOutOfSync)
				}
			}
		}
	}
	return pairs
}

// holds reports whether two replicas are still a pair.
func (x *comparison) holds(r pair) bool {
	rp := x.h.o.Image().TopicByID(r.key.Topic).Partition(r.key.Partition)
	_, err := r.CheckReader(r.epoch)
	return err == nil && rp != nil && rp.LeaderEpoch == r.epoch && slices.Contains(rp.ISR, r.peer) && slices.Contains(rp.ISR, x.h.o.NodeID)
}

func (x *comparison) compareWith(ctx context.Context, peer int32, pairs []pair) {
	if x.c.Node == nil {
		pairs = slices.DeleteFunc(pairs, func(r pair) bool { _, leads := r.LeaderEpoch(); return leads })
	}
	var err error
	for some := range slices.Chunk(pairs, inspectedMax) {
		if err == nil {
			err = x.compareStarts(ctx, peer, some)
		}
		for _, r := range some {
			if err != nil {
				x.leaveOut(r, fmt.Errorf("node %d does not respond: %w", peer, err))
				continue
			}
			x.Replicas++
			if r.Log().Config().Compact && x.goesOn(ctx) == nil {
				x.compareKeys(ctx, r)
			}
		}
	}
}

func (x *comparison) goesOn(ctx context.Context) error {
	if ctx.Err() != nil || x.c.cancelled.Load() {
		return errCancelled
	}
	return nil
}

// leaveOut notes that a comparison is missing or incomplete.
func (x *comparison) leaveOut(r pair, why error) {
	if x.Incomplete++; x.Reason == "" {
		x.Reason = fmt.Sprintf("%s:%d: %v", r.Topic, r.Index, why)
	}
}

func (x *comparison) differs(r pair, format string, args ...any) {
	d := membership.Difference{Topic: r.Topic, Partition: r.Index, Other: r.peer, Text: fmt.Sprintf(format, args...)}
	if len(x.Differences) == differencesMax {
		x.More++
		return
	}
	x.Differences = append(x.Differences, d)
	x.h.o.Logger.Warn("replicas that are in sync disagree", "topic", r.Topic, "partition", r.Index, "difference", d.Text)
}
