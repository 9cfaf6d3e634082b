package slowparts

import (
	"maps"
	"sync"
	"time"

	"millrace/broker/cluster/pace"
	"millrace/broker/replica"
	"millrace/engine"
	"millrace/engine/dirs"
)

// sampleGap is the least time between two counts of the waiting requests, and sampleGapMax the most for which one count stands.
const (
	sampleGap    = 150 * time.Millisecond
	sampleGapMax = time.Second
)

// MeterOptions are the options of NewMeter. All are required.
type MeterOptions struct {
	NodeID int32
	// Partitions returns nil until the first image is applied.
	Partitions func() *replica.Set
	// Requests counts the produce requests that were answered.
	Requests func() uint64
	// Turns returns the number of the event loops' turns, and the time that they have taken together.
	Turns func() (count uint64, sum time.Duration)
	Now   func() time.Time
}

// Meter measures the pace of a broker.
type Meter struct {
	o MeterOptions

	// Only Sample uses these.
	counter          replica.WaitCounter
	sampled, began   time.Time // the last sample, and the start of the present second
	waiting          bool      // the last count has found a request
	groups           uint64    // of all shards, at the last sample
	requests, turns  uint64    // at began
	turnTime         time.Duration
	followersAtBegan map[int32]time.Duration
	disks            map[*dirs.Dir]*diskWindow
	followers        followerWindow

	mu      sync.Mutex // guards the rest; only Sample changes it
	waited  waited
	pace    pace.Pace // its map is immutable
	slowest *dirs.Dir
}

// waited is the time for which all produce requests together have waited.
type waited struct {
	flush, followers time.Duration
	lacking          map[int32]time.Duration // by follower
}

// NewMeter returns a Meter without samples.
func NewMeter(o MeterOptions) *Meter {
	return &Meter{o: o, disks: map[*dirs.Dir]*diskWindow{}, waited: waited{lacking: map[int32]time.Duration{}}}
}

// Pace returns the pace of the last seconds, and the directory that it describes. That is nil if no directory has had a commit.
func (m *Meter) Pace() (pace.Pace, *dirs.Dir) {
	m.mu.Lock()
	p, dir := m.pace, m.slowest
	m.mu.Unlock()
	if set := m.o.Partitions(); set != nil {
		p.Lagging = set.Lagging()
	}
	return p, dir
}

// Sample must be called about ten times a second, by one goroutine. It does not block.
func (m *Meter) Sample(d *dirs.Dirs) {
	now := m.o.Now()
	if gap := now.Sub(m.sampled); gap.Abs() >= sampleGap {
		m.sampled = now
		m.countWaits(d, min(max(gap, 0), sampleGapMax))
	}
	if length := now.Sub(m.began); length < 0 || length >= time.Second {
		m.began = now
		m.endSecond(d, max(length, time.Second))
	}
}

// countWaits adds the requests that wait now, as if they had done so since the last sample. It spares an idle broker the look at its
// partitions.
func (m *Meter) countWaits(d *dirs.Dirs, gap time.Duration) {
	groups, inFlight := uint64(0), false
	for _, dir := range d.List() {
		for _, s := range shardsOf(dir) {
			groups, inFlight = groups+engine.WorkOf(s).Groups, inFlight || s.FlushAge() > 0
		}
	}
	set := m.o.Partitions()
	if set == nil || groups == m.groups && !inFlight && !m.waiting {
		return
	}
	w := m.counter.Count(set)
	m.groups, m.waiting = groups, w.Flush+w.Followers > 0
	m.mu.Lock()
	defer m.mu.Unlock()
	m.waited.flush += gap * time.Duration(w.Flush)
	m.waited.followers += gap * time.Duration(w.Followers)
	for id, n := range w.Lacking {
		m.waited.lacking[id] += gap * time.Duration(n)
	}
}

func shardsOf(dir *dirs.Dir) []*engine.Shard {
	if e := dir.Engine(); e != nil {
		return e.Shards()
	}
	return nil
}

// endSecond adds a second to the windows, and publishes the pace.
func (m *Meter) endSecond(d *dirs.Dirs, length time.Duration) {
	turns, turnTime := m.o.Turns()
	turn := (turnTime - m.turnTime) / time.Duration(max(turns-m.turns, 1))
	m.turns, m.turnTime = turns, turnTime
	var slowest *dirs.Dir
	var p pace.Pace
	for _, dir := range d.List() {
		if m.disks[dir] == nil {
			m.disks[dir] = new(diskWindow)
		}
		m.disks[dir].add(shardsOf(dir), length, turn)
		if own := m.disks[dir].pace(); own.CommitMillis > p.CommitMillis {
			slowest, p = dir, own
		}
	}
	requests := m.o.Requests()
	m.followers.add(m.followersAtBegan, m.waited.lacking, requests-m.requests)
	m.requests, m.followersAtBegan = requests, maps.Clone(m.waited.lacking)
	p.FollowerMillis = m.followers.lasting()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.pace, m.slowest = p, slowest
}
