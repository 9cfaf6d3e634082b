package engine

import "time"

// Background writes come in bursts: logs that producers fill evenly become due at the same time, and a WAL grows by several files
// at once. On a slow disk every commit of such a second would wait behind one of these writes. So a background thread rests for
// half of the time while it is ahead of the producers and nothing waits for it.

const (
	// paceStretch is the time of background writes after which a thread may rest.
	paceStretch = 2 * time.Millisecond
	// restMax bounds the rest after a write that hung.
	restMax = 10 * time.Millisecond
	// paceLead is how many bytes a thread may write for each accepted byte without a rest.
	paceLead = 1.5
)

// writeCounts is the counters of a shard or a device at one time.
type writeCounts struct {
	at                time.Time
	accepted, written uint64 // bytes of the WAL and of background writes
	writing           uint64 // nanoseconds of background writes
	keepable          uint64 // accepted bytes of batches that may be kept; of a device only
}

func (s *Shard) writeCounts() writeCounts {
	copies, zeros := &s.stats.segmentWrites, &s.stats.zeroWrites
	return writeCounts{accepted: s.stats.walBytes.Load(), written: copies.Bytes.Load() + zeros.Bytes.Load(), writing: copies.Nanos.Load() + zeros.Nanos.Load()}
}

// pace makes one background thread rest. The zero value never rests, which suits simulations and recovery.
type pace struct {
	s       *Shard
	hasRoom func() bool // whether producers can do without the thread for now; Shard.mu is held
	sleep   func(time.Duration)
	since   writeCounts // the start of the stretch
}

// rest runs between two writes of the thread. The caller must not hold Shard.mu or the write lock of a log's segments.
func (p *pace) rest() {
	if p.s == nil {
		return
	}
	d := p.due(p.s.writeCounts())
	if d == 0 {
		return
	}
	p.s.mu.Lock()
	room := !p.s.commits.wantRoom && p.hasRoom()
	p.s.mu.Unlock()
	if room {
		p.sleep(d)
		p.since = p.s.writeCounts()
	}
}

// due returns the rest that the writes since the last one ask for.
func (p *pace) due(now writeCounts) time.Duration {
	worked := time.Duration(now.writing - p.since.writing)
	if worked < paceStretch {
		return 0
	}
	accepted, written := float64(now.accepted-p.since.accepted), float64(now.written-p.since.written)
	p.since = now
	if accepted == 0 || written <= paceLead*accepted {
		return 0
	}
	return min(worked, restMax)
}

// ringHasRoom reports whether at most five eighths of the ring hold batches that must still be moved. Shard.mu must be held.
func (s *Shard) ringHasRoom() bool {
	busy := 0
	for _, b := range s.ring.used {
		if b.busy.Load() > 0 {
			busy++
		}
	}
	return busy*8 <= len(s.ring.all)*5
}

// walHasRoom reports whether appends have a next file. Shard.mu must be held.
func (s *Shard) walHasRoom() bool { return len(s.wal.free) >= walFilesReady }
