package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io/fs"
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

// The lines around text that was written about the published run. Another run removes it.
const (
	remarksBegin = "<!-- Begin of the remarks on the published run. Publishing another run removes them. -->\n"
	remarksEnd   = "<!-- End of the remarks. -->\n"
)

// runPage publishes a result file, by default the one in the repository. With --merge it adds the rows of the file to that one.
func runPage(args []string) error {
	flags := flag.NewFlagSet("suite page", flag.ContinueOnError)
	merge := flags.Bool("merge", false, "add the rows of the file to the published ones, or replace those of the same name")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if flags.NArg() > 1 || *merge && flags.NArg() == 0 {
		return errors.New("page takes one result file")
	}
	d, err := readComparison(cmp.Or(flags.Arg(0), resultFile))
	if err != nil {
		return err
	}
	if *merge {
		old, err := readComparison(resultFile)
		if err != nil {
			return err
		}
		if d, err = d.mergedInto(old); err != nil {
			return err
		}
	}
	return d.publish(".")
}

// sections returns the generated section of each page.
func (d *comparisonFile) sections() map[string]string {
	return map[string]string{pageFile: d.section(), readmeFile: d.summary()}
}

// replaces reports whether d is another run than the one that is published at root. It returns an error if d lacks a row that is
// published, so that no row can be dropped for its result. The rows in the remarks count if d would remove those.
func (d *comparisonFile) replaces(root string) (another bool, err error) {
	old, err := readComparison(filepath.Join(root, resultFile))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	page, pageErr := os.ReadFile(filepath.Join(root, pageFile))
	if err = errors.Join(err, pageErr); err != nil {
		return false, err
	}
	another = !old.Started.Equal(d.Started)
	_, remarks, _, _ := cutBetween(string(page), remarksBegin, remarksEnd)
	var missing []string
	for _, w := range comparedRows() {
		before, now := old.row(w.id), d.row(w.id)
		published := before != nil && before.Error == "" || another && strings.Contains(remarks, "("+w.id+") |")
		if published && (now == nil || now.Error != "") {
			missing = append(missing, w.id)
		}
	}
	if len(missing) > 0 {
		err = fmt.Errorf("%s would lose the rows %s: run all rows (--all), and measure failed ones again with --repeat", pageFile, strings.Join(missing, ", "))
	}
	return another, err
}

// publish writes the result file, the sections of the pages and the picture into the repository at root.
func (d *comparisonFile) publish(root string) error {
	if slices.ContainsFunc(d.Rows, (*rowRecord).caches) {
		return errors.New("the pages show Millrace with its defaults, and this run has rows with write caching")
	}
	d = d.withSeldomRows(root)
	another, err := d.replaces(root)
	if err != nil {
		return err
	}
	for name, section := range d.sections() {
		file := filepath.Join(root, name)
		page, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		before, _, after, found := cutBetween(string(page), sectionBegin, sectionEnd)
		if !found {
			return fmt.Errorf("%s has no generated section", name)
		}
		if head, _, rest, found := cutBetween(before, remarksBegin, remarksEnd); found && another {
			before = head + strings.TrimPrefix(rest, "\n")
		}
		if err := os.WriteFile(file, []byte(before+sectionBegin+section+sectionEnd+after), 0o644); err != nil {
			return err
		}
	}
	return errors.Join(d.write(filepath.Join(root, resultFile)), os.WriteFile(filepath.Join(root, pictureFile), []byte(d.picture()), 0o644))
}

