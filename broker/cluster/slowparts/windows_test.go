package slowparts

import (
	"maps"
	"testing"
	"time"

	"millrace/broker/cluster/pace"
	"millrace/engine"
)

func TestOneStallRaisesTheMeanButNotTheLeastTime(t *testing.T) {
	var w diskWindow
	for i, ms := range [windowSeconds]float64{2, 2, 994, 2, 0} { // the oldest second had no commit
		w.seconds[i] = pace.Pace{CommitMillis: ms, LeastMillis: ms}
	}
	if p := w.pace(); p.CommitMillis != 250 || p.LeastMillis != 0 || p.Suspect() {
		t.Errorf("%+v", p)
	}
}

func TestOnlyALastingWaitForAFollowerCounts(t *testing.T) {
	var w followerWindow
	total := map[int32]time.Duration{}
	for second := range windowSeconds {
		was := maps.Clone(total)
		if second != 2 {
			total[2] += 20 * time.Second // its link is slow
		}
		if second < 3 {
			total[3] += 100 * time.Second // it has failed
		}
		w.add(was, total, 100)
	}
	if got := w.lasting(); !maps.Equal(got, map[int32]float64{2: 200}) {
		t.Error(got)
	}
}

func TestAHangingDiskIsNeitherSlowNorASlowLink(t *testing.T) {
	var w diskWindow
	for second := range time.Duration(8) {
		w.addSum(engine.Work{}, (second+1)*time.Second, time.Second, 0)
	}
	leader := pace.Pace{CommitMillis: 1, FollowerMillis: map[int32]float64{2: 60_000}}
	if found := pace.Diagnose(map[int32]pace.Pace{1: leader, 2: w.pace()}); found != nil {
		t.Error(found)
	}
}
