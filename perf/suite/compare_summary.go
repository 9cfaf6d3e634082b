package main

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

// summaryLine is a load that the README can show.
type summaryLine struct{ id, label string }

// summaryRows are the lines of the README. They are chosen before a run, by what users run. A line shows the first of its loads that
// has a result, and is left out if none has.
var summaryRows = [][]summaryLine{
	{{"W1x3", "Three replicas: one client with 128 tasks that each wait for their record"}},
	{{"Q-lz4-8x3", "Three replicas: small lz4 batches of 8 records"}},
	{{"Q-lz4-250x3", "Three replicas: large lz4 batches of 250 records"}},
	{{"Q-lz4-8", "Producers with small lz4 batches of 8 records"}},
	{{"W2", "128 connections with one record in each request"}},
	{{"V-bulk8", "A small application beside a bulk job, on a model of a cloud volume: median latency"}},
	{{"T16", "Small transactions of 16 producers, with Kafka's shortest back-off"}},
	{
		{"Keys-halfx3", "Three replicas at 10,000 records/s: p99 from producer to consumer"},
		{"Keys", "20,000 records/s with keys: p99 from producer to consumer"},
	},
	{{"Q-lz4-250", "Producers with large lz4 batches of 250 records"}},
	{{"W1", "One client with 128 tasks that each wait for their record"}},
	{{"C-first-250", "A consumer reads a new backlog, 250 records a batch, warm cache"}},
}

// summary returns the generated section of the README. It is for readers who do not know the benchmark's terms.
func (d *comparisonFile) summary() string {
	var b strings.Builder
	fmt.Fprintf(&b, "\n%s\n\n| Load | Millrace, flushing | Kafka %s, not flushing | Millrace against Kafka | Millrace's CPU time per record |\n|---|---|---|---|---|\n", d.rates()+d.headline(), d.Kafka)
	for _, lines := range summaryRows {
		if i := slices.IndexFunc(lines, func(l summaryLine) bool { return d.row(l.id).measured() }); i >= 0 {
			row := d.row(lines[i].id)
			fmt.Fprintf(&b, "| %s%s | %s |\n", lines[i].label, row.laterMark(), strings.Join(row.summaryCells(), " | "))
		}
	}
	fmt.Fprintf(&b, "\n%s", d.whereKafkaIsBetter())
	fmt.Fprintf(&b, "The brokers took turns, and a difference counts only if it is larger than the noise.\nThe machine had %s, and the run was on %s at commit %s.%s",
		d.Machine.fact("processor"), d.Started.Format(time.DateOnly), d.Commit, d.laterMarks(b.String()))
	if d.evictions() != "" {
		b.WriteString("\nThe machine sometimes evicted Kafka's cache, which can favour Millrace.")
	}
	return b.String() + "\n\n"
}

// headline returns the sentences that count the outcomes against Kafka, and the loads with less and with more CPU time. Rows of other
// runs do not count.
func (d *comparisonFile) headline() string {
	var loads, halved, more int
	counts := map[outcome]int{}
	for o, rows := range d.byOutcome() {
		for _, row := range rows {
			if row.Run != nil {
				continue
			}
			loads++
			counts[o]++
			if cpu := row.cpuOfKafka(); cpu <= 0.5 {
				halved++
			} else if cpu > 1 {
				more++
			}
		}
	}
	return fmt.Sprintf("In one run of %d loads, Millrace was ahead of Kafka in %d and behind in %d, and the noise left %d undecided.\n"+
		"It needed at most half of Kafka's CPU time in %d loads, and more than Kafka in %d.",
		loads, counts[ahead], counts[behind], counts[undecided], halved, more)
}

// cpuOfKafka returns Millrace's CPU time divided by Kafka's, or 1 if they do not clearly differ.
func (row *rowRecord) cpuOfKafka() float64 {
	if r := row.ratio(row.system(sysD2), row.system(sysKafka1), "us_per_msg"); r.pairs > 1 && !r.undecided() {
		return r.median
	}
	return 1
}

