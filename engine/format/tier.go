package format

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// TieredLogs is the feature bit of a directory in which a log was tiered. Only such a directory has the records
// RecordLocalStart and RecordSeed, and checkpoint entries with a local start.
const TieredLogs = uint64(8)

// TierPayload is the payload of a RecordLocalStart, which has only Run, or of a RecordSeed.
type TierPayload struct {
	Run   uint64 // of the objects that have the records below the local start; never 0
	Start int64  // the new log start
	Seed  *Seed
}

// AppendTo appends the encoded payload to b.
func (t *TierPayload) AppendTo(b []byte) []byte {
	b = binary.LittleEndian.AppendUint64(b, t.Run)
	if t.Seed == nil {
		return b
	}
	return t.Seed.AppendTo(binary.LittleEndian.AppendUint64(b, uint64(t.Start)))
}

// ParseTierPayload decodes the payload b of the row r. The result does not refer to b.
func ParseTierPayload(r *Row, b []byte) (*TierPayload, error) {
	le := binary.LittleEndian
	switch {
	case r.Kind == RecordLocalStart && len(b) != 8, r.Kind == RecordSeed && len(b) < 16:
		return nil, fmt.Errorf("a payload of %d bytes", len(b))
	case le.Uint64(b) == 0:
		return nil, errors.New("run 0")
	}
	t := &TierPayload{Run: le.Uint64(b)}
	if r.Kind == RecordLocalStart {
		return t, nil
	}
	var err error
	if t.Seed, err = DecodeSeed(b[16:]); err != nil {
		return nil, err
	}
	if t.Start = int64(le.Uint64(b[8:])); t.Start < 0 || t.Start > r.Base || t.Seed.Offset != r.Base {
		return nil, fmt.Errorf("log start %d and a seed of offset %d in a record of offset %d", t.Start, t.Seed.Offset, r.Base)
	}
	return t, nil
}
