package testseed

import (
	"path/filepath"
	"slices"
	"testing"
)

func TestEffectsAreRecordedOnceAndThenCompared(t *testing.T) {
	file := filepath.Join(t.TempDir(), "effects", "record.txt")
	for _, c := range []struct{ lines, want []string }{
		{[]string{"seed 1: aa", "seed 2: bb"}, nil},
		{[]string{"seed 1: aa", "seed 2: cc"}, []string{"seed 2: cc"}},
		{[]string{"seed 1: aa", "seed 2: bb"}, nil},
	} {
		if got, err := compareRecord(file, c.lines, t.Logf); err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%q: differences %q, %v; want %q", c.lines, got, err, c.want)
		}
	}
}

func TestARangeOfSeedsCanBeMultiplied(t *testing.T) {
	t.Setenv("TEST_SEED_TIMES", "3")
	if n := len(List(4)); n != 12 && !Replaying() {
		t.Errorf("%d seeds", n)
	}
}
