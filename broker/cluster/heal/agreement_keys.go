package heal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"maps"
	"math"
	"strings"
	"time"

	"millrace/broker/cluster/livekeys"
	"millrace/engine/dirs"
)

const (
	// comparedKeysMax keys take about 60 MB.
	comparedKeysMax = 800_000
	// A reading that fails is repeated, because retention may have overtaken it, or damage may be healing.
	keyAttempts = 3
	keyPause    = 500 * time.Millisecond
)

// compareKeys reports the keys of a compacted partition whose live records differ. They must do so in two readings: during one, the
// other node may remove a tombstone or a marker whose records were read already.
func (x *comparison) compareKeys(ctx context.Context, r pair) {
	seed := maphash.MakeSeed()
	var found map[uint64][2]int64
	for failures := 0; ; {
		now, share, err := x.readKeys(ctx, r, seed)
		if err != nil {
			if failures++; failures == keyAttempts || errors.Is(err, errCancelled) || !x.holds(r) || x.h.o.Pause(ctx, keyPause) != nil {
				x.leaveOut(r, err)
				return
			}
			continue
		}
		if found == nil && len(now) > 0 {
			found = now
			continue
		}
		if share > 1 {
			x.leaveOut(r, fmt.Errorf("it has so many keys that only one of %d was compared, chosen at random", share))
		}
		if maps.DeleteFunc(found, func(hash uint64, live [2]int64) bool { return now[hash] != live }); len(found) > 0 {
			x.differs(r, "%s. To copy a replica again, remove it and add it back: millrace topic reassign %s", describeKeys(found, [2]int32{x.h.o.NodeID, r.peer}), r.Topic)
		}
		return
	}
}

// readKeys reads both replicas once. share is as in livekeys.Table.
//
// Compaction is paused here, so this log has every record from its last stable offset on. It therefore knows all keys for which the
// other node may have removed records below that offset meanwhile.
func (x *comparison) readKeys(ctx context.Context, r pair, seed maphash.Seed) (found map[uint64][2]int64, share int64, _ error) {
	h, l, table := x.h, r.Log(), livekeys.New(seed, comparedKeysMax)
	defer l.PauseCompaction()()
	pace := h.newPacer(x.c.BytesPerSecond)
	paced := func(read livekeys.Read) livekeys.Read {
		return func(from, to int64) ([]byte, error) {
			b, err := read(from, to)
			return b, cmp.Or(x.goesOn(ctx), err, pace.rest(ctx, int64(len(b))))
		}
	}
	own := paced(func(from, to int64) ([]byte, error) { return h.readIntact(l, from, to) })
	other := paced(livekeys.Read(h.replicaSource(ctx, r.peer, r.key)))

	stable := r.LastStableOffset()
	start, err := x.sharedStart(ctx, r)
	if err == nil {
		err = table.Add(1, other, start, stable)
	}
	if err == nil {
		start, err = x.sharedStart(ctx, r)
	}
	if end := l.AppendedEnd(); err == nil {
		if err = table.Add(0, own, start, stable); err == nil {
			err = table.Exclude(own, max(start, stable), end)
		}
	}
	if err == nil && !x.holds(r) {
		err = errOutOfSync
	}
	return table.Differences(start), table.Share(), err
}

// sharedStart returns the offset from which on both replicas have the log. It fails if this one lacks records that the other has committed.
func (x *comparison) sharedStart(ctx context.Context, r pair) (int64, error) {
	theirs, err := x.h.askForBounds(ctx, r.peer, []dirs.Key{r.key}, []int64{0})
	switch start := r.Log().LogStartOffset(); {
	case err != nil:
		return 0, err
	case theirs[0].Missing || theirs[0].HighWatermark > r.Log().AppendedEnd():
		return 0, errOutOfSync
	default:
		return max(start, theirs[0].Start), nil
	}
}

// describeKeys says what each of two nodes has that the other lacks.
func describeKeys(found map[uint64][2]int64, nodes [2]int32) string {
	var parts []string
	for i, node := range nodes {
		keys, first := 0, int64(math.MaxInt64)
		for _, live := range found {
			if live[i] > live[1-i] {
				keys, first = keys+1, min(first, live[i])
			}
		}
		if keys > 0 {
			parts = append(parts, fmt.Sprintf("node %d has the values of %d key(s) that node %d lacks, the first at offset %d", node, keys, nodes[1-i], first))
		}
	}
	return strings.Join(parts, ", and ")
}
