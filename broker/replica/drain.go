package replica

import "time"

// A leader whose log is about to be replaced by its copy in another directory takes no more batches, and answers those that
// it has before it is suspended. The requests that it refuses meanwhile wait for the next leader epoch (Switching). So a
// producer without retries sees no error at the end of a move.

// drained is an AckWaiter that is closed by its call.
type drained chan struct{}

// Acked implements AckWaiter.
func (d drained) Acked(int, error, bool) { close(d) }

// drain refuses appends for the rest of the leader epoch, and waits until all earlier ones are acknowledged, or patience is
// over. It does nothing unless this replica leads.
func (p *Partition) drain(patience time.Duration) {
	done := make(drained)
	p.mu.Lock()
	if p.state != leading {
		p.mu.Unlock()
		return
	}
	p.switchEnd = p.epoch + 1
	end := p.log.AppendedEnd()
	waits := patience > 0 && p.hw.Load() < end
	if waits {
		p.acks.add(waitEntry{need: end, w: done})
	}
	p.mu.Unlock()
	if !waits {
		return
	}
	limit := time.NewTimer(patience) // followers and the disk need real time
	defer limit.Stop()
	select {
	case <-done:
	case <-limit.C:
	}
}

// undrain lets a partition that was not suspended after all take batches again.
func (p *Partition) undrain() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.failed == nil {
		p.switchEnd = 0
	}
}

// Switching reports whether the replica refuses requests because its move to another data directory is being completed, or refuses
// acks=0 because its broker is about to stop. That ends with the next leader epoch.
func (p *Partition) Switching() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.switching() || p.state == leading && p.lead.HoldsAcksZero()
}

// switching reports whether a move to another data directory is being completed. mu must be held.
func (p *Partition) switching() bool { return p.switchEnd > 0 && p.epoch < p.switchEnd }
