package main

import (
	"errors"
	"fmt"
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
	pictureFile = "perf/plots/kafka.svg"
	resultFile  = "perf/kafka.json"
)

// The lines around the generated section of the page.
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

// publish writes the result file, the section of the page and the picture into the repository at root.
func (d *comparisonFile) publish(root string) error {
	page, err := os.ReadFile(filepath.Join(root, pageFile))
	if err != nil {
		return err
	}
	before, _, after, err := cutSection(string(page))
	if err != nil {
		return err
	}
	return errors.Join(
		d.write(filepath.Join(root, resultFile)),
		os.WriteFile(filepath.Join(root, pageFile), []byte(before+sectionBegin+d.section()+sectionEnd+after), 0o644),
		os.WriteFile(filepath.Join(root, pictureFile), []byte(d.picture()), 0o644))
}

// cutSection splits the page at the lines around the generated section.
func cutSection(page string) (before, section, after string, err error) {
	before, rest, _ := strings.Cut(page, sectionBegin)
	section, after, found := strings.Cut(rest, sectionEnd)
	if !found {
		return "", "", "", fmt.Errorf("%s has no generated section", pageFile)
	}
	return before, section, after, nil
}

// section returns the generated section of the page.
func (d *comparisonFile) section() string {
	var b strings.Builder
	fmt.Fprintf(&b, "\n![Millrace beside Apache Kafka](%s)\n\n", pictureFile)
	fmt.Fprintf(&b, "`%s`, commit %s, Apache Kafka %s, %s, %.0f minutes. [%s](%[6]s) has every round.\n",
		d.Command, d.Commit, d.Kafka, d.Started.Format("2006-01-02"), d.Seconds/60, resultFile)
	if d.Other != "" {
		fmt.Fprintf(&b, "The other Millrace is `%s`.\n", d.Other)
	}
	fmt.Fprintf(&b, "Each figure is the median of %d alternating rounds of %g s, with the lowest and the highest in parentheses.\n", d.Rounds, d.Window)
	b.WriteString("*Ratio* is Millrace's rate divided by the rate in that line: below 1, Millrace is slower. A ~ means that the ranges of the two overlap.\n")
	b.WriteString("*Written* is the bytes that the device wrote per accepted byte.\n")
	fmt.Fprintf(&b, "A † marks a ratio above %d to a flushing Kafka. Kafka flushes a partition's file once per batch, and Millrace shares one flush among all waiting requests.\n\n", ratioLarge)
	b.WriteString(d.table() + "\n")
	for _, row := range d.Rows {
		if remarks := row.remarks(); remarks != "" {
			fmt.Fprintf(&b, "- **%s**: %s\n", row.ID, remarks)
		}
	}
	b.WriteString("\nThe machine of this run:\n\n```\n")
	for _, f := range d.Machine.Lines {
		fmt.Fprintf(&b, "%-12s %s\n", f.Name, f.Value)
	}
	for _, w := range d.Machine.Warnings {
		fmt.Fprintf(&b, "%-12s %s\n", "warning", w)
	}
	return b.String() + "```\n\n"
}

// table returns a line for each system of each row.
func (d *comparisonFile) table() string {
	var b strings.Builder
	b.WriteString("| Load | System | Rate | Ratio | p99, ms | Broker CPU time | Written | Warm-up |\n|---|---|---|---|---|---|---|---|\n")
	for _, row := range d.Rows {
		load := fmt.Sprintf("%s (%s)", row.Title, row.ID)
		if len(row.Systems) == 0 {
			fmt.Fprintf(&b, "| %s | not measured | | | | | | |\n", load)
		}
		for _, s := range row.Systems {
			r, warm := s.medians(), fmt.Sprintf("%.0f s", s.Warmup.Seconds)
			if s.Warmup.Capped {
				warm += ", capped"
			}
			cpu := spread(r, "us_per_msg", 1, " µs/record")
			if row.Unit == unitMB {
				cpu = spread(r, "cpu_per_gb", 1, " s/GB")
			}
			written := ""
			if v := r.get("written"); v > 0 {
				written = digits(v)
			}
			fmt.Fprintf(&b, "| %s | %s | %s | %s | %s | %s | %s | %s |\n", load, systemName(s.System),
				spread(r, row.rateFigure(), 1, " "+row.Unit), row.ratio(s), spread(r, "p99", 1e3, ""), cpu, written, warm)
			load = ""
		}
	}
	return b.String()
}

// remarks returns the note of a row, and the reservations about its figures.
func (row *rowRecord) remarks() string {
	all := []string{row.Note}
	if row.Error != "" {
		all = append(all, "The row did not run to its end; the result file says why.")
	}
	for _, s := range row.Systems {
		marks := s.medians().Marks
		if s.Warmup.Capped {
			marks = append(marks, "the warm-up reached its cap, so the system may get faster")
		}
		if len(marks) > 0 {
			all = append(all, fmt.Sprintf("*%s*: %s.", systemName(s.System), strings.Join(marks, "; ")))
		}
	}
	return strings.TrimSpace(strings.Join(all, " "))
}

// systemName returns what the page calls a system.
func systemName(system string) string {
	return map[string]string{
		sysD2: "Millrace, flushing", sysD2Log: "Millrace, writing twice", sysOther: "The other Millrace",
		sysKafka1: "Kafka, not flushing", sysKafka2: "Kafka, flushing",
	}[single(system)]
}

// rateFigure returns the name of the figure that has the unit of a row. Transactions have one record each.
func (row *rowRecord) rateFigure() string {
	if row.Unit == unitMB {
		return "mb"
	}
	return "rate"
}

// ratioLarge is the ratio above which the page names a cause.
const ratioLarge = 5

// ratio returns Millrace's rate relative to that of another system, or "" if there is none.
func (row *rowRecord) ratio(s *systemRecord) string {
	i := slices.IndexFunc(row.Systems, func(s *systemRecord) bool { return single(s.System) == sysD2 })
	if i < 0 || row.Systems[i] == s {
		return ""
	}
	ours, theirs := row.Systems[i].medians(), s.medians()
	if ours.get("rate") == 0 || theirs.get("rate") == 0 {
		return ""
	}
	ratio := ours.get("rate") / theirs.get("rate")
	text := digits(ratio)
	if ratio > ratioLarge && single(s.System) == sysKafka2 {
		text += " †"
	}
	if a, b := ours.Ranges["rate"], theirs.Ranges["rate"]; a[0] <= b[1] && b[0] <= a[1] {
		return "~" + text
	}
	return text
}

// spread returns the median and the range of a figure, divided by scale, or "" if the figure was not measured.
func spread(r *result, name string, scale float64, unit string) string {
	ends, ok := r.Ranges[name]
	if !ok {
		return ""
	}
	return fmt.Sprintf("%s%s (%s to %s)", digits(r.get(name)/scale), unit, digits(ends[0]/scale), digits(ends[1]/scale))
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
