package main

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// runRecord identifies the run from which a row was merged into the result file of another run.
type runRecord struct {
	Commit    string    `json:"commit"`
	Command   string    `json:"command"`
	Other     string    `json:"other_version,omitempty"`
	Started   time.Time `json:"started"`
	Processor string    `json:"processor"`
	Warnings  []string  `json:"warnings,omitempty"`
}

// mergedInto returns the result old with the rows of d, each of which names its run. It refuses a failed row, a row that lacks a system
// of the one that it would replace, and another version of Kafka.
func (d *comparisonFile) mergedInto(old *comparisonFile) (*comparisonFile, error) {
	err := d.failure()
	if d.Kafka != "" && d.Kafka != old.Kafka {
		err = errors.Join(err, fmt.Errorf("the run has Kafka %s, and the published one %s", d.Kafka, old.Kafka))
	}
	run, all := d.run(), *old
	all.Rows = slices.DeleteFunc(slices.Clone(old.Rows), func(r *rowRecord) bool { return d.row(r.ID) != nil })
	for _, row := range d.Rows {
		err = errors.Join(err, row.covers(old.row(row.ID)))
		merged := *row
		if merged.Run == nil {
			merged.Run = run
		}
		all.Rows = append(all.Rows, &merged)
	}
	if err != nil {
		return nil, fmt.Errorf("nothing was merged: %w", err)
	}
	sortRows(all.Rows)
	return &all, nil
}

// run returns the record that identifies d in another result file.
func (d *comparisonFile) run() *runRecord {
	return &runRecord{d.Commit, d.Command, d.Other, d.Started, d.Machine.fact("processor"), d.Machine.Warnings}
}

// sortRows puts rows into the order in which they run.
func sortRows(rows []*rowRecord) {
	order := map[string]int{}
	for i, w := range comparedRows() {
		order[w.id] = i
	}
	slices.SortStableFunc(rows, func(a, b *rowRecord) int { return order[a.ID] - order[b.ID] })
}

// withSeldomRows returns d with those seldom rows that it lacks and that are published at root, each of which names its run. Rows that
// were measured against another version of Kafka are not taken over.
func (d *comparisonFile) withSeldomRows(root string) *comparisonFile {
	old, err := readComparison(filepath.Join(root, resultFile))
	if err != nil || old.Kafka != d.Kafka { // replaces reports the error, or the missing rows
		return d
	}
	all := *d
	all.Rows = slices.Clone(d.Rows)
	for _, id := range seldomRows {
		if row := old.row(id); row != nil && d.row(id) == nil {
			row.Run = cmp.Or(row.Run, old.run())
			all.Rows = append(all.Rows, row)
		}
	}
	sortRows(all.Rows)
	return &all
}

// covers returns an error if a row lacks something that its published predecessor has. old may be nil.
func (row *rowRecord) covers(old *rowRecord) error {
	if old == nil {
		return nil
	}
	if len(row.Cases) == 0 && len(old.Cases) > 0 {
		return fmt.Errorf("%s would lose its cases", row.ID)
	}
	for _, s := range old.Systems {
		if single(s.System) != sysOther && !slices.ContainsFunc(row.Systems, func(o *systemRecord) bool { return o.System == s.System }) {
			return fmt.Errorf("%s would lose the system %s", row.ID, s.System)
		}
	}
	return nil
}

// laterRuns returns a list item for each run from which rows were merged.
func (d *comparisonFile) laterRuns() (text string) {
	var runs []*runRecord
	ids := map[int64][]string{} // by the start of their run
	for _, row := range d.Rows {
		if row.Run == nil {
			continue
		}
		at := row.Run.Started.UnixNano()
		if ids[at] == nil {
			runs = append(runs, row.Run)
		}
		ids[at] = append(ids[at], row.ID)
	}
	slices.SortFunc(runs, func(a, b *runRecord) int { return a.Started.Compare(b.Started) })
	for _, r := range runs {
		text += fmt.Sprintf("- %s: `%s`, commit %s, %s.", strings.Join(ids[r.Started.UnixNano()], ", "), r.Command, r.Commit, r.Started.Format(time.DateOnly))
		if r.Processor != d.Machine.fact("processor") {
			text += " The processor was " + r.Processor + "."
		}
		if r.Other != "" {
			text += " The other Millrace is `" + r.Other + "`."
		}
		for _, w := range r.Warnings {
			text += " Warning: " + w + "."
		}
		text += "\n"
	}
	return text
}

// markLater follows a figure of the README that is from a merged row.
const markLater = " †"

// laterMark returns markLater for a merged row, and "" for others.
func (row *rowRecord) laterMark() string {
	if row.Run == nil {
		return ""
	}
	return markLater
}

// laterMarks returns a sentence that explains markLater, or "" if text does not have it.
func (d *comparisonFile) laterMarks(text string) string {
	if !strings.Contains(text, markLater) {
		return ""
	}
	var processors []string
	for _, row := range d.Rows {
		if row.Run != nil && !slices.Contains(processors, row.Run.Processor) {
			processors = append(processors, row.Run.Processor)
		}
	}
	return fmt.Sprintf("\nA%s marks figures of other runs, with %s.", markLater, strings.Join(processors, " or "))
}
