package main

import (
	"strings"
	"testing"
)

func TestGateRefusesASpinInAnyRound(t *testing.T) {
	for _, c := range []struct {
		shares []float64
		want   string
	}{
		{[]float64{0.02, 0, 0.3}, ""},
		{[]float64{0.02, 0.95, 0.03}, "W1-raw D2 own (0.95)"},
		{[]float64{0.98}, "W1-raw D2 own (0.98)"},
		{nil, "no row"},
	} {
		rounds := []*result{{Row: "W1-raw", System: sysNull, Disk: diskOwn}}
		for _, share := range c.shares {
			rounds = append(rounds, &result{Row: "W1-raw", System: sysD2, Disk: diskOwn, Figures: map[string]float64{emptyTurns: share}})
		}
		err := checkEmptyTurns(joined(rounds))
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("shares %v: %v, want %q", c.shares, err, c.want)
		}
	}
}
