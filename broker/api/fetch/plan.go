package fetch

import (
	"millrace/broker/replica"
	"millrace/engine"
)

// plan loads what the response takes from kept WAL files, and marks those partitions as planned. It returns the turn from which on the
// response has no room. A partition with an error is left to readPart. plan blocks.
func (r *fetchRequest) plan(plan *replica.ReadPlan, left, room int) (fullAt int) {
	for ; fullAt < len(r.parts) && !plan.Full(); fullAt++ {
		p := r.inTurn(fullAt)
		if p.settled {
			continue
		}
		r.inheritPermission(fullAt)
		if upTo, readable, _ := r.beginPart(p, true); readable && p.offset < upTo {
			q := engine.ReadRequest{Offset: p.offset, UpTo: upTo, MaxBytes: min(left, room, int(p.maxBytes))}
			p.planned = plan.Add(p.part, q, left, &p.plannedEnd)
		}
	}
	r.held += plan.Load()
	return fullAt
}
