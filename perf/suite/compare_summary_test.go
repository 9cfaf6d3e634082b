package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"millrace/tools/testkit/must"
)

// inventedRun returns a run of the default plan in which Millrace has twice the rate, and half the latency and CPU time, of its partner.
func inventedRun(t *testing.T) *comparisonFile {
	t.Helper()
	p := must.Get(parsePlan(nil))
	d := &comparisonFile{Commit: "abc", Kafka: "4.0.0", Command: p.command, Started: time.Unix(1e9, 0).UTC(), Machine: &machineFacts{}}
	for _, w := range p.chosen {
		row := &rowRecord{ID: w.id, Title: w.id, Section: w.section, Unit: w.unit}
		if d.Rows = append(d.Rows, row); w.cases != nil {
			continue
		}
		for i, system := range p.systemsOf(w) {
			s, worse := &systemRecord{System: system}, float64(min(i, 1)+1)
			for range calmMin {
				rate := 2000 / worse
				if w.section == sectionFixed {
					rate = 2000
				}
				s.Rounds = append(s.Rounds, &result{Rounds: 1, Figures: map[string]float64{
					"rate": rate, "mb": rate, "us_per_msg": worse / 2, "e2e_p99": 1000 * worse, "small_p50": 1000 * worse,
				}})
			}
			row.Systems = append(row.Systems, s)
		}
	}
	return d
}

// setSlices gives the slices of a system in a row these values of a figure, in turn.
func setSlices(d *comparisonFile, id, system, figure string, values ...float64) {
	for i, r := range d.row(id).system(system).Rounds {
		r.set(figure, values[i%len(values)])
	}
}

func requireAll(t *testing.T, text string, wanted ...string) {
	t.Helper()
	for _, want := range wanted {
		if !strings.Contains(text, want) {
			t.Errorf("%q is not in %s", want, text)
		}
	}
}

func TestTheREADMEHasTheChosenLoadsAndTheWorstLosses(t *testing.T) {
	d := inventedRun(t)
	if lines := strings.Count(d.summary(), "\n| **"); lines != len(summaryRows) {
		t.Errorf("without a loss the table has %d lines: %s", lines, d.summary())
	}
	setSlices(d, "B64-100", sysD2, "rate", 500)
	setSlices(d, "B1000-4", sysD2, "rate", 100, 100, 100, 100, 1001) // the lowest median, but level
	setSlices(d, "N-full", sysD2, "small_p50", 6000)
	setSlices(d, "C-calm", sysD2, "rate", 900)
	setSlices(d, "C-full", sysD2, "rate", 800)
	setSlices(d, "X-W1", sysD2, "rate", 1) // not against Kafka
	setSlices(d, "W1", sysD2, "rate", 800, 900, 1100)
	d.row("Keys").RepeatedAt = "def"
	requireAll(t, d.summary(),
		"| **Small batches.** Q-lz4-8 | 2,000 records/s, CPU 500 ns | 1,000 records/s, CPU 1.00 µs | ahead: 2.00 (2.00 to 2.00) | 0.50 (0.50 to 0.50) |",
		"**Full batches.** Q-lz4-250 |", "**Full batches.** Q-zstd-250 |",
		"**Three replicas.** X-none-1 | 2,000 records/s, CPU 500 ns | Not measured. One node of Millrace: 1,000 records/s,",
		"W1 | 900 records/s, CPU 500 ns | 1,000 records/s, CPU 1.00 µs | level (0.80 to 1.10) |",
		"Keys | 2,000 records/s, p99 1.00 ms, CPU 500 ns | 2,000 records/s, p99 2.00 ms, CPU 1.00 µs | ahead in p99: 0.50 (",
		"**Worst loss of a producer.** N-full, and a small producer beside it |", "| behind in the small producer's median: 3.00 (", "**Worst loss of a consumer.** C-full |",
		"level in 2 and behind in 4.", "one run at commit abc, on 2001-09-09.", "again at commit def: Keys.")
	requireAll(t, d.section(), "the worst first: N-full, B64-100, C-full, C-calm.")
	if lines := strings.Count(d.summary(), "\n| **"); lines != 8 {
		t.Errorf("the table has %d lines", lines)
	}
	setSlices(d, "W1", sysD2, "rate", 10)
	if requireAll(t, d.summary(), "**A client that waits. Worst loss of a producer.** W1 |"); strings.Count(d.summary(), "W1 |") != 1 {
		t.Errorf("a load is there twice: %s", d.summary())
	}
}

