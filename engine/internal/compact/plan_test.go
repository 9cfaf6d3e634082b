package compact

import (
	"math"
	"slices"
	"testing"

	"millrace/internal/testkit/testseed"

	"pgregory.net/rapid"
)

func TestPlanTakesOnlyWhatMayBeCleaned(t *testing.T) {
	seg := func(base, size, maxTime int64) planSegment {
		return planSegment{base: base, next: base + 10, size: size, maxTime: maxTime, created: maxTime, settled: true}
	}
	all := []planSegment{seg(0, 100, 1), seg(10, 100, 2), seg(20, 100, 3), seg(30, 100, 4)}
	all[3].settled = false // the active one
	unsettled := slices.Clone(all)
	unsettled[1].settled = false
	for _, tc := range []struct {
		name     string
		segments []planSegment
		limits   planLimits
		count    int
		due      bool
	}{
		{"all but the active one", all, planLimits{stable: 100, dirtyRatio: 0.5}, 3, true},
		{"nothing at all", nil, planLimits{stable: 100}, 0, false},
		{"the active one alone", all[3:], planLimits{stable: 100}, 0, false},
		{"all of an idle log", all[:3], planLimits{stable: 100}, 3, true},
		{"below the stable offset", all, planLimits{stable: 20}, 2, true},
		{"stable offset inside a segment", all, planLimits{stable: 19}, 1, true},
		{"not flushed yet", unsettled, planLimits{stable: 100}, 1, true},
		{"ratio not reached", all, planLimits{stable: 100, dirty: 20, dirtyRatio: 0.5}, 3, false},
		{"ratio reached", all, planLimits{stable: 100, dirty: 10, dirtyRatio: 0.5}, 3, true},
		{"nothing dirty", all, planLimits{stable: 100, dirty: 30}, 3, false},
		{"too young", all, planLimits{stable: 100, nowMillis: 10, minLag: 8}, 2, true},
		{"young but clean", all, planLimits{stable: 100, nowMillis: 10, minLag: 9, dirty: 20}, 2, false},
		{"overdue", all, planLimits{stable: 100, dirty: 20, dirtyRatio: 0.9, nowMillis: 10, maxLag: 6}, 3, true},
		{"of a clock that was set back", all, planLimits{stable: 100, dirty: 20, dirtyRatio: 0.9, nowMillis: -10, maxLag: 12}, 3, true},
		{"never overdue", all, planLimits{stable: 100, dirty: 20, dirtyRatio: 0.9, nowMillis: 10, maxLag: math.MaxInt64}, 3, false},
		{"not overdue", all, planLimits{stable: 100, dirty: 20, dirtyRatio: 0.9, nowMillis: 10, maxLag: 7}, 3, false},
	} {
		if p := planClean(tc.segments, tc.limits); p.count != tc.count || p.due != tc.due {
			t.Errorf("%s: %+v, want %d segments, due %v", tc.name, p, tc.count, tc.due)
		}
	}
}

func TestGroupsFitIntoSegments(t *testing.T) {
	rapid.Check(testseed.Rapid(t), func(t *rapid.T) {
		var list []planSegment
		base := int64(0)
		for range rapid.IntRange(0, 20).Draw(t, "segments") {
			g := planSegment{base: base, next: base + rapid.Int64Range(1, 1<<30).Draw(t, "offsets"), size: rapid.Int64Range(1, 200).Draw(t, "size")}
			list = append(list, g)
			base = g.next
		}
		at := 0
		for _, n := range groupSegments(list, 100) {
			size := int64(0)
			for _, g := range list[at : at+n] {
				size += g.size
			}
			if n < 1 || n > 1 && (size > 100 || list[at+n-1].next-list[at].base >= 1<<31) {
				t.Fatalf("group of %d at %d: %d bytes", n, at, size)
			}
			at += n
		}
		if at != len(list) {
			t.Fatalf("%d of %d segments are in groups", at, len(list))
		}
	})
}