// summaryCells returns the columns of the README after the first.
func (row *rowRecord) summaryCells() []string {
	ours, theirs := row.system(sysD2), row.system(sysKafka1)
	figure, latency := row.deciding()
	cell := func(s *systemRecord) string {
		switch {
		case row.rate(s) == "":
			return "not measured"
		case !row.held(s):
			return "did not keep up"
		case !latency:
			return row.rate(s)
		}
		text := digits(middle(row.values(s, figure))/1e3) + " ms"
		if isSharing(row.Section) {
			text += fmt.Sprintf(" (p99: %s ms), beside %s", row.joined(s, "", 1e3, figureSmall+"p99"), row.rate(s))
		}
		return text
	}
	words := func(figure string, say func(ratio float64) string) string {
		switch r := row.ratio(ours, theirs, figure); {
		case r.pairs < 2 || !row.held(ours) || !row.held(theirs):
			return "not comparable"
		case r.undecided():
			return "no clear difference"
		default:
			return say(r.median)
		}
	}
	say := speedWords
	if latency {
		say = func(ratio float64) string { return shareWords(ratio) + " the latency" }
	}
	verdict := words(figure, say)
	if isSharing(row.Section) {
		verdict += "; p99: " + words(figureSmall+"p99", say)
	}
	return []string{cell(ours), cell(theirs), verdict, words("us_per_msg", func(ratio float64) string { return shareWords(ratio) + " Kafka's" })}
}

// speedWords says a ratio of rates.
func speedWords(ratio float64) string {
	if ratio < 1 {
		return fmt.Sprintf("%.0f %% slower", 100*(1-ratio))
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

// shareWords says a ratio of costs, before the name of the cost. A fraction stands for the ratios within a twelfth of it.
func shareWords(ratio float64) string {
	if ratio >= 1 {
		return timesWords(ratio)
	}
	for i, fraction := range []string{"half", "a third", "a quarter", "a fifth"} {
		if math.Abs(ratio*float64(i+2)-1) <= 1.0/12 {
			return fraction + " of"
		}
	}
	return fmt.Sprintf("%.0f %% of", max(100*ratio, 1))
}

// rates returns the sentences with which the README leads: the rates of one node and of three replicas.
func (d *comparisonFile) rates() (text string) {
	for _, lead := range []struct{ subject, suffix string }{
		{"**One node** durably stores", ""}, {"**Three replicas** with `acks=all`, all on that one machine, store", "x3"},
	} {
		if large, small := d.row("Q-lz4-250"+lead.suffix), d.row("Q-lz4-8"+lead.suffix); large.measured() && small.measured() {
			text += fmt.Sprintf("%s %s%s in large lz4 batches, and %s%s in small ones.\n", lead.subject,
				large.rate(large.system(sysD2)), large.laterMark(), small.rate(small.system(sysD2)), small.laterMark())
		}
	}
	return text
}

// outcome is how Millrace compares with another system in one row.
type outcome string

const (
	ahead     outcome = "ahead"
	undecided outcome = "undecided"
	behind    outcome = "behind"
)

// deciding returns the figure that decides the outcome of a row. It is a latency or the rate.
func (row *rowRecord) deciding() (figure string, latency bool) {
	switch row.Section {
	case sectionFixed:
		return "e2e_p99", true
	case sectionNeighbours:
		return figureSmall + "p50", true
	case sectionOnDisk, sectionOnVolume, sectionOnFar:
		if middle(row.values(row.system(sysD2), figureSmall+"p50")) > 0 {
			return figureSmall + "p50", true
		}
	}
	return "rate", false
}

// outcome compares two systems, and returns the factor by which the first is better. Without a ratio the outcome is "". So it is with a
// single pair, which cannot tell a difference from noise.
func (row *rowRecord) outcome(ours, theirs *systemRecord) (o outcome, gain float64) {
	figure, latency := row.deciding()
	r := row.ratio(ours, theirs, figure)
	if gain = r.median; latency {
		gain = 1 / gain
	}
	switch {
	case r.pairs < 2 || !row.held(theirs):
		return "", 0
	case !row.held(ours): // a low latency at a lower rate is no win
		return behind, min(gain, row.ratio(ours, theirs, "rate").median)
	case r.undecided():
		return undecided, gain
	case gain < 1:
		return behind, gain
	}
	return ahead, gain
}

// byOutcome returns the loads that have a ratio against Kafka with its defaults. Millrace's worst ones come first.
func (d *comparisonFile) byOutcome() map[outcome][]*rowRecord {
	all, gains := map[outcome][]*rowRecord{}, map[*rowRecord]float64{}
	for _, row := range d.Rows {
		if o, gain := row.outcome(row.system(sysD2), row.system(sysKafka1)); o != "" {
			all[o], gains[row] = append(all[o], row), gain
		}
	}
	for _, rows := range all {
		slices.SortStableFunc(rows, func(a, b *rowRecord) int { return cmp.Compare(gains[a], gains[b]) })
	}
	return all
}

// score returns a sentence that counts the outcomes against Kafka.
func (d *comparisonFile) score() string {
	all := d.byOutcome()
	return fmt.Sprintf("Of all %d loads with a ratio against Kafka, Millrace is ahead in %d and behind in %d, and %d are undecided.",
		len(all[ahead])+len(all[undecided])+len(all[behind]), len(all[ahead]), len(all[behind]), len(all[undecided]))
}
