package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"millrace/internal/testkit/must"
)

// inventedRun returns a run of the default plan in which Millrace has twice the rate, and half the latency and CPU time, of its partner.
func inventedRun(t *testing.T) *comparisonFile {
	t.Helper()
	p := must.Get(parsePlan([]string{"--all"}))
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

func TestTheREADMEHasTheChosenLoadsAndEveryLoss(t *testing.T) {
	d := inventedRun(t)
	if lines := strings.Count(d.summary(), "\n| ") - 1; lines != len(summaryRows) || strings.Contains(d.summary(), "Kafka is better") {
		t.Errorf("without a loss the table has %d lines: %s", lines, d.summary())
	}
	loads := len(d.byOutcome()[ahead])
	setSlices(d, "B64-100", sysD2, "rate", 500)
	setSlices(d, "B1000-4", sysD2, "rate", 100, 100, 100, 100, 1001) // the lowest median, but undecided
	setSlices(d, "N-full", sysD2, "small_p50", 6000)
	setSlices(d, "V-bulk8", sysD2, "small_p99", 3000)
	setSlices(d, "V-bulk8", sysKafka1, "small_p99", 9000)
	setSlices(d, "V-old4", sysD2, "small_p50", 8000)
	setSlices(d, "C-calm", sysD2, "rate", 950)
	setSlices(d, "C-full", sysD2, "rate", 800)
	setSlices(d, "X-W1", sysD2, "rate", 420) // not against Kafka
	setSlices(d, "W1", sysD2, "rate", 800, 900, 1100)
	setSlices(d, "J-lz4", sysD2, "us_per_msg", 1.3)
	d.row("J-lz4").RepeatedAt, d.row("B64-100").DiskRates = "def", []float64{500}
	requireAll(t, d.summary(),
		fmt.Sprintf("of %d loads, Millrace was ahead of Kafka in %d and behind in 5, and the noise left 2 undecided.", loads, loads-7),
		fmt.Sprintf("half of Kafka's CPU time in %d loads, and more than Kafka in 1.", loads-1),
		"of 8 records | 2,000 records/s | 1,000 records/s | 2.0 times as fast | half of Kafka's |",
		"median latency | 1.00 ms (p99: 3.00 ms), beside 2,000 MB/s | 2.00 ms (p99: 9.00 ms), beside 1,000 MB/s | half of the latency; p99: a third of the latency |",
		"back-off | 2,000 transactions/s | 1,000 transactions/s | 2.0 times as fast |",
		"their record | 900 records/s | 1,000 records/s | no clear difference | half of Kafka's |",
		"10,000 records/s: p99 from producer to consumer | 1.00 ms | 2.00 ms | half of the latency |",
		"from memory:\n  - Beside V-old4 on a cloud volume: 4.0 times Kafka's median.\n  - Beside N-full: 3.0 times Kafka's median.\n- Kafka sends one range",
		"#effects):\n  - C-full: Kafka is 1.2 times as fast.\n  - C-calm: Kafka is 1.05 times as fast.\n",
		"page cache:\n  - B64-100: Kafka is 2.0 times as fast.\n- The cause is not known:\n  - J-lz4: Millrace needs 1.3 times Kafka's CPU time.\n\n",
		"**One node** durably stores 2,000 records/s in large", "one machine, store 2,000 records/s in large", "on 2001-09-09 at commit abc")
	d.row("W2").Run = &runRecord{}
	requireAll(t, d.summary(), fmt.Sprintf("In one run of %d loads", loads-1))
	requireAll(t, d.section(), "the worst first: V-old4, N-full, B64-100, C-full, C-calm.", "again at commit def: J-lz4.")
}

func TestRatiosAreSaidInWords(t *testing.T) {
	for ratio, want := range map[float64]string{0.001: "1 % of", 0.19: "a fifth of", 0.36: "a third of", 0.42: "42 % of", 0.55: "55 % of", 1.27: "1.3 times", 23.4: "23 times"} {
		if got := shareWords(ratio); got != want {
			t.Errorf("%g is %q, want %q", ratio, got, want)
		}
	}
	if got := speedWords(0.55); got != "45 % slower" {
		t.Error(got)
	}
}

func TestTheREADMELeavesOutALoadWithoutAResult(t *testing.T) {
	d := inventedRun(t)
	d.Rows = slices.DeleteFunc(d.Rows, func(r *rowRecord) bool {
		return r.ID == "C-first-250" || r.ID == heldRow().id || r.ID == "X-W1" || isReplicated(r.Section)
	})
	text := d.summary()
	if requireAll(t, text, "| 20,000 records/s with keys"); strings.Contains(text, "new backlog") || strings.Contains(text, "replicas") {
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
			requireAll(t, d.summary(), "| did not keep up | not comparable | not comparable |")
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
	requireAll(t, d.summary(), "consumer | did not keep up | 2.00 ms | not comparable | not comparable |", "- Keys-halfx3: only Kafka kept up.")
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
	for id, d := range map[string]*comparisonFile{"C-calm": without("C-calm", 0), "Q-lz4-8": without("Q-lz4-8", time.Hour), "Disks": failed} {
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

func TestARunOfRecordKeepsTheSeldomRowsAndNamesTheirRun(t *testing.T) {
	root, first, second := t.TempDir(), inventedRun(t), inventedRun(t)
	must.OK(t, os.MkdirAll(filepath.Join(root, filepath.Dir(pictureFile)), 0o755))
	for _, name := range []string{pageFile, readmeFile} {
		must.OK(t, os.WriteFile(filepath.Join(root, name), []byte(sectionBegin+sectionEnd), 0o644))
	}
	setSlices(first, "Q-gzip-250", sysD2, "rate", 500)
	must.OK(t, first.publish(root))
	usual := must.Get(parsePlan(nil)).chosen
	second.Commit, second.Kafka, second.Started = "def", "5.0.0", second.Started.Add(time.Hour)
	second.Rows = slices.DeleteFunc(second.Rows, func(r *rowRecord) bool {
		return !slices.ContainsFunc(usual, func(w *workload) bool { return w.id == r.ID })
	})
	if err := second.publish(root); err == nil || !strings.Contains(err.Error(), "Q-gzip-250") {
		t.Errorf("a run with another Kafka: %v", err)
	}
	second.Kafka = first.Kafka
	must.OK(t, second.publish(root))
	checkPublished(t, root)
	d := must.Get(readComparison(filepath.Join(root, resultFile)))
	if len(d.Rows) != len(first.Rows) || d.row("W1").Run != nil || d.row("Q-gzip-250").Run.Commit != first.Commit {
		t.Error(d.section())
	}
	requireAll(t, d.summary(), "- Q-gzip-250: Kafka is 2.0 times as fast"+markLater+".")
}
