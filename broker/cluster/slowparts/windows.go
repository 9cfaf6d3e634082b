package slowparts

import (
	"slices"
	"time"

	"millrace/broker/cluster/pace"
	"millrace/engine"
)

// windowSeconds is the time that a pace describes.
const windowSeconds = 5

// commitTurns is the number of an event loop's turns that a commit may span, because the loop submits its write and its flush.
const commitTurns = 4

// hangAfter is the age from which a commit no longer makes its disk slow. That disk hangs, and is fenced or taken offline instead. It
// still explains why leaders wait for this node.
const hangAfter = 2 * time.Second

func millis(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

// diskWindow has the last seconds of one data directory.
type diskWindow struct {
	last    []engine.Work // by shard
	seconds [windowSeconds]pace.Pace
}

// add appends the time since the last call. turn is the mean time of the event loops' turns in it.
func (w *diskWindow) add(shards []*engine.Shard, length, turn time.Duration) {
	if len(w.last) != len(shards) {
		w.last = make([]engine.Work, len(shards))
	}
	var sum engine.Work
	var age time.Duration
	for i, s := range shards {
		is, was := engine.WorkOf(s), w.last[i]
		sum.Groups += is.Groups - was.Groups
		sum.GroupTime += is.GroupTime - was.GroupTime
		sum.WALBytes += is.WALBytes - was.WALBytes
		sum.SegmentBytes += is.SegmentBytes - was.SegmentBytes
		sum.OtherBytes = max(sum.OtherBytes, max(is.OtherBytes, was.OtherBytes)-was.OtherBytes)
		sum.Busy, sum.DeviceRate = max(sum.Busy, is.Busy-was.Busy), is.DeviceRate
		w.last[i], age = is, max(age, s.FlushAge())
	}
	w.addSum(sum, age, length, turn)
}

// addSum appends the work of all shards in a second. age is that of the oldest unfinished commit.
func (w *diskWindow) addSum(sum engine.Work, age, length, turn time.Duration) {
	hangs := sum.Groups == 0 && age >= hangAfter
	if sum.Groups == 0 { // a commit may take longer than a second
		sum.Groups, sum.GroupTime, sum.Busy = 1, age, age
	}
	commit := sum.GroupTime / time.Duration(max(sum.Groups, 1))
	copy(w.seconds[1:], w.seconds[:])
	w.seconds[0] = pace.Pace{
		CommitMillis: millis(commit), LeastMillis: millis(max(commit-commitTurns*turn, 0)), Busy: min(sum.Busy.Seconds()/length.Seconds(), 1),
		WALRate: float64(sum.WALBytes) / length.Seconds(), Rate: float64(sum.WALBytes+sum.SegmentBytes+sum.OtherBytes) / length.Seconds(),
		DeviceRate: float64(sum.DeviceRate),
	}
	if hangs {
		w.seconds[0].LeastMillis = 0
	}
}

// pace sums up the window. Each second with commits has the same weight, so that a stall counts although it has few of them.
func (w *diskWindow) pace() pace.Pace {
	p, timed := pace.Pace{LeastMillis: w.seconds[0].LeastMillis, DeviceRate: w.seconds[0].DeviceRate}, 0.0
	for _, s := range w.seconds {
		if s.CommitMillis > 0 {
			timed++
		}
		p.CommitMillis += s.CommitMillis
		p.LeastMillis = min(p.LeastMillis, s.LeastMillis)
		p.Busy += s.Busy / windowSeconds
		p.WALRate += s.WALRate / windowSeconds
		p.Rate += s.Rate / windowSeconds
	}
	p.CommitMillis /= max(timed, 1)
	return p
}

// followerWindow has the mean wait of a request for each follower in the last seconds, in milliseconds, the newest first.
type followerWindow map[int32]*[windowSeconds]float64

// add appends a second, from the total waits at its start and at its end.
func (w *followerWindow) add(was, is map[int32]time.Duration, requests uint64) {
	if *w == nil {
		*w = followerWindow{}
	}
	for id, total := range is {
		if (*w)[id] == nil {
			(*w)[id] = new([windowSeconds]float64)
		}
		seconds := (*w)[id]
		copy(seconds[1:], seconds[:])
		seconds[0] = millis(total-was[id]) / float64(max(requests, 1))
	}
}

// lasting returns the waits that all seconds but one have reached. A follower that fails is waited for during fewer of them.
func (w followerWindow) lasting() (waits map[int32]float64) {
	for id, seconds := range w {
		sorted := *seconds
		if slices.Sort(sorted[:]); sorted[1] == 0 {
			continue
		}
		if waits == nil {
			waits = map[int32]float64{}
		}
		waits[id] = sorted[1]
	}
	return waits
}
