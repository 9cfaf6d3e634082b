package records

import (
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestWindowKeepsRecordsUntilTheirResponses(t *testing.T) {
	answered := 0
	w := newWindow(func(number int, r *kgo.Record, _ error) {
		if answered++; string(r.Value) != strconv.Itoa(number) || string(r.Headers[0].Value) != string(r.Value) || r.Key != nil {
			t.Fatalf("record %d has become %+v", number, r)
		}
	})
	var waiting []*slot
	answerOldest := func() {
		waiting[0].promise(&waiting[0].record, nil)
		waiting = waiting[1:]
	}
	const records = 3 * windowBlocks * blockRecords
	var line []byte
	for number := range records {
		line = strconv.AppendInt(line[:0], int64(number), 10)
		r := &lineRecord{value: line, headers: []kgo.RecordHeader{{Value: line}}}
		for !w.makeRoom(r.bytesMax()) {
			answerOldest()
		}
		if waiting = append(waiting, w.add(number, r)); len(waiting) > windowBlocks*blockRecords {
			t.Fatalf("%d records are held", len(waiting))
		}
	}
	for len(waiting) > 0 {
		answerOldest()
	}
	if w.seal(); answered != records || len(w.free) != windowBlocks {
		t.Errorf("%d responses, %d free blocks", answered, len(w.free))
	}
}
