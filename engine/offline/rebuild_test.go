package offline

import (
	"fmt"
	"testing"

	"millrace/engine/format"
)

func TestLeftoversInAFolderAreNotChosen(t *testing.T) {
	for name, c := range map[string]struct {
		files [][3]int64 // base, next, generation
		want  string
	}{
		"compaction has replaced two": {[][3]int64{{0, 10, 1}, {10, 20, 2}, {20, 30, 3}, {0, 20, 4}}, "0-20.4 20-30.3 "},
		"compaction has just begun":   {[][3]int64{{0, 10, 1}, {10, 20, 2}, {0, 5, 4}}, "0-10.1 10-20.2 "},
		"compaction is half done":     {[][3]int64{{0, 10, 1}, {10, 20, 2}, {0, 15, 4}}, "0-10.4 10-20.2 "},
		"truncation":                  {[][3]int64{{0, 10, 1}, {6, 8, 2}}, "0-6.1 6-8.2 "},
	} {
		var found []*foundSegment
		for _, f := range c.files {
			found = append(found, &foundSegment{SegmentEntry: format.SegmentEntry{Base: f[0], Next: f[1], Generation: uint64(f[2]), Sealed: true}})
		}
		got := ""
		for _, f := range chooseSegments(found) {
			got += fmt.Sprintf("%d-%d.%d ", f.Base, f.Next, f.Generation)
		}
		if got != c.want {
			t.Errorf("%s: %s", name, got)
		}
	}
}

// TestRebuiltTieredLogKeepsItsStart guards the objects in the store, which are deleted below the log start.
func TestRebuiltTieredLogKeepsItsStart(t *testing.T) {
	for _, e := range []*format.LogEntry{{End: 90, Segments: []format.SegmentEntry{{Base: 60, Next: 90}}}, {}} {
		new(remains).setStart(e, Partition{Run: 3, RemoteStart: 5, RemoteEnd: 60})
		if e.Start != 5 || e.Local != 60 || e.Run != 3 || e.End < 60 {
			t.Errorf("%+v", e)
		}
	}
}

func TestDamagedLocalStartCountsOnlyIfTheObjectsReachIt(t *testing.T) {
	for local, want := range map[int64]int64{64: 64, 80: 60, 90: 60} {
		e := &format.LogEntry{End: 90, Segments: []format.SegmentEntry{{Base: 60, Next: 90}}}
		m := remains{hint: &format.LogEntry{Start: 5, Local: local, End: 90, Segments: e.Segments}}
		m.setStart(e, Partition{Run: 3, RemoteStart: 5, RemoteEnd: 64})
		if e.Start != 5 || e.Local != want {
			t.Errorf("local start %d in the frame: the log starts at %d, locally at %d", local, e.Start, e.Local)
		}
	}
}

func TestDeletedSegmentDoesNotHideTheLogStart(t *testing.T) {
	for name, c := range map[string]struct {
		generation         uint64 // of the file before the frame's segment
		start, epoch, want int64
	}{
		"a crash has left the file":        {1, 7, 7, 7},
		"the start is inside a segment":    {1, 9, 9, 9},
		"the file is newer than the frame": {3, 7, 7, 0},
		"the epoch does not confirm it":    {1, 7, 0, 0},
		"the start is behind the segment":  {1, 15, 15, 0},
	} {
		e := &format.LogEntry{End: 20, Segments: []format.SegmentEntry{
			{Next: 7, Generation: c.generation}, {Base: 7, Next: 15, Generation: 2}, {Base: 15, Next: 20, Generation: 4},
		}}
		m := remains{hint: &format.LogEntry{Start: c.start, End: 20, Segments: e.Segments[1:]}}
		m.hint.Epochs.Assign(0, c.epoch)
		if m.setStart(e, Partition{}); e.Start != c.want {
			t.Errorf("%s: the log starts at %d", name, e.Start)
		}
	}
}
