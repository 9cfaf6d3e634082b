package format

import (
	"encoding/binary"
	"slices"

	"github.com/klauspost/crc32"

	"millrace/engine/batch"
	"millrace/engine/producer"
)

// Remains is what the WAL still has of a damaged batch. Its row repeats most of the header, but not the producer's id, epoch and
// sequence. A log needs those to go on behind the batch, and the batch's checksum does not say whether they are the damaged part.
type Remains struct {
	// Whole is the batch as it was appended, or nil. It can be restored if only fields that the row repeats are damaged, or one bit of a marker.
	Whole []byte

	head [batch.HeaderSize]byte
	// explained is set if the checksum fits the bytes, or does so with one bit changed. head has that bit corrected.
	explained bool
}

// Remains examines the payload of an Append record, or of the first Part record of a batch. bad is what Verify has said of it. The commit
// does not change.
func (c *Commit) Remains(r *Row, bad bool) (m Remains) {
	if !c.holds(r) || r.Length < batch.HeaderSize {
		return m
	}
	if !bad {
		return Remains{head: [batch.HeaderSize]byte(c.Payload(r)), explained: true}
	}
	b := slices.Clone(c.Payload(r))
	covered := b
	if r.Kind == RecordAppend {
		restoreUncovered(b, r, len(b))
		covered = b[crcFrom:]
	}
	difference := crc32.Checksum(covered, Castagnoli) ^ r.CRC
	m.explained = difference == 0 || flipBack(covered, difference)
	copy(m.head[:], b)
	// Other damage resembles one flipped bit with a probability of 2^-28 for each byte. So only a marker is small enough to be corrected.
	if r.Kind == RecordAppend && (difference == 0 || m.explained && r.Flags&rowControl != 0) {
		m.Whole = b
	}
	return m
}

// Header returns the header of the batch of size bytes that the Append or Append-parts record r names. It fails for a control batch,
// whose record is needed too, and without evidence that the producer's fields are right. producers is the log's state before the batch, or nil.
func (m *Remains) Header(r *Row, size int, producers *producer.State) (h batch.Header, ok bool) {
	head := m.head
	if binary.BigEndian.Uint32(head[crcPos:]) != r.CRC {
		return h, false // the first part may be of a batch that a crash has cut off
	}
	restoreUncovered(head[:], r, size)
	if h.Parse(head[:]) != nil || h.IsControl() || RowFlags(&h) != r.Flags || h.LastOffsetDelta != r.LastDelta {
		return h, false
	}
	// These two fields enclose the producer's, so a damaged sector that reaches those changes one of them.
	if h.MaxTimestamp != r.MaxTime || h.NumRecords != r.LastDelta+1 {
		return h, false
	}
	return h, m.explained || isAnonymous(&h) || continuesProducer(&h, producers)
}

// crcPos is the position of a batch's own checksum.
const crcPos = MagicPos + 1

// restoreUncovered writes the fields of a batch that lie before the bytes which its checksum covers.
func restoreUncovered(b []byte, r *Row, size int) {
	const lengthPos, lengthEnd = 8, 12
	batch.SetBaseOffset(b, r.Base)
	binary.BigEndian.PutUint32(b[lengthPos:], uint32(size-lengthEnd))
	batch.SetLeaderEpoch(b, r.LeaderEpoch)
	b[MagicPos] = 2
	binary.BigEndian.PutUint32(b[crcPos:], r.CRC)
}

// flipBack changes the one bit of b that explains a difference of checksums, and reports whether there is one. A CRC is linear, so the
// difference depends only on the bit's distance from the end.
func flipBack(b []byte, difference uint32) bool {
	register := uint32(1)
	for bit := 8*len(b) - 1; bit >= 0; bit-- {
		if register = register>>1 ^ crc32.Castagnoli&-(register&1); register == difference {
			b[bit/8] ^= 1 << (bit % 8)
			return true
		}
	}
	return false
}

func isAnonymous(h *batch.Header) bool {
	return !h.HasProducer() && h.ProducerEpoch == -1 && h.BaseSequence == batch.NoSequence
}

// continuesProducer reports whether the batch has the epoch and the next sequence of a known producer.
func continuesProducer(h *batch.Header, producers *producer.State) bool {
	return producers != nil && slices.ContainsFunc(producers.Entries(), func(e producer.Entry) bool {
		return e.ProducerID == h.ProducerID && e.ProducerEpoch == h.ProducerEpoch && batch.AddSequence(e.LastSequence, 1) == h.BaseSequence
	})
}
