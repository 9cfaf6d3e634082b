package engine

import (
	"slices"
	"testing"
	"time"

	"millrace/engine/format"
	"millrace/internal/testkit/must"
)

// trimmedLog returns a log that starts at offset 3, in the middle of its first segment. Offset i has the timestamp 100+i. One bit of
// that segment's file is flipped, at a position within the batch with the given offset.
func trimmedLog(t *testing.T, offset, at int) *compactionSim {
	s := newCompactionSim(t, 1)
	var batches [][]byte
	for i, key := range []string{"a", "b", "c", "d", "d", "e"} {
		batches = append(batches, one(int64(100+i), key, "v"))
	}
	s.fill(batches, [][]byte{one(0, "z", "v")})
	must.OK(t, s.l.SetLogStart(3))
	must.OK(t, s.disk.Rot(s.l.Segments()[0].Path, int64(offset*len(batches[0])+at), 3))
	return s
}

// TestDamageBelowTheStartStopsNothing: no check reads a deleted batch, so it is never healed.
func TestDamageBelowTheStartStopsNothing(t *testing.T) {
	for offset := range 3 {
		for _, at := range []int{7, 11, format.MagicPos, 66} { // base offset, length, magic byte, key
			s := trimmedLog(t, offset, at)
			warnings := s.warnings()
			if got, _, _, ok, err := s.l.OffsetForTimestamp(0); got != 3 || !ok || err != nil {
				t.Errorf("byte %d of batch %d: the first timestamp is at offset %d, %v, %v", at, offset, got, ok, err)
			}
			if got, _, _, ok, err := s.l.MaxTimestampOffset(); got != 5 || !ok || err != nil {
				t.Errorf("byte %d of batch %d: the largest timestamp is at offset %d, %v, %v", at, offset, got, ok, err)
			}
			s.e.Compact()
			s.round()
			s.restart()
			if got := s.offsets(); !slices.Equal(got, []int64{4, 5, 6}) || len(*warnings) > 0 {
				t.Errorf("byte %d of batch %d: offsets %v are left, with the warnings %q", at, offset, got, *warnings)
			}
		}
	}
}

func TestDamageAtTheStartIsReported(t *testing.T) {
	s := trimmedLog(t, 3, 66)
	var suspects []int64
	s.l.stable.Suspect = func(from, _ int64, _ error) { suspects = append(suspects, from) }
	before := s.l.Segments()
	if s.e.Compact(); !slices.Equal(s.l.Segments(), before) || !slices.Equal(suspects, []int64{3}) {
		t.Errorf("compaction has reported the offsets %v, and left %+v", suspects, s.l.Segments())
	}
	if _, _, _, _, err := s.l.OffsetForTimestamp(0); err == nil {
		t.Error("the search by time has skipped a damaged batch that is not deleted")
	}
}

func TestADeletedStubDoesNotPinAnEra(t *testing.T) {
	t.Parallel()
	r := newKeptRig(t, 1)
	r.write(8 << 20)
	r.rest(time.Minute)
	l := r.e.Logs()[0]
	stub := r.firstStub(l)
	g, start := l.stable.Locate(stub.BaseOffset), stub.BaseOffset+5
	must.OK(t, l.SetLogStart(start))
	r.work()
	r.crash()
	copied := (stub.BaseOffset - g.Base) * int64(stub.Size()) // all batches have one size
	must.OK(t, r.disk.Rot(g.Path(), copied+format.StubBytes+5, 1))
	r.o.Keep.BatchBytes = 0
	r.open()
	r.rest(time.Minute)
	if s := r.stats(); s.KeptBytes != 0 {
		t.Errorf("%d bytes are kept", s.KeptBytes)
	}
	for offset := range start {
		delete(r.want[0], offset)
	}
	r.check()
}
