package replicas

import (
	"slices"
	"strings"
	"testing"
)

func batches() []Batch {
	return []Batch{{0, 4, 100, 1, Sum{'a'}}, {5, 5, 80, 1, Sum{'b'}}, {6, 9, 90, 3, Sum{'c'}}}
}

func directory(change func(*Log)) *Directory {
	l := &Log{Start: 0, End: 10, HighWatermark: 10, Batches: batches()}
	change(l)
	return &Directory{Logs: map[string]*Log{"t-0": l}}
}

func TestReplicasAreCompared(t *testing.T) {
	well := func(*Log) {}
	for name, c := range map[string]struct {
		second func(*Log)
		want   string // "": no difference
	}{
		"the same":                  {well, ""},
		"other bytes":               {func(l *Log) { l.Batches[1].Sum = Sum{'x'} }, "SHA-256 78"},
		"another epoch":             {func(l *Log) { l.Batches[2].Epoch = 2 }, "epoch 2"},
		"another length":            {func(l *Log) { l.Batches[2].Bytes = 91 }, "91 bytes"},
		"other borders":             {func(l *Log) { l.Batches[0].Last = 5; l.Batches = slices.Delete(l.Batches, 1, 2) }, "offsets 0 to 5"},
		"too short":                 {func(l *Log) { l.End = 6; l.HighWatermark = 6; l.Batches = l.Batches[:2] }, "ends at offset 6"},
		"below its high watermark":  {func(l *Log) { l.HighWatermark = 11 }, "below its high watermark"},
		"a gap":                     {func(l *Log) { l.Batches = slices.Delete(l.Batches, 1, 2) }, "offset 5 was due"},
		"less than it says":         {func(l *Log) { l.Batches = l.Batches[:2] }, "the last batch ends"},
		"more behind the end":       {func(l *Log) { l.End = 12; l.Batches = append(l.Batches, Batch{10, 11, 9, 3, Sum{'z'}}) }, ""},
		"a later start":             {func(l *Log) { l.Start = 5; l.Batches = l.Batches[1:] }, ""},
		"a start inside of a batch": {func(l *Log) { l.Start = 3 }, ""},
	} {
		got := strings.Join(Compare(map[int32]*Directory{1: directory(well), 2: directory(c.second)}, []Want{{"t", 0, []int32{1, 2}, 10, false}}), "\n")
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestAMissingReplicaIsSeen(t *testing.T) {
	well, wanted := directory(func(*Log) {}), []Want{{Topic: "t", Nodes: []int32{1, 2}, End: 10}}
	if got := Compare(map[int32]*Directory{1: well, 2: {Logs: map[string]*Log{}}}, wanted); len(got) != 1 || !strings.Contains(got[0], "node 2 holds no replica") {
		t.Errorf("%v", got)
	}
	if got := Compare(map[int32]*Directory{1: well, 2: {Logs: well.Logs, Problems: []string{"broken"}}}, wanted); len(got) != 1 || !strings.Contains(got[0], "broken") {
		t.Errorf("%v", got)
	}
}

func TestCompactedReplicasAreComparedByKey(t *testing.T) {
	compacted := func(change func(*Log)) *Directory {
		l := &Log{Start: 0, End: 10, Newest: map[string]Record{"a": {3, false, Sum{'1'}}, "b": {5, false, Sum{'2'}}, "gone": {7, true, Sum{}}}}
		change(l)
		return &Directory{Logs: map[string]*Log{"t-0": l}}
	}
	for name, c := range map[string]struct {
		second func(*Log)
		want   string // "": no difference
	}{
		"the same":               {func(*Log) {}, ""},
		"another value":          {func(l *Log) { l.Newest["a"] = Record{3, false, Sum{'x'}} }, `"a" at offset 3`},
		"another offset":         {func(l *Log) { l.Newest["b"] = Record{6, false, Sum{'2'}} }, `and at offset 6`},
		"a key less":             {func(l *Log) { delete(l.Newest, "a") }, "and nowhere"},
		"a key more":             {func(l *Log) { l.Newest["c"] = Record{1, false, Sum{'3'}} }, `"c" nowhere`},
		"a tombstone less":       {func(l *Log) { delete(l.Newest, "gone") }, ""},
		"not deleted":            {func(l *Log) { l.Newest["gone"] = Record{2, false, Sum{'4'}} }, "deleted at offset 7"},
		"a newer one, uncertain": {func(l *Log) { l.End = 12; l.Newest["a"] = Record{11, false, Sum{'5'}} }, ""},
		"a later start":          {func(l *Log) { l.Start = 4; delete(l.Newest, "a") }, ""},
	} {
		got := strings.Join(Compare(map[int32]*Directory{1: compacted(func(*Log) {}), 2: compacted(c.second)}, []Want{{"t", 0, []int32{1, 2}, 10, true}}), "\n")
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
