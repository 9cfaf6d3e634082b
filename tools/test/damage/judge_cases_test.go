package damage

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestJudgeAllowsOnlyReportedLossOfTheLastCopy(t *testing.T) {
	at := func(offset int64, key string, value []byte) *kgo.Record {
		return &kgo.Record{Topic: compacted, Offset: offset, Key: []byte(key), Value: value}
	}
	type records = []*kgo.Record
	p, value := partition{topic: compacted}, []byte("v")
	deleted, live, tombstone := at(0, "a", value), at(1, "b", value), at(2, "a", nil)
	report := []loss{{Topic: compacted, From: 1, To: 2, GoesOn: true}}
	for name, c := range map[string]struct {
		got       records
		destroyed uint
		reported  []loss
		complaint string
	}{
		"whole":          {got: records{deleted, live, tombstone}},
		"compacted":      {got: records{live}},
		"last copy":      {destroyed: 0b1110, reported: report},
		"silent loss":    {destroyed: 0b1110, complaint: "without a report"},
		"intact copy":    {destroyed: 0b0110, reported: report, complaint: "given up"},
		"deleted key":    {got: records{deleted, live}, complaint: "offset 2 is missing"},
		"moved record":   {got: records{at(3, "b", value)}, complaint: "not committed"},
		"changed record": {got: records{at(1, "b", []byte("w"))}, complaint: "not committed"},
	} {
		judge := &trial{
			template: &template{layouts: make([]layout, 3)}, acknowledged: ledger{},
			destroyed: map[partition]map[int64]uint{p: {1: c.destroyed}}, reported: c.reported,
		}
		judge.acknowledged.add(records{deleted, live, tombstone})
		err := judge.judgeReading(p, &reading{records: c.got})
		if (err == nil) != (c.complaint == "") || err != nil && !strings.Contains(err.Error(), c.complaint) {
			t.Errorf("%s: got %v, want a complaint with %q", name, err, c.complaint)
		}
	}
}
