package check

import (
	"sync/atomic"

	"millrace/broker/replica"
	"millrace/broker/security/quota"
	"millrace/engine/batch"
)

// Request is a Produce request, as its Line sees it. All methods but Checked run on the event loop.
type Request interface {
	// Collect calls Job.Add for the partitions that Append has not read yet, and to which the client may write.
	Collect()
	// Append appends or refuses the remaining batches, which it gets from Job.Batch. If it returns false, it is called
	// again after Job.Resume.
	Append() (done bool)
	// Appended is called after the last Append. The Job is free from then on.
	Appended()
	// AwaitsCheckers is called when the request is the first of its connection, and waits for the checkers.
	AwaitsCheckers()
	// Checked is called on a checker. It must make the event loop call Job.Resume.
	Checked()
}

// Sender is what the checks need to know about a request.
type Sender struct {
	Version       int16
	MayTransact   bool  // the request has a transactional id, and the client may write with it
	ArrivalMillis int64 // the time with which timestamps are compared
	FrameBytes    int
	Payer         *quota.Client // is charged for the time of the checkers; may be nil
	// BadRecordsLeft is how many more invalid records the response may list.
	BadRecordsLeft int
}

// Job checks the batches of one request. The caller sets Sender before Line.Enter. A Job may be reused, and must not be copied.
type Job struct {
	Sender Sender

	request Request
	line    *Line
	behind  *Job // in line
	waits   bool // until Resume
	counted bool // in Pool.waitingBytes

	collected bool
	ahead     []Batch  // the batches that are checked before their turn, by index
	at        int      // in ahead: the first one that the request has not passed
	current   [1]Batch // a batch that is checked when its turn has come
	holds     atomic.Int64

	// Pool.mu guards these from the hand-over until Checked.
	untaken   []Batch
	unchecked int
	needed    bool // untaken is current
}

// Add offers the batch of the partition with this index to be checked ahead. Only Request.Collect may call it.
func (j *Job) Add(index int, raw []byte, t *replica.Settings) {
	j.ahead = append(j.ahead, Batch{})
	b := &j.ahead[len(j.ahead)-1]
	if b.begin(index, raw, t); b.done || j.cheap(b) {
		*b, j.ahead = Batch{}, j.ahead[:len(j.ahead)-1]
	}
}

// cheap reports whether the event loop checks b regardless of its budget.
func (j *Job) cheap(b *Batch) bool {
	return j.Sender.FrameBytes <= LoopBytesMax && !b.changesCodec() && (b.Header.Codec() == batch.None || b.trusted(&j.Sender))
}

// Batch returns the checked batch of the partition with this index, which must not be below that of the last call. Each
// batch is checked once. If the result is nil, checkers are at work, and Request.Append must return false.
func (j *Job) Batch(index int, raw []byte, t *replica.Settings) *Batch {
	for ; j.at < len(j.ahead) && j.ahead[j.at].index <= index; j.at++ {
		if b := &j.ahead[j.at]; b.index == index && b.done {
			return b
		}
	}
	b := &j.current[0]
	if b.done && b.index == index {
		return b
	}
	switch b.begin(index, raw, t); {
	case b.done:
		return b
	case j.cheap(b):
		b.checkOnLoop(&j.Sender)
		return b
	case j.collected:
		j.handOver(j.current[:], true)
	default:
		j.ahead = append(j.ahead, *b)
		if j.checkAhead(); !j.waits {
			return &j.ahead[0]
		}
	}
	j.request.AwaitsCheckers()
	return nil
}

// checkAhead checks the rest of the request, or hands it over.
func (j *Job) checkAhead() {
	j.collected = true
	j.request.Collect()
	if !j.line.turn.check(j.ahead, &j.Sender) {
		j.handOver(j.ahead, false)
	}
}

func (j *Job) handOver(batches []Batch, needed bool) {
	j.waits = true
	j.count()
	j.line.pool.submit(j, batches, needed)
}

// count adds the request to those that wait, unless it is among them.
func (j *Job) count() {
	if !j.counted {
		j.counted = true
		j.line.pool.waitingBytes.Add(int64(j.Sender.FrameBytes))
	}
}

// hold counts the memory of results that were made ahead.
func (j *Job) hold(n int64) {
	j.holds.Add(n)
	j.line.holds.Add(n)
	j.line.pool.resultBytes.Add(n)
}

// aheadKept is the largest number of batches whose memory a free Job keeps.
const aheadKept = 1024

// free returns what the job counts in its pool, and drops its references.
func (j *Job) free() {
	if j.counted {
		j.line.pool.waitingBytes.Add(-int64(j.Sender.FrameBytes))
		j.hold(-j.holds.Load())
	}
	clear(j.ahead)
	if j.ahead = j.ahead[:0]; cap(j.ahead) > aheadKept {
		j.ahead = nil
	}
	j.request, j.line, j.behind, j.untaken, j.Sender.Payer = nil, nil, nil, nil, nil
	j.current[0], j.at, j.counted, j.collected = Batch{}, 0, false, false
}
