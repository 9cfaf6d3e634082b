package logging

import (
	"slices"
	"testing"
)

func TestLongListsAreCutInTheLog(t *testing.T) {
	names := slices.Repeat([]string{"a"}, ListMax)
	if got := List(names); len(got) != 3*ListMax-len(", ") {
		t.Errorf("a list that is just short enough: %s", got)
	}
	if got, want := List(append(names, "b", "c")), List(names)+" and 2 more"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
