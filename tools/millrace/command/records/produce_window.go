package records

import (
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	blockBytes   = 1 << 20
	blockRecords = 2048
	// windowBlocks hold fewer records than the client may buffer, so the client itself never makes the command wait.
	windowBlocks = 16
)

// window is the memory of the records that have no response yet. It is used again and again, so that an input of any size needs
// the same memory and leaves no garbage. Only the command's goroutine calls its methods.
type window struct {
	done    func(number int, r *kgo.Record, err error) // takes the result of a record, on a goroutine of the client
	current *block                                     // the block that is being filled, or nil
	blocks  int                                        // how many exist
	free    chan *block
	sealed  sync.WaitGroup // the sealed blocks that are not free yet
}

// block holds consecutive records. It is free once it is sealed and all of them have a response.
type block struct {
	data    []byte
	headers []kgo.RecordHeader
	slots   [blockRecords]slot
	used    int // slots
	size    int // upper bound for the bytes of the records
	// open is the number of records without a response. Until the block is sealed only the responses are counted, so a response
	// cannot bring it to 0 before.
	open atomic.Int32
}

// slot has the arguments of kgo.Client.Produce for one record.
type slot struct {
	record  kgo.Record
	number  int
	promise func(*kgo.Record, error)
}

func newWindow(done func(number int, r *kgo.Record, err error)) *window {
	return &window{done: done, free: make(chan *block, windowBlocks)}
}

// makeRoom reports whether a record of that size can be added. If not, the caller passes the next block of free to open.
func (w *window) makeRoom(size int) bool {
	if b := w.current; b != nil && b.used < blockRecords && b.size+size <= blockBytes {
		return true
	}
	switch w.seal(); {
	case len(w.free) > 0:
		w.open(<-w.free)
	case w.blocks < windowBlocks:
		w.blocks++
		w.open(new(block))
	}
	return w.current != nil
}

// open begins to fill a free block.
func (w *window) open(b *block) {
	if cap(b.data) != blockBytes { // the block is new, or a larger record has made it grow
		clear(b.slots[:b.used])
		b.data, b.headers = make([]byte, 0, blockBytes), nil
	}
	b.data, b.headers, b.used, b.size = b.data[:0], b.headers[:0], 0, 0
	w.current = b
}

// seal ends the filling of the current block.
func (w *window) seal() {
	if b := w.current; b != nil {
		w.current = nil
		w.sealed.Add(1)
		w.count(b, int32(b.used))
	}
}

func (w *window) count(b *block, records int32) {
	if b.open.Add(records) == 0 {
		w.free <- b
		w.sealed.Done()
	}
}

// add copies a record into the room that was made for it. The caller passes the slot to the client.
func (w *window) add(number int, r *lineRecord) *slot {
	b := w.current
	s := &b.slots[b.used]
	if b.used++; s.promise == nil {
		s.promise = func(r *kgo.Record, err error) {
			w.done(s.number, r, err)
			w.count(b, -1)
		}
	}
	first := len(b.headers)
	for _, h := range r.headers {
		b.headers = append(b.headers, kgo.RecordHeader{Key: h.Key, Value: b.keep(h.Value)})
	}
	s.number, b.size = number, b.size+r.bytesMax()
	s.record = kgo.Record{Key: b.keep(r.key), Value: b.keep(r.value), Headers: b.headers[first:], Timestamp: r.timestamp, Partition: r.partition}
	return s
}

// keep returns a copy of data, which is nil only if data is.
func (b *block) keep(data []byte) []byte {
	if data == nil {
		return nil
	}
	start := len(b.data)
	b.data = append(b.data, data...)
	return b.data[start:]
}
