package testseed

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// recorder is a test whose failure and log are only recorded.
type recorder struct {
	testing.TB
	failed bool
	log    string
}

func (r *recorder) Failed() bool    { return r.failed }
func (r *recorder) Log(args ...any) { r.log += fmt.Sprint(args...) }

func TestSeedsAreFixedUnlessOthersAreAskedFor(t *testing.T) {
	for text, want := range map[string][]uint64{"": {1, 2, 3}, "0": {1, 2, 3}, "17": {17}, "17+": {17, 18, 19}} {
		if c, err := parse(text); err != nil || !slices.Equal(c.list(3), want) {
			t.Errorf("-seed %q gives %v, %v, want %v", text, c.list(3), err, want)
		}
	}
	a, _ := parse("new")
	b, _ := parse("new")
	if a.first == b.first || len(a.list(3)) != 3 {
		t.Errorf("-seed new gives %v and then %v", a.list(3), b.list(3))
	}
	if _, err := parse("soon"); err == nil {
		t.Error("a seed that is not a number was accepted")
	}
}

func TestRangeStopsAtTheFailingSeedAndPrintsIt(t *testing.T) {
	seeds := List(5)
	bad := seeds[len(seeds)/2]
	for name, fail := range map[string]func(*recorder){
		"error": func(r *recorder) { r.failed = true },
		"panic": func(*recorder) { panic("a fault") },
	} {
		r, last := &recorder{TB: t}, uint64(0)
		func() {
			defer func() { _ = recover() }()
			for last = range Range(r, 5) {
				if last == bad {
					fail(r)
				}
			}
		}()
		if last != bad || strings.Count(r.log, "replay") != 1 || !strings.HasSuffix(r.log, fmt.Sprint("-seed ", bad)) {
			t.Errorf("%s in seed %d: the loop ended with %d and printed %q", name, bad, last, r.log)
		}
	}
}

func TestRapidDrawsTheSameValuesEachTime(t *testing.T) {
	var drawn [2][]uint64
	for i := range drawn {
		rapid.Check(Rapid(t), func(t *rapid.T) { drawn[i] = append(drawn[i], rapid.Uint64().Draw(t, "n")) })
	}
	if len(drawn[0]) == 0 || !slices.Equal(drawn[0], drawn[1]) {
		t.Errorf("two checks drew %v and %v", drawn[0], drawn[1])
	}
}

func TestTheFixedSeedsRunBesideNewOnes(t *testing.T) {
	for c, want := range map[choice][]uint64{
		{first: 1}:                {1, 2},
		{first: 2}:                {1, 2, 3},
		{first: 70}:               {1, 2, 70, 71},
		{first: 70, replay: true}: {70},
	} {
		if got := c.withFixed(2, c.list(2)); !slices.Equal(got, want) {
			t.Errorf("%+v: %v", c, got)
		}
	}
}
