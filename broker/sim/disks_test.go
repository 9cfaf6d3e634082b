package sim

import (
	"syscall"
	"time"

	"millrace/engine/disk/simdisk"
)

// spoil lets the disk refuse one of the next writes or flushes.
func (w *world) spoil(n *node) {
	after := 1 + w.rng.IntN(100)
	n.disk.SetFaults(func(op simdisk.Op) (f simdisk.Fault) {
		if op.Kind == simdisk.Write || op.Kind == simdisk.Fsync {
			after--
		}
		if after == 0 {
			after = -1
			w.stats.refusals++
			w.tracef("the disk of node %d refuses %v", n.id, op)
			n.refused, f.Err = true, syscall.EIO
		}
		return f
	})
}

// fillDisk leaves a disk next to no room for a while.
func (w *world) fillDisk(n *node, d *simdisk.Disk) {
	if n.full {
		return
	}
	free, total, err := d.Statfs(dataDir)
	if err != nil {
		return
	}
	n.full = true
	w.stats.full++
	room := w.rng.Int64N(200 << 10)
	if w.plan.cramped {
		room = 0
	}
	w.tracef("the disk of node %d is full but for %d bytes", n.id, room)
	d.SetCapacity(total - free + room)
	w.after(w.between(100*ms, 8*time.Second), n.makeRoom)
}

// makeRoom ends that, also when the process can do nothing but wait for it.
func (n *node) makeRoom() {
	for _, d := range n.disks() {
		d.SetCapacity(1 << 40)
	}
	n.full = false
}

// wipe replaces a node's disk by an empty one, if others have its records.
func (w *world) wipe(n *node) {
	if w.ledger.spare(n) {
		w.empty(n)
	}
}

// empty takes a node's records away, whoever else has them.
func (w *world) empty(n *node) {
	w.tracef("node %d gets an empty disk", n.id)
	w.stats.wipes++
	if n.up {
		n.crash(false)
	}
	for _, p := range w.ledger.order {
		p.copies[n.id].lose()
	}
	w.ledger.taint(n)
	n.newDisk()
	n.bare = true
	w.after(w.between(50*ms, 5*time.Second), n.start)
}
