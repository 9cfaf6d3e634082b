package fetch

import (
	"slices"
	"time"

	"millrace/engine/dirs"
)

// A pass over the partitions never blocks. It notes those that are cold, and the request then waits for their diskReads:
//
//	the first dirs.Moment    for the disks alone, so that a response has all partitions while the disks are quick
//	up to max.wait           for the disks or for new records; what is enough for min.bytes is sent
//	up to diskPatience       the same, if it has no records at all
//
// Invariant: a client has at most one diskRead for each directory. So a disk that hangs holds one for each connection.

// diskPatience is the least time for which a request without records waits for a disk. Clients with a short max.wait expect the records
// that exist.
const diskPatience = time.Second

// diskWait is what a request knows of its cold partitions. All but begun describe its last pass.
type diskWait struct {
	waits     bool // some partition waits for a disk
	served    bool // some partition has the result of a diskRead
	overflows bool // a diskRead has had no room for some partition
	promised  int  // the sum of the limits of the partitions that wait
	begun     bool // the request has begun a diskRead
}

// beginDisks prepares a pass.
func (r *fetchRequest) beginDisks() {
	r.disks = diskWait{begun: r.disks.begun}
	for _, d := range r.client.reads {
		if d.asked && d.ended {
			for i := range d.parts {
				d.parts[i].lent = false
			}
		}
		d.asked = false
	}
}

func termOf(p *visit) term {
	epoch, _ := p.part.LeaderEpoch()
	return term{epoch, p.seen.Steady}
}

// coldResult returns what a diskRead has found for a partition, if that is still right. left and upTo are the request's limits, which may
// differ from those of the request that has begun it.
func (r *fetchRequest) coldResult(p *visit, left int, minOne bool, upTo int64) *coldPart {
	for _, d := range r.client.reads {
		i, has := d.index[coldKey{p.part, p.offset}]
		if !has || d.committed != (r.terms.isolation == 1) || d.parts[i].term != termOf(p) {
			continue
		}
		if !d.ended {
			d.asked = true
			continue
		}
		c := &d.parts[i]
		tooLong := c.found.Bytes > min(left, int(p.maxBytes)) && !c.oversized
		if c.lent || c.upTo > upTo || minOne && tooLong {
			continue
		}
		if !c.downloads() {
			d.asked, c.lent, r.disks.served = true, true, true
		}
		return c
	}
	return nil
}

// takeCold puts the result of a diskRead into p.out, if it fits into the response. It returns the number of bytes.
func (r *fetchRequest) takeCold(p *visit, c *coldPart, left int, minOne bool, upTo int64) (int, error) {
	if c.err != nil {
		return 0, c.err
	}
	n := c.found.Bytes
	if n > 0 && n > min(left, int(p.maxBytes)) && !minOne {
		p.more = true
		return 0, nil
	}
	p.cold = c
	if p.setRecords(c.found, upTo); p.more {
		p.keepsTurn, r.cramped = n == 0 || c.tight, r.cramped || c.cramped
		r.disks.overflows = r.disks.overflows || n == 0 && c.tight
	}
	return n, nil
}

// awaitDisk notes that a partition is cold.
func (r *fetchRequest) awaitDisk(p *visit) {
	p.disk, p.keepsTurn = p.part.DirAt(p.offset), true
	r.disks.waits, r.disks.promised = true, r.disks.promised+int(p.maxBytes)
}

// askDisks begins the reads of the cold partitions in the directories for which the client has none. It reports whether one has ended
// already, as it may in a simulation.
func (r *fetchRequest) askDisks() (ended bool) {
	if !r.disks.waits {
		return false
	}
	c, total := r.client, 0
	for i := range r.parts {
		p := r.inTurn(i)
		if total += p.out.RecordBytes; p.disk == nil {
			continue
		}
		switch d := r.readOf(p.disk); {
		case d == nil: // the response is sent now, and the next request begins with this partition
			r.more, r.cramped = true, true
		case !d.begun:
			d.index[coldKey{p.part, p.offset}] = len(d.parts)
			d.parts = append(d.parts, coldPart{
				coldKey: coldKey{p.part, p.offset}, term: termOf(p), upTo: p.readableEnd(r.terms.isolation),
				maxBytes: int(p.maxBytes), left: int(r.h.MaxBytes) - total, minOne: total == 0,
			})
		}
	}
	for _, d := range c.reads {
		if !d.begun {
			r.begin(d)
			ended = ended || d.ended
		}
	}
	r.disks.begun = r.disks.begun || c.awaitsDisk()
	c.missedRead = c.missedRead && !r.disks.begun
	return ended
}

// readOf returns the client's diskRead for a directory, or nil if the response has the records of that. It replaces one that is of no use
// to the request, unless a reader has it.
func (r *fetchRequest) readOf(dir *dirs.Dir) *diskRead {
	c := r.client
	if i := slices.IndexFunc(c.reads, func(d *diskRead) bool { return d.dir == dir }); i >= 0 {
		switch d := c.reads[i]; {
		case d.asked && d.ended:
			return nil
		case d.asked, !d.ended && !d.queued.Cancel():
			return d
		default:
			c.drop(d)
		}
	}
	d := &diskRead{handler: r.handler, client: c, payer: r.payer, dir: dir, committed: r.terms.isolation == 1, index: map[coldKey]int{}, asked: true}
	c.reads = append(c.reads, d)
	return d
}

// begin queues a diskRead. A client that has come too late for its last one has had its turn, and waits for this one. Otherwise records in
// memory would end each of its requests before a busy disk has answered.
func (r *fetchRequest) begin(d *diskRead) {
	c, lane, patience := r.client, dirs.Backlog, dirs.Moment
	if c.missedRead {
		patience = diskPatience
	}
	if c.missedRead || c.keptUp {
		lane = dirs.Recent
	}
	d.begun, d.share = true, max(int(r.h.MaxBytes)/len(c.reads), 1)
	if d.awaited = !r.disks.begun; d.awaited {
		d.timer = r.conn.After(patience, overdue{d})
	}
	d.queued = r.handler.o.Read(d.dir, lane, d.run)
}

// awaitsDisk reports whether the request must wait for a diskRead, whatever other records it has.
func (c *Client) awaitsDisk() bool {
	return slices.ContainsFunc(c.reads, func(d *diskRead) bool { return d.awaited })
}

// resume lets a waiting request go on, unless it awaits another disk.
func (c *Client) resume() {
	if r := c.current; r != nil && !c.awaitsDisk() && r.state.CompareAndSwap(stateWaiting, stateBusy) {
		r.Run()
	}
}

// dropServed drops the diskReads whose records a request has had, at its end.
func (c *Client) dropServed() {
	for _, d := range slices.Backward(c.reads) {
		if d.awaited = false; d.asked && d.ended {
			c.drop(d)
		}
	}
}

// drop gives a diskRead up. If a reader has it, its Run releases the records.
func (c *Client) drop(d *diskRead) {
	c.reads = slices.DeleteFunc(c.reads, func(other *diskRead) bool { return other == d })
	d.timer.Stop()
	d.queued.Cancel()
	if d.dropped, d.awaited = true, false; d.ended {
		d.release()
	}
}
