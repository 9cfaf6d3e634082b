package main

import (
	"cmp"
	"fmt"
	"math"
	"slices"
)

// The rule for disturbed rounds. It looks only at the host, never at a result.
const (
	// stolenMax is the share of the CPU time that the host may give to other guests during a slice.
	stolenMax = 0.1
	// stallMax is the microseconds for which the whole machine may stall during a slice that has the controls.
	stallMax = 50_000
	// spareRounds is the inverse of the share of rounds that a row may add to replace disturbed ones.
	spareRounds = 3
	// calmMin is the least number of rounds that stand for a row.
	calmMin = 5
)

// calmRounds returns the numbers of the complete rounds in which no slice was disturbed, and the number of all complete rounds.
func (row *rowRecord) calmRounds() (calm []int, complete int) {
	for ; len(row.Systems) > 0; complete++ {
		if slices.ContainsFunc(row.Systems, func(s *systemRecord) bool { return len(s.Rounds) <= complete }) {
			break
		}
		if row.AllCount || row.disturbanceIn(complete) <= 1 {
			calm = append(calm, complete)
		}
	}
	return calm, complete
}

// disturbanceIn returns the largest disturbance of a slice of a complete round, as a multiple of what is tolerated.
func (row *rowRecord) disturbanceIn(round int) (most float64) {
	for _, s := range row.Systems {
		most = max(most, s.Rounds[round].get("steal")/stolenMax, s.Rounds[round].get(figureStall)/stallMax)
	}
	return most
}

// needsRound reports whether a row that should have so many undisturbed rounds gets another one.
func (row *rowRecord) needsRound(wanted int) bool {
	calm, complete := row.calmRounds()
	return len(calm) < wanted && complete < wanted+wanted/spareRounds
}

// counted returns the numbers of the rounds that the figures come from. If too few are undisturbed, the least disturbed ones
// count, and disturbed is set.
func (row *rowRecord) counted() (rounds []int, disturbed bool) {
	calm, complete := row.calmRounds()
	if len(calm) >= min(calmMin, complete) {
		return calm, false
	}
	for i := range complete {
		rounds = append(rounds, i)
	}
	slices.SortStableFunc(rounds, func(a, b int) int { return cmp.Compare(row.disturbanceIn(a), row.disturbanceIn(b)) })
	return rounds[:min(calmMin, complete)], true
}

// values returns a figure of a system for each round that counts. It is 0 where the figure is missing or the round is invalid.
func (row *rowRecord) values(s *systemRecord, figure string) (all []float64) {
	rounds, _ := row.counted()
	for _, i := range rounds {
		var v float64
		if s.Void == "" && i < len(s.Rounds) {
			v = s.Rounds[i].counting()[figure]
		}
		all = append(all, v)
	}
	return all
}

// middle returns the median of the positive values, or 0.
func middle(values []float64) float64 {
	sorted := slices.DeleteFunc(slices.Sorted(slices.Values(values)), func(v float64) bool { return v <= 0 })
	if len(sorted) == 0 {
		return 0
	}
	return median(sorted)
}

// pairedRatio is the median of the ratios of paired measurements.
type pairedRatio struct {
	median, low, high float64
	pairs             int
}

// confidence is the least probability with which the interval of five or more pairs has the true median.
const confidence = 0.9

// ratioOf divides each value by its partner. The interval is that of the sign test, which assumes nothing about the distribution.
// With fewer than five pairs it is their range.
func ratioOf(values, partners []float64) pairedRatio {
	var ratios []float64
	for i := range min(len(values), len(partners)) {
		if values[i] > 0 && partners[i] > 0 {
			ratios = append(ratios, values[i]/partners[i])
		}
	}
	n := len(ratios)
	if n == 0 {
		return pairedRatio{}
	}
	slices.Sort(ratios)
	outside := 0 // ratios on each side of the interval
	for exactly, atMost := math.Pow(0.5, float64(n)), math.Pow(0.5, float64(n)); outside < (n-1)/2; outside++ {
		exactly *= float64(n-outside) / float64(outside+1)
		if atMost += exactly; 2*atMost > 1-confidence {
			break
		}
	}
	return pairedRatio{median(ratios), ratios[outside], ratios[n-1-outside], n}
}

// over returns the ratio divided by a factor.
func (r pairedRatio) over(factor float64) pairedRatio {
	return pairedRatio{r.median / factor, r.low / factor, r.high / factor, r.pairs}
}

// String returns the ratio with its interval.
func (r pairedRatio) String() string {
	switch r.pairs {
	case 0:
		return ""
	case 1:
		return digits(r.median)
	}
	return fmt.Sprintf("%s (%s to %s)", digits(r.median), digits(r.low), digits(r.high))
}

// undecided reports whether the interval includes 1, as far as its printed digits show.
func (r pairedRatio) undecided() bool { return r.pairs > 1 && r.low < 1.005 && r.high >= 0.995 }

// shown returns the ratio for a page. An undecided one has only its interval, because its median would suggest a difference.
func (r pairedRatio) shown() string {
	if r.undecided() {
		return fmt.Sprintf("%s (%s to %s)", undecided, digits(r.low), digits(r.high))
	}
	return r.String()
}
