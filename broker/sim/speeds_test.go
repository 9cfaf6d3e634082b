package sim

import (
	"time"

	"millrace/engine/disk/simdisk"
)

// pipe is a link or a disk that carries one piece after the other. The zero value takes no time.
type pipe struct {
	rate    int64 // bytes a second; 0: no limit
	latency time.Duration
	free    time.Duration // when it has carried all that it was given
	busy    time.Duration // the time that this has taken
}

// carry returns when so many further bytes are through.
func (p *pipe) carry(now time.Duration, bytes int) time.Duration {
	var takes time.Duration
	if p.rate > 0 {
		takes = time.Duration(bytes) * time.Second / time.Duration(p.rate)
	}
	p.free, p.busy = max(p.free, now)+takes, p.busy+takes
	return p.free + p.latency
}

// leaves returns when a message has passed the network card of its sender. Only frames of replication are large enough to count.
func (n *node) leaves(msg any) time.Duration {
	p, _ := msg.(packet)
	return n.card.carry(n.w.now, len(p.head)+len(p.bulk))
}

// enters returns when a message that has left its sender at a time has passed the link to this node. Only frames of batches queue there.
func (n *node) enters(left time.Duration, msg any) time.Duration {
	p, _ := msg.(packet)
	if n.intake.rate == 0 || len(p.bulk) == 0 {
		return left
	}
	return n.intake.carry(left, len(p.head)+len(p.bulk))
}

// setDiskSpeed gives the writes of the home disk a rate and a latency.
func (n *node) setDiskSpeed(rate int64, latency time.Duration) {
	n.w.tracef("the disk of node %d writes %d bytes a second, in %v", n.id, rate, latency)
	n.device.rate, n.device.latency = rate, latency
	n.disk.SetFaults(func(op simdisk.Op) (f simdisk.Fault) {
		if op.Kind == simdisk.Write {
			n.device.carry(n.w.now, op.Len)
			f.Delay = 1 // it does not complete in the step that submits it
		}
		return f
	})
}

// stallDisk lets the home disk complete nothing for a time. That includes the raft log.
func (n *node) stallDisk(d time.Duration) {
	n.setDiskSpeed(n.device.rate, n.device.latency)
	n.w.tracef("the disk of node %d stalls for %v", n.id, d)
	n.stalled = n.w.now + d
}

// diskWait returns for how long the writes in flight still take.
func (n *node) diskWait() time.Duration {
	wait := max(n.device.free+n.device.latency, n.stalled) - n.w.now
	if wait <= 0 || n.e == nil || n.e.FlushAge() == 0 {
		return 0
	}
	return wait
}

// raftWait returns for how long no majority of the voters can write.
func (w *world) raftWait() time.Duration {
	a, b, c := w.voters[0].n.stalled, w.voters[1].n.stalled, w.voters[2].n.stalled
	return max(a+b+c-min(a, b, c)-max(a, b, c)-w.now, 0)
}

// fullSpeed ends all limits of a node's link and disk.
func (n *node) fullSpeed() { n.card, n.intake, n.device, n.stalled = pipe{}, pipe{}, pipe{}, 0 }
