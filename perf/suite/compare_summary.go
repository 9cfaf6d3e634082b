package main

import (
	"fmt"
	"math"
	"strings"
	"time"
)

// The README shows the loads below without the benchmark's terms. The lists are fixed before a run, so no result selects a load.
// A load without a result is left out.

// headlines are the figures of the README's first screen. Each sentence has a place for Millrace's rate, and one for its ratio.
var headlines = []struct {
	id       string
	promise  promise
	sentence string
}{
	{"Q-lz4-250", bothFlush, "**Flushed before the acknowledgement**, one node takes %s of 200 B in large lz4 batches: %s Kafka with `flush.messages=1`."},
	{"W1x3", bothFlush, "**Flushed on three replicas**, 128 tasks that each wait for their record of 256 B get %s: %s Kafka with `flush.messages=1`."},
	{"Q-lz4-8", bothCache, "**Acknowledged from memory**, one node takes %s of 200 B in small lz4 batches: %s Kafka with its defaults."},
}

// summaryRows are the lines of the README's table.
var summaryRows = []struct{ id, label string }{
	{"Q-lz4-8", "lz4 batches of 8 records of 200 B"},
	{"Q-lz4-250", "lz4 batches of 250 records of 200 B"},
	{"W1", "128 tasks that each wait for a record of 256 B"},
	{"Q-lz4-8x3", "Three replicas: lz4 batches of 8 records"},
	{"Q-lz4-250x3", "Three replicas: lz4 batches of 250 records"},
	{"W1x3", "Three replicas: 128 tasks that wait"},
}

// headline returns the generated list of the README's first screen.
func (d *comparisonFile) headline() string {
	text := "\n"
	for _, h := range headlines {
		m, ok := d.under(h.id, h.promise)
		if !ok {
			continue
		}
		if o, _ := m.outcome(); o == behind {
			text += "- " + fmt.Sprintf(h.sentence, m.rate(m.ours), m.words()+" than") + "\n"
		} else if o != "" {
			text += "- " + fmt.Sprintf(h.sentence, m.rate(m.ours), m.words()+" as") + "\n"
		}
	}
	return text + "\n"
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

// String returns the end of a sentence that counts the outcomes.
func (s score) String() string {
	return fmt.Sprintf("Millrace is ahead in %d of %d comparisons and behind in %d, and the noise leaves %d undecided.",
		len(s[ahead]), len(s.all()), len(s[behind]), len(s[undecided]))
}

// worst returns a line that describes the worst loss, or "".
func (s score) worst() string {
	if len(s[behind]) == 0 {
		return ""
	}
	m := s[behind][0]
	return fmt.Sprintf("\nThe worst is \"%s\": %s.", m.load(), m.loss())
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
