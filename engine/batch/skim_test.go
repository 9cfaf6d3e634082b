package batch

import (
	"bytes"
	"testing"
)

// usualRecords returns five records with null, empty and long fields, and with headers.
func usualRecords() []byte {
	headers := []RecordHeader{{Key: "trace", Value: make([]byte, 70)}, {Key: "null"}, {Value: []byte{}}}
	b := appendRecord(nil, 0, 0, []byte("key"), []byte("value"), nil)
	b = appendRecord(b, -5, 1, []byte{}, nil, headers)
	b = appendRecord(b, 1<<40, 2, make([]byte, 70), []byte{}, headers[:1])
	b = appendRecord(b, -1, 3, nil, nil, nil)
	return appendRecord(b, 300, 4, nil, make([]byte, 9000), nil)
}

func TestSkimNeedsNoHelpWithUsualRecords(t *testing.T) {
	b := usualRecords()
	if size, count, newest := skim(b, &Header{NumRecords: 5}, &anyRecord, 0, NoTimestamp); size != len(b) || count != 5 || newest != 1<<40 {
		t.Errorf("%d of %d bytes, %d records, newest %d", size, len(b), count, newest)
	}
}

// compareWalks requires that the general walk accepts the records that skim accepts, with the same result.
func compareWalks(t *testing.T, b []byte, keys bool, recordMax uint16, oldest, latest int64) {
	h := &Header{NumRecords: 100, Attributes: int16(LZ4)}
	rules := &Rules{Keys: keys, RecordBytesMax: int(recordMax), OldestMillis: oldest, NewestMillis: latest}
	size, count, newest := skim(b, h, rules, 0, NoTimestamp)
	s, want := stream{buf: b}, NoTimestamp
	for i := range count {
		timestamp, wrong, err := s.inspectRecord(h, rules, i)
		if wrong != nil || err != nil {
			t.Fatalf("skim accepts record %d of %x: %v, %v", i, b, wrong, err)
		}
		want = max(want, timestamp)
	}
	if s.pos != size || newest != want {
		t.Fatalf("%x: %d bytes and the time %d, want %d and %d", b, size, newest, s.pos, want)
	}
}

func TestSkimAgreesWithTheGeneralWalkOnEveryChangedByte(t *testing.T) {
	valid := usualRecords()[:320]
	for at := range valid {
		compareWalks(t, valid[:at], at%2 == 0, uint16(at), int64(-at), 1<<(at%60))
		b := bytes.Clone(valid)
		for v := range 256 {
			b[at] = byte(v)
			compareWalks(t, b, v%3 == 0, 0, -10, 1<<41)
		}
	}
}

func FuzzSkim(f *testing.F) {
	f.Add(usualRecords()[:320], false, uint16(0), int64(-10), int64(1<<41))
	f.Add(formRecord, true, uint16(30), int64(0), int64(0))
	f.Fuzz(compareWalks)
}
