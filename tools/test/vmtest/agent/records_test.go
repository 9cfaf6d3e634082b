package agent

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestTheCheckerAcceptsOnlyWhatWasWritten(t *testing.T) {
	plain := Topic{Name: "plain", MinBytes: 10, MaxBytes: 30}
	compacted := Topic{Name: "compacted", MinBytes: 10, MaxBytes: 30, Keys: 2}
	for name, c := range map[string]struct {
		topic   Topic
		offsets []int64 // of a partition that ends at 4
		change  func(*kgo.Record)
		valid   bool
	}{
		"all records":               {topic: plain, offsets: []int64{0, 1, 2, 3}, valid: true},
		"a gap":                     {topic: plain, offsets: []int64{0, 2, 3}},
		"a missing start":           {topic: plain, offsets: []int64{1, 2, 3}},
		"a repetition":              {topic: plain, offsets: []int64{0, 1, 1, 2, 3}},
		"a changed bit":             {topic: plain, offsets: []int64{0}, change: func(r *kgo.Record) { r.Value[9] ^= 1 }},
		"a changed key":             {topic: plain, offsets: []int64{0}, change: func(r *kgo.Record) { r.Key = nil }},
		"another partition's value": {topic: plain, offsets: []int64{0}, change: func(r *kgo.Record) { r.Value = plain.record(1, 0).Value }},
		"the last of each key":      {topic: compacted, offsets: []int64{2, 3}, valid: true},
		"a key that is gone":        {topic: compacted, offsets: []int64{0, 1, 3}},
	} {
		var (
			found Findings
			err   error
		)
		checker := checker{topic: c.topic, end: 4}
		for i := 0; i < len(c.offsets) && err == nil; i++ {
			r := c.topic.record(0, c.offsets[i])
			if r.Offset = c.offsets[i]; c.change != nil {
				c.change(r)
			}
			err = checker.check(r, &found)
		}
		if (err == nil) != c.valid || c.valid && found.Records+found.Compacted != 4 {
			t.Errorf("%s: %v, with %+v", name, err, found)
		}
	}
}
