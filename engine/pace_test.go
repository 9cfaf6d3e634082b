package engine

import (
	"testing"
	"time"
)

func TestABackgroundThreadRestsOnlyWhileItIsAheadOfProducers(t *testing.T) {
	for name, c := range map[string]struct {
		accepted, written uint64
		worked, want      time.Duration
	}{
		"ahead":              {100 << 10, 512 << 10, 3 * time.Millisecond, 3 * time.Millisecond},
		"barely keeping up":  {400 << 10, 512 << 10, 3 * time.Millisecond, 0},
		"without producers":  {0, 512 << 10, 3 * time.Millisecond, 0},
		"a short stretch":    {1 << 10, 512 << 10, paceStretch / 2, 0},
		"after a hung write": {1 << 10, 512 << 10, time.Minute, restMax},
	} {
		var p pace
		now := writeCounts{accepted: c.accepted, written: c.written, writing: uint64(c.worked)}
		if got := p.due(now); got != c.want {
			t.Errorf("%s: the thread rests for %v, not %v", name, got, c.want)
		}
		if got := p.due(now); got != 0 {
			t.Errorf("%s: the thread rests for %v more without another write", name, got)
		}
	}
}
