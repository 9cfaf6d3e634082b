package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
)

// summaryLine is a load that the README can show.
type summaryLine struct{ id, label string }

// summaryRows are the lines of the README. They are chosen before a run, by what users run. A line shows the first of its loads that
// has a result, and is left out if none has.
var summaryRows = [][]summaryLine{
	{{"Q-lz4-8", "Prebuilt lz4 batches of 8 records"}},
	{{"Q-lz4-250", "Prebuilt lz4 batches of 250 records"}},
	{{"J-lz4", "One franz-go client that compresses JSON with lz4"}},
	{{"W1", "One franz-go client, 128 tasks that each wait for their record"}},
	{{"C-first-250", "A consumer's first read of a new backlog"}},
	{
		{"Keys-halfx3", "Three replicas at 10,000 records/s: p99 until the consumer"},
		{"Keys", "20,000 records/s with keys: p99 until the consumer"},
	},
}

// summary returns the generated section of the README.
func (d *comparisonFile) summary() string {
	var b strings.Builder
	var shown []*rowRecord
	fmt.Fprintf(&b, "\n%s\n\n| Load | Millrace, flushing | Kafka %s, not flushing | Ratio | Ratio of CPU time |\n|---|---|---|---|---|\n", d.score(), d.Kafka)
	for _, lines := range summaryRows {
		if i := slices.IndexFunc(lines, func(l summaryLine) bool { return d.row(l.id).measured() }); i >= 0 {
			row := d.row(lines[i].id)
			shown = append(shown, row)
			fmt.Fprintf(&b, "| %s%s | %s |\n", lines[i].label, row.laterMark(), strings.Join(row.summaryCells(), " | "))
		}
	}
	fmt.Fprintf(&b, "\n%s%s\n", d.whereKafkaIsFaster(), d.replicationCost())
	fmt.Fprintf(&b, "A ratio is the median of paired measurements, Millrace's divided by Kafka's. It is *level* if its confidence interval includes 1.\n"+
		"The run was at commit %s on %s, with %s.%s%s\n\n",
		d.Commit, d.Started.Format(time.DateOnly), d.Machine.fact("processor"), d.laterMarks(b.String()), repetitions(shown)+d.evictions())
	return b.String()
}

// summaryCells returns the columns of the README after the first. Each has one figure.
func (row *rowRecord) summaryCells() []string {
	ours, theirs := row.system(sysD2), row.system(sysKafka1)
	figure, latency := row.deciding()
	cell := func(s *systemRecord) string {
		switch {
		case row.rate(s) == "":
			return "not measured"
		case !row.held(s):
			return "did not hold the load"
		case latency:
			return digits(middle(row.values(s, figure))/1e3) + " ms"
		}
		return row.rate(s)
	}
	ratio := func(figure string) string {
		r := row.ratio(ours, theirs, figure)
		switch {
		case r.pairs < 2 || !row.held(ours) || !row.held(theirs):
			return "no ratio"
		case r.level():
			return string(level)
		}
		return digits(r.median)
	}
	return []string{cell(ours), cell(theirs), ratio(figure), ratio("us_per_msg")}
}

// whereKafkaIsFaster returns a line with Millrace's worst loss in each section, or "".
func (d *comparisonFile) whereKafkaIsFaster() string {
	var sections, losses []string
	for _, row := range d.byOutcome()[behind] {
		if slices.Contains(sections, row.Section) {
			continue
		}
		load := row.Title
		if len(load) > 1 && !unicode.IsUpper(rune(load[1])) {
			load = strings.ToLower(load[:1]) + load[1:]
		}
		switch row.Section {
		case sectionNeighbours: // the title names only the bulk producer
			load = "a small producer's latency beside " + load
		case sectionFixed:
			load = "the latency of " + load
		}
		_, gain := row.outcome(row.system(sysD2), row.system(sysKafka1))
		sections, losses = append(sections, row.Section), append(losses, fmt.Sprintf("%s (%.1f times)%s", load, 1/gain, row.laterMark()))
	}
	if len(losses) == 0 {
		return ""
	}
	return "**Kafka is faster** above all in " + strings.Join(losses, "; in ") + ".\n"
}

// replicationCost returns a line about the waiting tasks on three nodes, or "".
func (d *comparisonFile) replicationCost() string {
	row := d.row("X-W1")
	if !row.measured() {
		return ""
	}
	shares, joint := "", ". That is "
	for _, s := range row.Systems[1:] {
		name := map[string]string{sysD2: "one node's rate", sysNullx3: "that of a broker that only forwards and flushes"}[s.System]
		if r := row.ratio(row.Systems[0], s, "rate"); name != "" && r.pairs > 0 {
			shares += joint + digits(r.median) + " of " + name
			joint = ", and "
		}
	}
	return fmt.Sprintf("With three replicas on that one machine, the 128 waiting tasks get %s%s%s.\n", row.rate(row.Systems[0]), row.laterMark(), shares)
}

// outcome is how Millrace compares with another system in one row.
type outcome string

const (
	ahead  outcome = "ahead"
	level  outcome = "level"
	behind outcome = "behind"
)

// deciding returns the figure that decides the outcome of a row. It is a latency or the rate.
func (row *rowRecord) deciding() (figure string, latency bool) {
	switch row.Section {
	case sectionFixed:
		return "e2e_p99", true
	case sectionNeighbours:
		return figureSmall + "p50", true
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
	case r.level():
		return level, gain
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
	return fmt.Sprintf("Of all %d loads with a ratio against Kafka, Millrace is ahead in %d, level in %d and behind in %d.",
		len(all[ahead])+len(all[level])+len(all[behind]), len(all[ahead]), len(all[level]), len(all[behind]))
}
