package replication

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"millrace/engine/batch"
	"millrace/internal/varint"
)

// A frame of runs: a bulk frame (transport.WriteBulk) whose head is
//
//	count                                        of runs
//	stream start end logStart hw epoch length    of each run
//	batches                                      of the runs whose epoch is epochChecked, one after the other
//
// and whose bulk is the batches of the other runs. The frame's checksum covers the head, not the bulk. A batch's own
// checksum covers it except for its base offset, length, leader epoch and magic. So a run in the bulk has batches of
// one leader epoch, which the head gives, and no offset holes from start to end: the receiver then knows every
// uncovered byte (prove). Other runs are sent in the head.
//
// A large batch is sent in parts: runs in the head that all have the offsets of the batch, and the epoch epochPart.
// Runs of other partitions may come between them.
const (
	runBytes        = 256 << 10 // of one run on the tail connection
	catchUpRunBytes = 1 << 20   // of one run on the catch-up connection
	frameBytes      = 1 << 20   // size from which a frame gets no further runs
	// maxFrameBytes bounds a frame, whose last run may be one batch that is larger than frameBytes.
	maxFrameBytes = frameBytes + catchUpRunBytes + 16<<20
	// windowBytes bounds the batches of a connection that are not acknowledged as received; see windows.
	windowBytes = 8 << 20
	maxRuns     = 4096 // of one frame
)

// epochChecked is the epoch of a run whose batches are under the frame's checksum.
const epochChecked int32 = -1

// epochPart is the epoch of a run that is one part of a batch, under the frame's checksum.
const epochPart int32 = -2

const (
	partsFrom = 4 << 20   // size of a batch that is sent in parts
	partBytes = 512 << 10 // size of one part
)

// runHeader describes a run in the head of its frame.
type runHeader struct {
	stream     uint64
	start, end int64 // offsets; there may be holes between batches, before the first and after the last
	logStart   int64
	hw         int64
	epoch      int32 // leader epoch of all its batches, or epochChecked, or epochPart
	length     int   // size of its batches in bytes
}

// minRunHeader is the smallest size of an encoded run header.
const minRunHeader = 7

func appendRunHeader(b []byte, h *runHeader) []byte {
	b = binary.AppendUvarint(b, h.stream)
	b = binary.AppendVarint(b, h.start)
	b = binary.AppendUvarint(b, uint64(h.end-h.start))
	b = binary.AppendVarint(b, h.logStart)
	b = binary.AppendVarint(b, h.hw)
	b = binary.AppendVarint(b, int64(h.epoch))
	return binary.AppendUvarint(b, uint64(h.length))
}

func (d *decoder) runHeader() (h runHeader) {
	h.stream = d.Uint()
	h.start = d.offset()
	span := d.Uint()
	h.end = h.start + int64(span)
	h.logStart = d.offset()
	h.hw = d.Int()
	h.epoch = d.Int32()
	h.length = d.size(maxFrameBytes)
	if span == 0 || h.end <= h.start || h.epoch < epochPart {
		d.Fail()
	}
	return h
}

// decodeRuns decodes a frame of runs and calls f for each. runs is reused for the headers.
func decodeRuns(head, bulk []byte, runs *[]runHeader, f func(h *runHeader, batches []byte) error) error {
	d := decoder{varint.Reader{B: head}}
	count := d.Uint()
	if d.Bad || count > maxRuns || count*minRunHeader > uint64(len(d.B)) {
		return fmt.Errorf("%w: %d runs in a head of %d bytes", errMalformed, count, len(head))
	}
	list := (*runs)[:0]
	checked, open := 0, 0
	for range count {
		h := d.runHeader()
		if h.epoch < 0 {
			checked += h.length
		} else {
			open += h.length
		}
		list = append(list, h)
	}
	*runs = list
	if d.Bad || checked != len(d.B) || open != len(bulk) {
		return fmt.Errorf("%w: %d runs of %d and %d bytes in %d and %d", errMalformed, count, checked, open, len(d.B), len(bulk))
	}
	for i := range list {
		from := &bulk
		if list[i].epoch < 0 {
			from = &d.B
		}
		batches := (*from)[:list[i].length:list[i].length]
		*from = (*from)[list[i].length:]
		if err := f(&list[i], batches); err != nil {
			return err
		}
	}
	return nil
}

// proof is the result of checking a run's batches.
type proof uint8

const (
	proven   proof = iota
	unproven       // offset holes or several epochs, which the header cannot confirm
	damaged        // not a sequence of whole batches
)

// prove checks the batches of a run, and returns the offset after the last one. For runs outside the frame's checksum
// it compares every byte that the batches' own checksums do not cover with the header. The caller must verify those
// checksums when it appends the batches.
func prove(h *runHeader, batches []byte) (next int64, p proof) {
	next = h.start
	var b batch.Header
	for len(batches) > 0 {
		if b.Parse(batches) != nil || b.Size() > len(batches) {
			return next, damaged
		}
		if h.epoch != epochChecked && (b.LeaderEpoch != h.epoch || b.BaseOffset != next) {
			return next, unproven
		}
		if b.BaseOffset < next || b.NextOffset() <= b.BaseOffset || b.NextOffset() > h.end {
			return next, damaged
		}
		next = b.NextOffset()
		batches = batches[b.Size():]
	}
	if h.epoch != epochChecked && next != h.end {
		return next, unproven
	}
	return next, proven
}

// trimFiller makes a first batch that stands for an accepted loss begin at start. The follower's log may end inside it, because the
// follower got some of the lost batches. Such a run is unproven at first, and then is sent from a copy, which this changes.
func trimFiller(batches []byte, start int64) {
	var b batch.Header
	if b.Parse(batches) != nil || b.BaseOffset >= start || b.NextOffset() <= start {
		return
	}
	if bytes.HasPrefix(batches, batch.BuildEmpty(b.BaseOffset, b.NextOffset(), b.LeaderEpoch)) {
		copy(batches, batch.BuildEmpty(start, b.NextOffset(), b.LeaderEpoch))
	}
}
