package batch

import (
	"fmt"
	"math"
)

// NoLimit is the maxUncompressed for batches that are stored already. The limit that admitted such a batch depended on
// its size, which recompression and compaction may have reduced since.
const NoLimit = math.MaxInt

// Scan checks the records of a stored batch as a Reader does, and calls visit for each of them until it returns false.
// It works as a stream. So a record may come without headers and with an empty value in place of its own; a tombstone's
// value is nil as usual. The record is valid only during the call.
func Scan(b []byte, maxUncompressed int, visit func(*Record) bool) error {
	h, err := parseWhole(b)
	if err != nil || h.NumRecords == 0 && len(b) == HeaderSize { // not all writers clear the codec of an empty batch
		return err
	}
	s, err := openStream(b[HeaderSize:], h.Codec(), maxUncompressed)
	defer s.close()
	if err != nil {
		return err
	}
	var rec Record
	last := int64(-1)
	for i := range h.NumRecords {
		what, err := s.keyed(&rec)
		if err != nil {
			return err
		}
		if what == "" {
			what = checkOffsetDelta(rec.OffsetDelta, last, &h)
		}
		if what != "" {
			return fmt.Errorf("%w: record %d: %s", ErrRecord, i, what)
		}
		if last = int64(rec.OffsetDelta); !visit(&rec) {
			return nil
		}
	}
	return s.checkEnd(&h)
}
