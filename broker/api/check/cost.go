package check

import (
	"time"

	"millrace/engine/batch"
)

// LoopBytesMax is the largest request whose batches the event loop always checks itself, if they need no decompression.
// That takes about as long as copying them, which the loop does anyway.
const LoopBytesMax = 2 << 20

const (
	// jobOnLoop is the largest cost of a job that the event loop checks itself. A hand-over delays a request about as long.
	jobOnLoop = 200 * time.Microsecond
	// turnOnLoop is the cost of all such jobs in one turn, during which the loop's other connections wait.
	turnOnLoop = 800 * time.Microsecond
	// shareCost is how much of a job one checker takes at a time.
	shareCost = 200 * time.Microsecond
	// visitCost is how much of a job the checkers take before they turn to the next connection. It covers a usual request.
	// Otherwise the requests of all connections would end together, and the checkers would idle during their commit.
	visitCost = 2 * time.Millisecond

	// The event loop gives a batch up when it has decompressed loopRatio times its size, and at least loopOutputMin.
	loopRatio     = 16
	loopOutputMin = 64 << 10
)

// codecCosts has the CPU time in nanoseconds for a batch, and for a compressed KiB of JSON (BenchmarkInspect).
var codecCosts = [...]struct{ batch, kib time.Duration }{
	batch.None: {100, 100}, batch.Gzip: {5000, 25_000}, batch.Snappy: {300, 2500}, batch.LZ4: {300, 2000}, batch.Zstd: {3000, 8000},
}

const recordCost = 15 * time.Nanosecond

// cost estimates the CPU time of the check. It decides only where the check runs.
func (b *Batch) cost() time.Duration {
	if b.changesCodec() {
		return shareCost
	}
	c := codecCosts[b.Header.Codec()]
	return c.batch + c.kib*time.Duration(len(b.Bytes))>>10 + recordCost*time.Duration(b.Header.NumRecords)
}

// Turn is the budget of checking time of one event loop.
type Turn struct {
	spent time.Duration
	_     [56]byte // the turns of two loops share no cache line
}

// End renews the budget. The loop must call it at the end of each turn.
func (t *Turn) End() { t.spent = 0 }

// check checks batches on the event loop if they fit the budget, and reports whether all are done.
func (t *Turn) check(batches []Batch, s *Sender) bool {
	var cost time.Duration
	for i := range batches {
		if cost += batches[i].cost(); cost > min(jobOnLoop, turnOnLoop-t.spent) || batches[i].changesCodec() {
			return false
		}
	}
	t.spent += cost
	for i := range batches {
		b := &batches[i]
		if b.checkOnLoop(s); !b.done || b.holds > 0 {
			t.spent = turnOnLoop // the estimate was wrong
			return false
		}
	}
	return true
}
