package main

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

// The README shows the loads below without the benchmark's terms. The lists are fixed before a run, so no result selects a load.
// A load without a result is left out.

// summaryRow is a line of the README's table.
type summaryRow struct{ id, label string }

// clientSummary has the loads of real clients. Only these give the ranges of the README's first screen.
var clientSummary = []summaryRow{
	{"R-bulk", "One bulk producer"},
	{"R-fleet", "32 producers with small batches"},
	{"W1", "128 tasks that each wait for their record"},
	{"W1-ram", "The same on a RAM disk, which flushes at no cost"},
	{"V-R-bulk", "On a slow volume: one bulk producer"},
	{"V-R-fleet", "On a slow volume: 32 producers"},
	{"R-fleetx3", "Three replicas: 32 producers"},
	{"W1x3", "Three replicas: 128 tasks that wait"},
}

// summaryRows are all lines of the table.
var summaryRows = append(slices.Clip(clientSummary), summaryRow{"Q-lz4-250", "Without a client: prebuilt lz4 batches of 250 records"})

// headline returns the generated list of the README's first screen.
func (d *comparisonFile) headline() string {
	return fmt.Sprintf("\n- **When both flush** before they acknowledge, %s.\n- **When both acknowledge from memory**, as Kafka does by default, %s.\n\n",
		d.ranges(bothFlush), d.ranges(bothCache))
}

// ranges says between which ratios the rate and the CPU time of clientSummary lie under a promise.
func (d *comparisonFile) ranges(p promise) string {
	between := func(figure, format string) string {
		var all []float64
		for _, line := range clientSummary {
			if m, ok := d.under(line.id, p); ok {
				all = append(all, m.ratio(m.ours, m.theirs, figure).Median)
			}
		}
		if len(all) == 0 {
			return "an unknown share of"
		}
		return fmt.Sprintf(format, roughly(slices.Min(all)), roughly(slices.Max(all)))
	}
	return fmt.Sprintf("Millrace takes %s Kafka's rate, with %s its CPU time for each record", between("rate", "%s to %s times"), between("us_per_msg", "%s to %s of"))
}

// roughly returns a ratio with about two significant digits.
func roughly(ratio float64) string {
	switch {
	case ratio < 0.995:
		return fmt.Sprintf("%.2f", ratio)
	case ratio < 9.95:
		return fmt.Sprintf("%.1f", ratio)
	}
	return grouped(ratio)
}

// summary returns the generated part of the README's section on speed.
func (d *comparisonFile) summary() string {
	var b strings.Builder
	fmt.Fprintf(&b, "\n| Load | %s | %s | %s |\n|---|---|---|---|\n", bothFlush, bothCache, onlyWeFlush)
	for _, line := range summaryRows {
		if !d.row(line.id).measured() {
			continue
		}
		b.WriteString("| " + line.label)
		for _, p := range pairings {
			switch m, ok := d.under(line.id, p.promise); {
			case !ok:
				b.WriteString(" | not measured")
			case p.promise == onlyWeFlush: // the first column has the rate
				b.WriteString(" | " + m.words())
			default:
				b.WriteString(" | " + m.rate(m.ours) + ", " + m.words())
			}
		}
		b.WriteString(" |\n")
	}
	equal, defaults := d.scores()
	fmt.Fprintf(&b, "\nUnder an equal promise, %s%s\nWhere only Millrace flushes, %s%s\n", equal, equal.worst(), defaults, defaults.worst())
	fmt.Fprintf(&b, "The figures are from one run beside Kafka %s on %s, at commit %s.\n", d.Kafka, d.Started.Format(time.DateOnly), d.Commit)
	if d.evictions() != "" {
		b.WriteString("The machine sometimes evicted Kafka's cache, which can favour Millrace.\n")
	}
	return b.String() + "\n"
}

// String returns the end of a sentence that counts each load once, with its worst outcome.
func (s score) String() string {
	seen, loads := map[string]bool{}, map[outcome]int{}
	for _, m := range s.all() {
		if o, _ := m.outcome(); !seen[m.ID] {
			seen[m.ID] = true
			loads[o]++
		}
	}
	return fmt.Sprintf("Millrace is ahead in %d of %d loads and behind in %d, and the noise leaves %d undecided.",
		loads[ahead], len(seen), loads[behind], loads[undecided])
}

// worst returns a line that describes the worst loss, or "".
func (s score) worst() string {
	if len(s[behind]) == 0 {
		return ""
	}
	m := s[behind][0]
	return fmt.Sprintf("\nIt does worst with %s: %s.", lowerFirst(m.load()), m.loss())
}

// words says the ratio of the rates.
func (m match) words() string {
	switch o, gain := m.outcome(); o {
	case "":
		return "not comparable"
	case undecided:
		return "about as fast"
	default:
		return speedWords(gain)
	}
}

// speedWords says a ratio of rates.
func speedWords(ratio float64) string {
	if ratio < 1 {
		return fmt.Sprintf("%.0f %% slower", math.Max(100*(1-ratio), 1))
	}
	return timesWords(ratio) + " as fast"
}

// timesWords says a factor of 1 or more, with the digits that tell it from 1.
func timesWords(factor float64) string {
	switch {
	case factor < 1.1:
		return fmt.Sprintf("%.2f times", factor)
	case factor < 9.95:
		return fmt.Sprintf("%.1f times", factor)
	}
	return grouped(factor) + " times"
}
