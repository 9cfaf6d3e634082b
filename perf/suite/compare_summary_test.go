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
	if lines := strings.Count(d.summary(), "\n| ") - 1; lines != 6 || strings.Contains(d.summary(), "Kafka is faster") {
		t.Errorf("without a loss the table has %d lines: %s", lines, d.summary())
	}
	setSlices(d, "B64-100", sysD2, "rate", 500)
	setSlices(d, "B1000-4", sysD2, "rate", 100, 100, 100, 100, 1001) // the lowest median, but level
	setSlices(d, "N-full", sysD2, "small_p50", 6000)
	setSlices(d, "C-calm", sysD2, "rate", 900)
	setSlices(d, "C-full", sysD2, "rate", 800)
	setSlices(d, "X-W1", sysD2, "rate", 1) // not against Kafka
	setSlices(d, "W1", sysD2, "rate", 800, 900, 1100)
	d.row("J-lz4").RepeatedAt = "def"
	requireAll(t, d.summary(),
		"| Prebuilt lz4 batches of 8 records | 2,000 records/s | 1,000 records/s | 2.00 | 0.50 |",
		"their record | 900 records/s | 1,000 records/s | level | 0.50 |",
		"first read of a new backlog | 2,000 MB/s | 1,000 MB/s | 2.00 | 0.50 |",
		"Three replicas at 10,000 records/s: p99 until the consumer | 1.00 ms | 2.00 ms | 0.50 | 0.50 |",
		"in a small producer's latency beside n-full (3.0 times); in b64-100 (2.0 times); in c-full (1.2 times).",
		"tasks get 1.00 records/s. That is 0.00 of one node's rate, and 0.00 of that of a broker",
		"level in 2 and behind in 4.", "at commit abc on 2001-09-09", "again at commit def: J-lz4.")
	requireAll(t, d.section(), "the worst first: N-full, B64-100, C-full, C-calm.")
}

func TestTheREADMELeavesOutALoadWithoutAResult(t *testing.T) {
	d := inventedRun(t)
	d.Rows = slices.DeleteFunc(d.Rows, func(r *rowRecord) bool { return r.ID == "C-first-250" || r.ID == heldRow().id || r.ID == "X-W1" })
	text := d.summary()
	if requireAll(t, text, "| 20,000 records/s with keys"); strings.Contains(text, "first read") || strings.Contains(text, "replicas") {
		t.Error(text)
	}
}

func TestASinglePairIsNeitherAWinNorALoss(t *testing.T) {
	for _, p99 := range []float64{1, 1e6} {
		d := inventedRun(t)
		row := d.row(steadyID)
		setSlices(d, steadyID, sysD2, "e2e_p99", p99)
		for _, s := range row.Systems {
			s.Rounds = s.Rounds[:1]
		}
		if o, _ := row.outcome(row.system(sysD2), row.system(sysKafka1)); o != "" {
			t.Errorf("Millrace is %s", o)
		}
	}
}

func TestThePageSaysOnceThatIdleBrokersUsedCPUTime(t *testing.T) {
	d := inventedRun(t)
	for _, id := range []string{"X-W1", "X-tls"} {
		d.row(id).Systems[0].Rounds[0].mark(markIdleCPU)
	}
	if requireAll(t, d.section(), "cores in X-W1, X-tls."); strings.Contains(d.section(), markIdleCPU) {
		t.Error(d.section())
	}
}

func TestNoRatioStandsAgainstAKafkaThatDidNotHoldTheLoad(t *testing.T) {
	id := heldRow().id
	for name, spoil := range map[string]func(d *comparisonFile){
		"unsent records":   func(d *comparisonFile) { d.row(id).system(sysKafka1).Rounds[3].mark(markUnsustained) },
		"refused records":  func(d *comparisonFile) { setSlices(d, id, sysKafka1, "failed", 0, 0, 7) },
		"both too slow":    func(d *comparisonFile) { d.row(id).Offered = heldRow().fixedRate() },
		"buffered records": func(d *comparisonFile) { setSlices(d, id, sysKafka1, "rate", 1800) },
	} {
		t.Run(name, func(t *testing.T) {
			d := inventedRun(t)
			spoil(d)
			requireAll(t, d.summary(), "| did not hold the load | no ratio | no ratio |")
			requireAll(t, d.section(), "(Keys-halfx3) |  | 1.00, 2.00 | no ratio | no ratio |", "*Kafka, not flushing*: did not hold the load.")
			if slices.Contains(d.byOutcome()[ahead], d.row(id)) {
				t.Error("the load counts as a win")
			}
		})
	}
}

func TestALoadThatOnlyKafkaHeldIsALoss(t *testing.T) {
	d := inventedRun(t)
	setSlices(d, heldRow().id, sysD2, "rate", 1000)
	requireAll(t, d.summary(), "consumer | did not hold the load | 2.00 ms | no ratio | no ratio |", "in the latency of keys-halfx3 (2.0 times).")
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
