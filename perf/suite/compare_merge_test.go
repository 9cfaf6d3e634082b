package main

import (
	"slices"
	"strings"
	"testing"
	"time"

	"millrace/internal/testkit/must"
)

// laterRun returns a run of some rows at another commit, a day after inventedRun.
func laterRun(t *testing.T, ids ...string) *comparisonFile {
	t.Helper()
	d := inventedRun(t)
	d.Commit, d.Command, d.Started = "def", "some rows", d.Started.Add(24*time.Hour)
	d.Rows = slices.DeleteFunc(d.Rows, func(r *rowRecord) bool { return !slices.Contains(ids, r.ID) })
	return d
}

func TestMergedRowsKeepTheirPlaceAndNameTheirRun(t *testing.T) {
	old, later := inventedRun(t), laterRun(t, "W1", "C-wide")
	order := slices.Clone(old.Rows)
	old.Rows = slices.DeleteFunc(old.Rows, func(r *rowRecord) bool { return r.ID == "C-wide" })
	setSlices(later, "W1", sysD2, "rate", 7000)
	all := must.Get(later.mergedInto(old))
	if !slices.EqualFunc(all.Rows, order, func(a, b *rowRecord) bool { return a.ID == b.ID }) {
		t.Error("the rows are not those of a whole run")
	}
	requireAll(t, all.section(), "commit abc, Apache Kafka 4.0.0, 2001-09-09", "- W1, C-wide: `some rows`, commit def, 2001-09-10.", "(W1) | 7,000 records/s")
	requireAll(t, all.summary(), "wait for their record † | 7,000 records/s", "of 8 records | ", "A † marks figures of other runs")
}

func TestAMergeLosesNothingThatIsPublished(t *testing.T) {
	for want, spoil := range map[string]func(d *comparisonFile){
		"W1: it fell over":            func(d *comparisonFile) { d.Rows[0].Error = "it fell over" },
		"W1 would lose the system K1": func(d *comparisonFile) { d.Rows[0].Systems = d.Rows[0].Systems[:1] },
		"the run has Kafka 5.0.0":     func(d *comparisonFile) { d.Kafka = "5.0.0" },
	} {
		later := laterRun(t, "W1")
		spoil(later)
		if _, err := later.mergedInto(inventedRun(t)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}