// cutBetween splits a page at two lines.
func cutBetween(page, begin, end string) (before, between, after string, found bool) {
	before, rest, _ := strings.Cut(page, begin)
	between, after, found = strings.Cut(rest, end)
	return before, between, after, found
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

// ours returns the system that the tables compare with the row's others: Millrace with write caching if that has run, or else with its defaults.
func (row *rowRecord) ours() *systemRecord {
	if row.caches() {
		return row.system(sysCached)
	}
	return row.system(sysD2)
}

// caches reports whether Millrace has run the row with write caching.
func (row *rowRecord) caches() bool { return row.system(sysCached).System != "" }

// repetitions returns a sentence for each commit at which --repeat has measured some of the rows.
func repetitions(rows []*rowRecord) (text string) {
	repeated := map[string][]string{}
	for _, row := range rows {
		if row.RepeatedAt != "" {
			repeated[row.RepeatedAt] = append(repeated[row.RepeatedAt], row.ID)
		}
	}
	for _, commit := range slices.Sorted(maps.Keys(repeated)) {
		text += fmt.Sprintf("\nThese rows failed or were disturbed in that run, and `--repeat` measured them again at commit %s: %s.",
			commit, strings.Join(repeated[commit], ", "))
	}
	return text
}

// section returns the generated section of the page.
func (d *comparisonFile) section() string {
	var b strings.Builder
	fmt.Fprintf(&b, "\nThe figures are from one run of `%s`: commit %s, Apache Kafka %s, %s, %.0f minutes. [%s](%[6]s) has every slice.%s\n",
		d.Command, d.Commit, d.Kafka, d.Started.Format("2006-01-02"), d.Seconds/60, resultFile, repetitions(d.Rows)+d.evictions())
	if later := d.laterRuns(); later != "" {
		fmt.Fprintf(&b, "These rows are from other runs:\n\n%s\n", later)
	}
	var losses []string
	for _, row := range d.byOutcome()[behind] {
		losses = append(losses, row.ID)
	}
	fmt.Fprintf(&b, "%s Each load has a code, which the tables below give in parentheses after its description. The losses by code, the worst first: %s.\n", d.score(), cmp.Or(strings.Join(losses, ", "), "none"))
	if d.Other != "" {
		fmt.Fprintf(&b, "The other Millrace is `%s`.\n", d.Other)
	}
	fmt.Fprintf(&b, `
- A figure is the median of a system's slices. A ratio is Millrace's figure divided by the other one, as the median of paired slices, so it can differ from the ratio of the two medians.
- The parentheses have the %.0f %% confidence interval of the ratio, or the range of fewer than five pairs. If it includes 1, the load is *undecided*: the systems may be equal, or noise may hide a difference. A single pair counts neither as a win nor as a loss.
- A Kafka that did not hold the load gets *no ratio*: in some slice it refused records or fell behind a fixed rate.
- A pair is dropped if the host took more than %.0f %% of the CPU time during one of its slices, or a control saw the machine stall for %d ms. The %d least disturbed ones always count. *Pairs* is how many count, of how many.
- *CPU time* is the brokers' for each record. *Written* is the bytes that the device wrote for each byte of records before compression.
- *Three nodes:* %s
%s
`, 100*confidence, 100*stolenMax, stallMax/1000, calmMin, replicatedNote, d.idleBrokers())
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

// idleBrokers returns a list item that names the rows with markIdleCPU, or "".
func (d *comparisonFile) idleBrokers() string {
	var ids []string
	for _, row := range d.Rows {
		if slices.ContainsFunc(row.Systems, func(s *systemRecord) bool { return slices.Contains(s.medians().Marks, markIdleCPU) }) {
			ids = append(ids, row.ID)
		}
	}
	if len(ids) == 0 {
		return ""
	}
	return fmt.Sprintf("- The brokers that waited for their slice sometimes used more than %g cores in %s.\n", restCores, strings.Join(ids, ", "))
}

// systemName returns what the page calls a system.
func systemName(system string) string {
	return map[string]string{
		sysD2: "Millrace, flushing", sysCached: "Millrace, caching", sysD2Log: "Millrace, writing twice", sysOther: "The other Millrace", sysD2Header: "Millrace, checking only headers",
		sysKafka1: "Kafka, not flushing", sysKafka2: "Kafka, flushing", sysKafka0: "Kafka, not flushing, default back-off",
		sysNullWait: "The null broker",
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