func TestNoRatioStandsAgainstAKafkaThatDidNotHoldTheLoad(t *testing.T) {
	for name, spoil := range map[string]func(d *comparisonFile){
		"unsent records":   func(d *comparisonFile) { d.row("Keys").system(sysKafka1).Rounds[3].mark(markUnsustained) },
		"refused records":  func(d *comparisonFile) { setSlices(d, "Keys", sysKafka1, "failed", 0, 0, 7) },
		"both too slow":    func(d *comparisonFile) { d.row("Keys").Offered = keyedRow().fixedRate() },
		"buffered records": func(d *comparisonFile) { setSlices(d, "Keys", sysKafka1, "rate", 1800) },
	} {
		t.Run(name, func(t *testing.T) {
			d := inventedRun(t)
			spoil(d)
			requireAll(t, d.summary(), "p99 2.00 ms, CPU 1.00 µs; did not hold the load | no ratio | no ratio |")
			requireAll(t, d.section(), "(Keys) |  | 1.00, 2.00 | no ratio | no ratio |", "*Kafka, not flushing*: did not hold the load.")
			if slices.Contains(d.byOutcome()[ahead], d.row("Keys")) {
				t.Error("the load counts as a win")
			}
		})
	}
}

func TestALoadThatOnlyKafkaHeldIsALoss(t *testing.T) {
	d := inventedRun(t)
	setSlices(d, "Keys", sysD2, "rate", 1000)
	requireAll(t, d.summary(), "**Latency. Worst loss of a producer.** Keys | 1,000 records/s, p99 1.00 ms, CPU 500 ns; did not hold the load |", "| behind |")
}

func TestARunOfRecordReplacesTheRemarksAndDropsNoRow(t *testing.T) {
	root := t.TempDir()
	must.OK(t, os.MkdirAll(filepath.Join(root, filepath.Dir(pictureFile)), 0o755))
	page := "title\n\n" + remarksBegin + "| In brief (Q-lz4-8) |\n" + remarksEnd + "\n" + sectionBegin + sectionEnd
	for _, name := range []string{pageFile, readmeFile} {
		must.OK(t, os.WriteFile(filepath.Join(root, name), []byte(page), 0o644))
	}
	without := func(id string, later time.Duration) *comparisonFile {
		d := inventedRun(t)
		d.Started, d.Rows = d.Started.Add(later), slices.DeleteFunc(d.Rows, func(r *rowRecord) bool { return r.ID == id })
		return d
	}
	for range 2 {
		must.OK(t, without("Q-lz4-8", 0).publish(root))
	}
	failed := without("", time.Hour)
	failed.row("Disks").Error = "it fell over"
	for id, d := range map[string]*comparisonFile{"C-full": without("C-full", 0), "Q-lz4-8": without("Q-lz4-8", time.Hour), "Disks": failed} {
		if err := d.publish(root); err == nil || !strings.Contains(err.Error(), "lose the rows "+id+":") {
			t.Errorf("a run without %s: %v", id, err)
		}
	}
	requireAll(t, string(must.Get(os.ReadFile(filepath.Join(root, pageFile)))), "In brief")
	must.OK(t, without("", time.Hour).publish(root))
	checkPublished(t, root)
	requireAll(t, string(must.Get(os.ReadFile(filepath.Join(root, pageFile)))), "title\n\n"+sectionBegin)
}

func TestTheDefaultPlanHasAllPublishedRows(t *testing.T) {
	if _, err := inventedRun(t).replaces("../.."); err != nil {
		t.Error(err)
	}
}
