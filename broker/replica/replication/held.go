package replication

import (
	"math/bits"
	"sync"

	"millrace/broker/replica"
)

// heldRun is a run that waits for room, with its own copy of the batches.
type heldRun struct {
	replica.Run
	wireEnd int64   // end of the run, with offset holes after its last batch
	bytes   int     // size that counts in inlet.held
	arrived int     // size that counts in the stream's flow
	light   bool    // it waits for no turn
	buffer  *[]byte // has the batches; nil unless it may return to heldBuffers
}

// heldBuffers has buffers of 1<<index bytes, up to 1 MiB. While a follower's disk is the limit, nearly every run waits in one.
var heldBuffers [21]sync.Pool

// copyBatches replaces the batches, which are in the memory of a frame, by a copy.
func (r *heldRun) copyBatches() {
	class := bits.Len(uint(max(len(r.Batches), 1) - 1))
	if class >= len(heldBuffers) {
		r.Batches = append([]byte(nil), r.Batches...)
		return
	}
	if r.buffer, _ = heldBuffers[class].Get().(*[]byte); r.buffer == nil {
		r.buffer = new(make([]byte, 0, 1<<class))
	}
	r.Batches = append(*r.buffer, r.Batches...)
}

// recycle gives up the copy of batches that the log has taken.
func (r *heldRun) recycle() {
	if r.buffer != nil {
		heldBuffers[bits.Len(uint(cap(*r.buffer)-1))].Put(r.buffer)
	}
	r.Batches, r.buffer = nil, nil
}
