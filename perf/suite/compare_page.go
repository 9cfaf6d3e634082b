package main

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// The files of the published comparison, relative to the root of the repository.
const (
	pageFile    = "BENCHMARKS.md"
	readmeFile  = "README.md"
	pictureFile = "perf/plots/kafka.svg"
	resultFile  = "perf/kafka.json"
)

// The lines around the generated section of a page.
const (
	sectionBegin = "<!-- Begin of the section that `go run ./perf/suite page` generates from perf/kafka.json. -->\n"
	sectionEnd   = "<!-- End of the generated section. -->\n"
)

// runPage publishes a result file, by default the one in the repository.
func runPage(args []string) error {
	if len(args) > 1 {
		return errors.New("page takes one result file")
	}
	d, err := readComparison(append(args, resultFile)[0])
	if err != nil {
		return err
	}
	return d.publish(".")
}

// sections returns the generated section of each page.
func (d *comparisonFile) sections() map[string]string {
	return map[string]string{pageFile: d.section(), readmeFile: d.summary()}
}

// publish writes the result file, the sections of the pages and the picture into the repository at root.
func (d *comparisonFile) publish(root string) error {
	for name, section := range d.sections() {
		file := filepath.Join(root, name)
		page, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		before, _, after, found := cutSection(string(page))
		if !found {
			return fmt.Errorf("%s has no generated section", name)
		}
		if err := os.WriteFile(file, []byte(before+sectionBegin+section+sectionEnd+after), 0o644); err != nil {
			return err
		}
	}
	return errors.Join(d.write(filepath.Join(root, resultFile)), os.WriteFile(filepath.Join(root, pictureFile), []byte(d.picture()), 0o644))
}

// cutSection splits a page at the lines around the generated section.
func cutSection(page string) (before, section, after string, found bool) {
	before, rest, _ := strings.Cut(page, sectionBegin)
	section, after, found = strings.Cut(rest, sectionEnd)
	return before, section, after, found
}

// row returns the record of a row, or nil.
func (d *comparisonFile) row(id string) *rowRecord {
	if i := slices.IndexFunc(d.Rows, func(r *rowRecord) bool { return r.ID == id }); i >= 0 {
		return d.Rows[i]
	}
	return nil
}

// system returns the record of a system or of its cluster. It has no rounds if the system did not run.
func (row *rowRecord) system(name string) *systemRecord {
	if i := slices.IndexFunc(row.Systems, func(s *systemRecord) bool { return single(s.System) == name }); i >= 0 {
		return row.Systems[i]
	}
	return &systemRecord{}
}

// summaryRows are the rows of the README. They were chosen before the run, and include loads at which Millrace is weak.
var summaryRows = []string{"R100", "B16-100", "P50", "W1", "J-zstd", "C-full"}

// summary returns the generated section of the README.
func (d *comparisonFile) summary() string {
	var b strings.Builder
	fmt.Fprintf(&b, "\n| Load | Millrace, flushing | Apache Kafka %s, not flushing | Ratio and its interval |\n|---|---|---|---|\n", d.Kafka)
	for _, id := range summaryRows {
		if row := d.row(id); row != nil {
			ours, theirs := row.system(sysD2), row.system(sysKafka1)
			fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", row.Title, row.rate(ours), row.rate(theirs), row.ratio(ours, theirs, "rate"))
		}
	}
	fmt.Fprintf(&b, "\n![Latency beside Apache Kafka](%s)\n\n", pictureFile)
	return b.String()
}

// section returns the generated section of the page.
func (d *comparisonFile) section() string {
	var b strings.Builder
	fmt.Fprintf(&b, "\nAll figures below are from one run of `%s`: commit %s, Apache Kafka %s, %s, %.0f minutes. [%s](%[6]s) has every slice.\n",
		d.Command, d.Commit, d.Kafka, d.Started.Format("2006-01-02"), d.Seconds/60, resultFile)
	repeated := map[string][]string{}
	for _, row := range d.Rows {
		if row.RepeatedAt != "" {
			repeated[row.RepeatedAt] = append(repeated[row.RepeatedAt], row.ID)
		}
	}
	for _, commit := range slices.Sorted(maps.Keys(repeated)) {
		fmt.Fprintf(&b, "These rows failed or were disturbed in that run, and `--repeat` measured them again at commit %s: %s.\n", commit, strings.Join(repeated[commit], ", "))
	}
	if d.Other != "" {
		fmt.Fprintf(&b, "The other Millrace is `%s`.\n", d.Other)
	}
	fmt.Fprintf(&b, `
- A figure is the median of a system's slices. A ratio is Millrace's figure divided by the other one, as the median of paired slices, so it can differ from the ratio of the two medians.
- The parentheses have the %.0f %% confidence interval of the ratio, or the range of fewer than five pairs. An interval that includes 1 shows no difference.
- A pair is dropped if the host took more than %.0f %% of the CPU time during one of its slices, but the %d least disturbed ones always count. *Pairs* is how many count, of how many.
- *CPU time* is the brokers' for each record. *Written* is the bytes that the device wrote for each accepted byte.

`, 100*confidence, 100*stolenMax, calmMin)
	b.WriteString(d.tables())
	b.WriteString("## The machine\n\n```\n")
	for _, f := range d.Machine.Lines {
		fmt.Fprintf(&b, "%-12s %s\n", f.Name, f.Value)
	}
	fmt.Fprintf(&b, "%-12s %.1f %% of the CPU time of the whole run\n", "stolen", 100*d.Stolen)
	for _, w := range d.Machine.Warnings {
		fmt.Fprintf(&b, "%-12s %s\n", "warning", w)
	}
	return b.String() + "```\n\n"
}

// systemName returns what the page calls a system.
func systemName(system string) string {
	return map[string]string{
		sysD2: "Millrace, flushing", sysD2Log: "Millrace, writing twice", sysOther: "The other Millrace", sysD2Header: "Millrace, checking only headers",
		sysKafka1: "Kafka, not flushing", sysKafka2: "Kafka, flushing",
	}[single(system)]
}

// digits returns a figure with three significant digits, and at most two of them after the point.
func digits(v float64) string {
	switch {
	case v == 0:
		return "0"
	case v < 9.995:
		return strconv.FormatFloat(v, 'f', 2, 64)
	case v < 99.95:
		return strconv.FormatFloat(v, 'f', 1, 64)
	}
	step := 1.0
	for v/step >= 1000 {
		step *= 10
	}
	return grouped(math.Round(v/step) * step)
}
