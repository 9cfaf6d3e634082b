package broker

import (
	"testing"
	"time"
)

func TestStarvationIsLoggedIfItLasts(t *testing.T) {
	for _, c := range []struct {
		name    string
		starves func(tick int) bool
		lines   int
	}{
		{"never", func(int) bool { return false }, 0},
		{"bursts", func(tick int) bool { return tick%400 < 150 }, 0},
		{"mostly", func(tick int) bool { return tick%10 > 0 }, 2},
	} {
		var s starvation
		lines := 0
		for tick := range 15 * 60 * 20 {
			if s.note(time.Duration(tick)*50*time.Millisecond, c.starves(tick)) {
				lines++
			}
		}
		if lines != c.lines {
			t.Errorf("%s: %d lines in 15 minutes, want %d", c.name, lines, c.lines)
		}
	}
}
