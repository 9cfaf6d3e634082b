package format

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"millrace/engine/batch"
	"millrace/engine/epoch"
	"millrace/engine/index"
	"millrace/engine/producer"
)

// ProducersMax bounds how many producers a log remembers. A client gets a new id with each start, and each checkpoint
// entry of the log has all of them and must fit into a frame.
const ProducersMax = 1 << 18

// seedVersion is the first byte of an encoded Seed.
const seedVersion = 1

// Seed is the state of a log that ends at Offset, without its records. A replica of a tiered log starts from one instead
// of copying the records below Offset. The zero value is the state of a new log.
type Seed struct {
	Offset    int64
	Epochs    epoch.Cache
	Producers *producer.State // nil if there is none
}

// Apply advances the seed by the next batch of the log. b holds the whole batch, and h is its header.
func (s *Seed) Apply(b []byte, h *batch.Header) {
	var aborted index.Aborted
	s.Producers = ApplyBatch(b, h, s.Producers, &s.Epochs, &aborted)
	s.Offset = h.NextOffset()
	if h.IsControl() && s.Producers != nil {
		s.Producers.Settle(s.Offset) // seeds are made of committed records only
	}
}

// Finish makes the seed that of offset end, which is above Offset if compaction has left a hole. It forgets the epochs
// below the log start, and the producers that a log would forget.
func (s *Seed) Finish(end, start, nowMillis, expirationMillis int64) {
	s.Offset = end
	s.Epochs.TruncateFromStart(min(start, end))
	if s.Producers != nil {
		s.Producers.Expire(nowMillis, expirationMillis)
		s.Producers.Shrink(ProducersMax)
	}
}

// LastEpoch returns the leader epoch of the record before Offset, or -1.
func (s *Seed) LastEpoch() int32 {
	newest, _ := s.Epochs.Latest()
	return newest.Epoch
}

// OpenTransactions returns the producers whose transaction has no marker below Offset.
func (s *Seed) OpenTransactions() []producer.Entry {
	if s.Producers == nil {
		return nil
	}
	return slices.DeleteFunc(s.Producers.Entries(), func(e producer.Entry) bool { return e.TxnStartOffset < 0 })
}

// Clone returns a copy that shares nothing with s.
func (s *Seed) Clone() *Seed {
	c := &Seed{Offset: s.Offset, Epochs: s.Epochs.Clone()}
	if s.Producers != nil {
		c.Producers = s.Producers.Clone()
	}
	return c
}

// AppendTo appends the encoded seed to b.
func (s *Seed) AppendTo(b []byte) []byte {
	b = binary.AppendVarint(append(b, seedVersion), s.Offset)
	b = appendBytes(b, s.Epochs.AppendTo(nil))
	if s.Producers == nil {
		return b
	}
	return s.Producers.AppendTo(b)
}

// DecodeSeed is the inverse of AppendTo. The result does not refer to b.
func DecodeSeed(b []byte) (*Seed, error) {
	if len(b) == 0 || b[0] != seedVersion {
		return nil, fmt.Errorf("seed: not version %d", seedVersion)
	}
	d := fields{b: b[1:]}
	s := &Seed{Offset: d.varint()}
	epochs := d.bytes()
	err := d.err
	if err == nil {
		s.Epochs, err = epoch.Decode(epochs)
	}
	if err == nil && len(d.b) > 0 {
		s.Producers, err = producer.Decode(d.b)
	}
	if newest, _ := s.Epochs.Latest(); err == nil && (s.Offset < 0 || newest.StartOffset > s.Offset) {
		err = errors.New("impossible offset")
	}
	if err != nil {
		return nil, fmt.Errorf("seed: %w", err)
	}
	return s, nil
}
