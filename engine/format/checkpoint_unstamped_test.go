package format

import (
	"bytes"
	"testing"
)

// Version 0.8.0 reads and writes the same bytes for a MaxBase that is the negated time.
func TestTheArrivalIsStoredInThePlaceOfMaxBase(t *testing.T) {
	const arrival = 1_700_000_000_000
	entry := func(g SegmentEntry) []byte {
		g.Next, g.Size, g.MaxTime, g.Sealed, g.HasFile = 20, 5000, 77, true, true
		return (&LogEntry{LogID: 1, Topic: "t", End: 20, Segments: []SegmentEntry{g}}).AppendTo(nil)
	}
	b := entry(SegmentEntry{MaxBase: 10, Unstamped: arrival})
	if earlier := entry(SegmentEntry{MaxBase: -arrival}); !bytes.Equal(b, earlier) {
		t.Errorf("%x, want %x", b, earlier)
	}
	if e, err := DecodeLogEntry(b[4:]); err != nil || e.Segments[0].Unstamped != arrival || e.Segments[0].MaxBase != -1 {
		t.Errorf("%+v, %v", e, err)
	}
}
