package overview

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"millrace/broker/coordinator/recordlog"
	"millrace/broker/monitor/lag"
	"millrace/broker/replica"
	"millrace/engine"
)

const (
	// A leader reads readRate bytes a second for timestamps, and readBurst at once. A read counts as readCostMin at least.
	readRate, readBurst, readCostMin = 16 << 20, 64 << 20, 8 << 10
	// downloadsMax limits the chunks of the object store that one call waits for. A later call finds them in the cache.
	downloadsMax = 4
	// readTimeMax limits the reads of one call, and findTimeout the call with its wait for others.
	readTimeMax, findTimeout = leaderTimeout / 6, leaderTimeout * 3 / 4
	// timestampsMax bounds the cache. An entry is dropped if it is not used for timestampAge. It is read again after that
	// time, because compaction may have removed the record.
	timestampsMax, timestampAge = 200_000, 10 * time.Minute
)

// timestamps finds the timestamps of the oldest unread records in the partitions that this broker leads.
type timestamps struct {
	partitions *replica.Set
	now        func() time.Time

	turn            chan struct{} // holds an element while the log is read; guards the fields below
	cache           map[position]cachedTimestamp
	budget          int64 // bytes that may be read
	downloads       int   // that the current call has begun or found in progress
	refilled, swept time.Time
}

type cachedTimestamp struct {
	timestamp  int64
	epoch      int32 // of the leader: after an unclean election another record may have the offset
	read, used int64 // Unix seconds
}

func newTimestamps(partitions *replica.Set, now func() time.Time) *timestamps {
	return &timestamps{partitions: partitions, now: now, turn: make(chan struct{}, 1), cache: map[position]cachedTimestamp{}, budget: readBurst, refilled: now()}
}

// close takes the turn for good, unless ctx ends first.
func (t *timestamps) close(ctx context.Context) {
	select {
	case t.turn <- struct{}{}:
	case <-ctx.Done():
	}
}

// find returns the result of lag.Oldest for each position. Those for which the budget does not suffice are lag.Unknown,
// and later calls find them. So the most important positions must come first.
//
// The log is read on another goroutine, so that a disk that hangs blocks only that one.
func (t *timestamps) find(ctx context.Context, positions []position) []int64 {
	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	found := make(chan []int64, 1)
	select {
	case t.turn <- struct{}{}:
		go func() {
			defer func() { <-t.turn }()
			found <- t.findAll(ctx, positions)
		}()
	case <-ctx.Done():
	}
	select {
	case all := <-found:
		return all
	case <-ctx.Done():
		return slices.Repeat([]int64{lag.Unknown}, len(positions))
	}
}

// findAll requires the turn.
func (t *timestamps) findAll(ctx context.Context, positions []position) []int64 {
	ctx, cancel := context.WithTimeout(ctx, readTimeMax)
	defer cancel()
	now := t.now()
	t.maintain(now)
	t.downloads = 0
	found := make([]int64, len(positions))
	for i, at := range positions {
		found[i] = lag.Unknown
		if p := led(t.partitions, at.Place); p != nil {
			found[i] = t.findOne(ctx, p, at, now.Unix())
		}
	}
	return found
}

// maintain refills the budget and drops unused entries. It requires the turn.
func (t *timestamps) maintain(now time.Time) {
	t.budget = min(t.budget+int64(max(now.Sub(t.refilled), 0).Seconds()*readRate), readBurst)
	t.refilled = now
	if now.Sub(t.swept) > time.Minute {
		t.swept = now
		oldest := now.Add(-timestampAge).Unix()
		maps.DeleteFunc(t.cache, func(_ position, c cachedTimestamp) bool { return c.used < oldest })
	}
}

var errReadBudget = errors.New("the budget for reads is used up")

// findOne requires the turn.
func (t *timestamps) findOne(ctx context.Context, p *replica.Partition, at position, now int64) int64 {
	epoch, _ := p.LeaderEpoch()
	entry, cached := t.cache[at]
	if !cached || entry.epoch != epoch {
		entry = cachedTimestamp{timestamp: lag.Unknown, epoch: epoch}
	}
	if entry.timestamp == lag.Unknown || now-entry.read > int64(timestampAge.Seconds()) {
		end := p.HighWatermark()
		timestamp := lag.Oldest(at.Offset, end, func(offset int64) ([]byte, error) {
			if t.budget <= 0 || ctx.Err() != nil || t.downloads >= downloadsMax && offset < p.Log().LocalStart() {
				return nil, errReadBudget
			}
			spans, info, err := p.Read(engine.ReadRequest{Offset: offset, UpTo: end, MaxBytes: 1, MinOne: true, MayBlock: true}, false, nil)
			if errors.Is(err, replica.ErrDownloading) {
				t.downloads++
			}
			t.budget -= int64(max(info.Bytes, readCostMin))
			batches, gathering := recordlog.Gather(nil, spans)
			return batches, errors.Join(err, gathering)
		})
		switch timestamp {
		case lag.NothingUnread: // the next record changes that
			delete(t.cache, at)
			return timestamp
		case lag.Unknown:
		default:
			entry.timestamp, entry.read = timestamp, now
		}
	}
	if entry.timestamp != lag.Unknown && (cached || len(t.cache) < timestampsMax) {
		entry.used = now
		t.cache[at] = entry
	}
	return entry.timestamp
}
