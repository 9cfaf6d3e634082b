package pace

import (
	"fmt"
	"testing"
)

const mb = 1e6

// disk returns the steady pace of a disk of 125 MB/s that writes so many MB/s, all to the WAL.
func disk(commit, busy, rate float64) Pace {
	return Pace{CommitMillis: commit, LeastMillis: commit, Busy: busy, WALRate: rate * mb, Rate: rate * mb, DeviceRate: 125 * mb}
}

func with(p Pace, change func(*Pace)) Pace {
	change(&p)
	return p
}

func waiting(p Pace, followers map[int32]float64) Pace {
	p.FollowerMillis = followers
	return p
}

func TestDiagnoseNamesOnlyWhatStandsOut(t *testing.T) {
	type waits = map[int32]float64
	quick, slow := disk(1, 0.3, 20), disk(40, 1, 18)
	for name, c := range map[string]struct {
		paces []Pace // of the nodes from 1 on
		want  string
	}{
		"a healthy cluster":            {[]Pace{quick, quick, quick}, "[]"},
		"a long latency":               {[]Pace{quick, quick, slow}, "[the disk of node 3]"},
		"a low rate":                   {[]Pace{disk(2, 0.2, 10), disk(600, 1, 10), disk(2, 0.2, 10)}, "[the disk of node 2]"},
		"slower, but not slow":         {[]Pace{quick, quick, disk(12, 1, 20)}, "[]"},
		"one quick second":             {[]Pace{quick, quick, with(slow, func(p *Pace) { p.LeastMillis = 1 })}, "[]"},
		"all slow":                     {[]Pace{slow, slow, disk(100, 1, 18)}, "[]"},
		"two of three slow":            {[]Pace{quick, slow, slow}, "[]"},
		"two of five slow":             {[]Pace{quick, quick, quick, slow, slow}, "[the disk of node 4 the disk of node 5]"},
		"idle peers":                   {[]Pace{{}, {}, slow}, "[]"},
		"a new, empty node":            {[]Pace{quick, quick, slow, {}, {}}, "[the disk of node 3]"},
		"a hot partition or catch-up":  {[]Pace{quick, quick, disk(40, 1, 50)}, "[]"},
		"a replay or compaction":       {[]Pace{quick, quick, with(slow, func(p *Pace) { p.Rate = 55 * mb })}, "[]"},
		"a queue at one of three full": {[]Pace{disk(6, 0.95, 120), disk(6, 0.95, 120), disk(90, 1, 120)}, "[]"},
		"the same with a guessed rate": {[]Pace{disk(9, 0.95, 40), disk(9, 0.95, 40), disk(90, 1, 40)}, "[]"},
		"waits for a slow disk":        {[]Pace{waiting(quick, waits{3: 900}), waiting(quick, waits{3: 900}), slow}, "[the disk of node 3]"},
		"a follower's link":            {[]Pace{waiting(quick, waits{2: 3, 3: 400}), waiting(quick, waits{3: 300}), quick}, "[the link of node 3]"},
		"a leader's link":              {[]Pace{waiting(quick, waits{2: 350, 3: 400}), waiting(quick, waits{3: 20}), quick}, "[the link of node 1]"},
		"one pair":                     {[]Pace{waiting(quick, waits{3: 400}), quick, quick}, "[the link from node 1 to node 3]"},
		"a short wait":                 {[]Pace{waiting(quick, waits{3: 70}), waiting(quick, waits{3: 70}), quick}, "[]"},
		"all links":                    {[]Pace{waiting(quick, waits{2: 200}), waiting(quick, waits{3: 300}), waiting(quick, waits{1: 150})}, "[]"},
	} {
		paces := map[int32]Pace{}
		suspect := false
		for i, p := range c.paces {
			paces[int32(i+1)], suspect = p, suspect || p.Suspect()
		}
		if found := Diagnose(paces); fmt.Sprint(found) != c.want || len(found) > 0 && !suspect {
			t.Errorf("%s: %v, want %s; suspect: %v", name, found, c.want, suspect)
		}
	}
}

func TestJudgeNeedsNoMoreForAReturnThanForStaying(t *testing.T) {
	quick := disk(0.5, 0.3, 20)
	for name, c := range map[string]struct {
		own, peer Pace
		want      Verdict
	}{
		"as quick as the peers":        {quick, quick, Adequate},
		"short commits without a rest": {disk(7, 1, 10), quick, Adequate},
		"12 ms beside idle peers":      {disk(12, 0.05, 0), Pace{}, Adequate},
		"as slow as the peers":         {disk(40, 1, 20), disk(30, 1, 20), Adequate},
		"slow probes":                  {disk(30, 0.1, 0), Pace{CommitMillis: 1}, Slow},
		"slow, while it catches up":    {disk(40, 1, 60), quick, Loaded},
		"slow, beside busy peers":      {disk(40, 1, 100), disk(6, 0.95, 100), Loaded},
	} {
		if got := Judge(map[int32]Pace{1: c.own, 2: c.peer, 3: c.peer}, 1); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

func TestUsualOutlastsIdlenessAndLoadButNotASlowPeer(t *testing.T) {
	for _, c := range []struct{ was, is, want float64 }{{1, 0, 1}, {1, 9, 1}, {1, 20, 20}, {20, 0, 20}, {20, 1, 1}, {0, 2, 2}} {
		if got := Usual(c.was, c.is); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}
