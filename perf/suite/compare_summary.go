package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// summaryRows are the lines of the README that are chosen before a run, by what users run. A line shows the first of its rows that
// the run has measured. The worst losses of producers and of consumers follow, so the table has eight lines at most.
var summaryRows = []struct {
	label string
	ids   []string
}{
	{"Small batches", []string{"Q-lz4-8", "P50"}},
	{"Full batches", []string{"Q-lz4-250", "J-lz4"}},
	{"Full batches", []string{"Q-zstd-250", "J-zstd"}},
	{"Three replicas", []string{"X-none-1", "Keysx3"}},
	{"A client that waits", []string{"W1"}},
	{"Latency", []string{"Keys"}},
}

// summary returns the generated section of the README.
func (d *comparisonFile) summary() string {
	var rows []*rowRecord
	labels := map[*rowRecord][]string{}
	add := func(row *rowRecord, label string) {
		if labels[row] == nil {
			rows = append(rows, row)
		}
		labels[row] = append(labels[row], label)
	}
	for _, line := range summaryRows {
		if i := slices.IndexFunc(line.ids, func(id string) bool { return d.row(id).measured() }); i >= 0 {
			add(d.row(line.ids[i]), line.label)
		}
	}
	losses := d.byOutcome()[behind]
	for _, kind := range []string{"a producer", "a consumer"} {
		if i := slices.IndexFunc(losses, func(r *rowRecord) bool {
			return r.Section != sectionCompaction && (r.Section == sectionConsumers) == (kind == "a consumer")
		}); i >= 0 {
			add(losses[i], "Worst loss of "+kind)
		}
	}
	var b strings.Builder
	fmt.Fprintf(&b, "\n| Load | Millrace, flushing | Apache Kafka %s, not flushing | Millrace is | Ratio of CPU time |\n|---|---|---|---|---|\n", d.Kafka)
	for _, row := range rows {
		title := row.Title
		if row.Section == sectionNeighbours { // the title names only the bulk producer
			title += ", and a small producer beside it"
		}
		fmt.Fprintf(&b, "| **%s.** %s | %s |\n", strings.Join(labels[row], ". "), title, strings.Join(row.summaryCells(), " | "))
	}
	fmt.Fprintf(&b, "\n%s These figures are from one run at commit %s, on %s.%s\n", d.score(), d.Commit, d.Started.Format("2006-01-02"), repetitions(rows))
	if d.laterRuns() != "" {
		fmt.Fprintf(&b, "%s names the rows that are from other runs.\n", pageFile)
	}
	fmt.Fprintf(&b, "\n![Latency beside Apache Kafka](%s)\n\n", pictureFile)
	return b.String()
}

// summaryCells returns the columns of the README after the first.
func (row *rowRecord) summaryCells() []string {
	ours, theirs, partner := row.system(sysD2), row.system(sysKafka1), ""
	if row.Section == sectionReplicas && len(row.Systems) > 1 {
		theirs, partner = row.Systems[1], "Not measured. One node of Millrace: "
	}
	figure, latency := row.deciding()
	cell := func(s *systemRecord) string {
		if row.rate(s) == "" {
			return "Not measured"
		}
		text := row.rate(s)
		if latency != "" {
			text += fmt.Sprintf(", %s %s ms", latency, digits(middle(row.values(s, figure))/1e3))
		}
		if cpu := middle(row.values(s, "us_per_msg")); cpu >= 1 {
			text += ", CPU " + digits(cpu) + " µs"
		} else if cpu > 0 {
			text += ", CPU " + digits(1e3*cpu) + " ns"
		}
		if !row.held(s) {
			text += "; did not hold the load"
		}
		return text
	}
	verdict := row.versus(ours, theirs, figure)
	switch o, _ := row.outcome(ours, theirs); {
	case o == "" || o == level:
	case !row.held(ours):
		verdict = string(o)
	case partner != "":
		verdict = map[outcome]string{ahead: "ahead of", behind: "behind"}[o] + " one node: " + verdict
	default:
		verdict = strings.TrimSuffix(string(o)+" in "+latency, " in ") + ": " + verdict
	}
	return []string{cell(ours), partner + cell(theirs), verdict, row.versus(ours, theirs, "us_per_msg")}
}

// outcome is how Millrace compares with another system in one row.
type outcome string

const (
	ahead  outcome = "ahead"
	level  outcome = "level"
	behind outcome = "behind"
)

// deciding returns the figure that decides the outcome of a row. latency is its name on the page, or "" if it is the rate.
func (row *rowRecord) deciding() (figure, latency string) {
	switch row.Section {
	case sectionFixed:
		return "e2e_p99", "p99"
	case sectionNeighbours:
		return figureSmall + "p50", "the small producer's median"
	}
	return "rate", ""
}

// outcome compares two systems, and returns the factor by which the first is better. Without a ratio the outcome is "".
func (row *rowRecord) outcome(ours, theirs *systemRecord) (o outcome, gain float64) {
	figure, latency := row.deciding()
	r := row.ratio(ours, theirs, figure)
	if gain = r.median; latency != "" {
		gain = 1 / gain
	}
	switch {
	case r.pairs == 0 || !row.held(theirs):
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
