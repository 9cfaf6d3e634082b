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

// inventedRun returns a run of all rows in which Millrace has twice the rate, and half the latency and CPU time, of its partners.
func inventedRun(t *testing.T) *comparisonFile {
	t.Helper()
	p := must.Get(parsePlan([]string{"--rows", "*"}))
	d := &comparisonFile{Commit: "abc", Kafka: "4.0.0", Command: p.command, Started: time.Unix(1e9, 0).UTC(), Machine: &machineFacts{}}
	for _, w := range p.chosen {
		row := &rowRecord{ID: w.id, Title: w.id, Section: w.section, Unit: w.unit, Reads: w.reads}
		if d.Rows = append(d.Rows, row); w.cases != nil {
			continue
		}
		for i, system := range p.systemsOf(w) {
			s, worse := &systemRecord{System: system}, 2.0
			if i == 0 || single(system) == sysCached {
				worse = 1
			}
			for range calmMin {
				rate := 2000 / worse
				if w.section == sectionFixed {
					rate, row.Offered = 2000, 2000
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

func TestEachPromiseIsComparedWithItsLike(t *testing.T) {
	d := inventedRun(t)
	for _, id := range []string{"R-bulk", "R-fleet"} {
		for system, rate := range map[string]float64{sysD2: 600, sysKafka2: 200, sysCached: 1500, sysKafka1: 1000} {
			setSlices(d, id, system, "rate", rate)
		}
	}
	setSlices(d, "W1x3", sysKafka2, "rate", 4000)
	setSlices(d, "W1", sysCached, "rate", 800, 900, 1100)
	requireAll(t, d.headline(),
		"they acknowledge, Millrace takes 0.50 to 3.0 times Kafka's rate, with 0.50 to 0.50 of its CPU time",
		"by default, Millrace takes 0.90 to 2.0 times Kafka's rate")
	requireAll(t, d.summary(),
		"One bulk producer | 2,000 MB/s, 3.0 times as fast | 2,000 MB/s, 1.5 times as fast | 40 % slower |",
		"| 900 records/s, about as fast |", "| 2,000 records/s, 50 % slower |", "on 2001-09-09, at commit abc")
	requireAll(t, d.tables(), "(R-bulk) | Both flush | 2,000 MB/s | 1,000 MB/s | 3.00 ", "|  | Both cache | 2,000 MB/s | 1,000 MB/s | 1.50 ",
		"|  | Only Millrace flushes | 2,000 MB/s | 1,000 MB/s | 0.60 ", "(C-full) | Any | 2,000 MB/s | 1,000 MB/s |")
}

func TestThePageNamesEveryLossAndTheREADMETheWorst(t *testing.T) {
	d := inventedRun(t)
	if lines := strings.Count(d.summary(), "\n| ") - 1; lines != len(summaryRows) || strings.Contains(d.summary(), "does worst") {
		t.Errorf("without a loss the table has %d lines: %s", lines, d.summary())
	}
	loads := func(s score) int {
		ids := map[string]bool{}
		for _, m := range s.all() {
			ids[m.ID] = true
		}
		return len(ids)
	}
	equal, defaults := d.scores()
	setSlices(d, "B64-100", sysCached, "rate", 500)
	setSlices(d, "B1000-4", sysCached, "rate", 100, 100, 100, 100, 1001) // the lowest median, but undecided
	setSlices(d, "N-full", sysKafka2, "small_p50", 900)                  // the load counts once
	setSlices(d, "N-full", sysCached, "small_p50", 3000)
	setSlices(d, "V-old1", sysD2, "small_p50", 8000)
	setSlices(d, "V-old1", sysKafka2, "small_p50", 9000)
	setSlices(d, "V-bulk8", sysCached, "mb", 700)
	setSlices(d, "C-calm", sysD2, "rate", 950)
	setSlices(d, "C-full", sysD2, "rate", 800)
	setSlices(d, "X-W1", sysD2, "rate", 420) // not against Kafka
	setSlices(d, "J-lz4", sysKafka2, "us_per_msg", 0.25)
	d.row("B64-100").DiskRates = []float64{500}
	requireAll(t, d.summary(),
		fmt.Sprintf("equal promise, Millrace is ahead in %d of %d loads and behind in 4, and the noise leaves 1 undecided.\n", loads(equal)-5, loads(equal))+
			`It does worst with B64-100: Kafka is 2.0 times as fast.`,
		fmt.Sprintf("flushes, Millrace is ahead in %d of %d loads and behind in 1, and the noise leaves 0 undecided.\n", loads(defaults)-1, loads(defaults))+
			`It does worst with a small application beside V-old1 on a cloud volume: its median latency is 8.00 ms, against 2.00 ms with Kafka.`)
	requireAll(t, d.section(),
		"for CPU time:\n  - A small application beside N-full (N-full, both cache): its median latency is 3.00 ms, against 2.00 ms with Kafka.\n"+
			"  - A small application beside N-full (N-full, both flush): its median latency is 1.00 ms, against 0.90 ms with Kafka.\n",
		"(V-bulk8, both cache): the neighbour gets 700 MB/s, against 1,000 MB/s with Kafka.\n",
		"to the socket:\n  - C-full (C-full): Kafka is 1.2 times as fast.\n  - C-calm (C-calm): Kafka is 1.05 times as fast.\n",
		"page cache:\n  - B64-100 (B64-100, both cache): Kafka is 2.0 times as fast.\n",
		"not known:\n  - J-lz4 (J-lz4, both flush): Millrace needs 2.0 times Kafka's CPU time.\n\n**Where only Millrace flushes**",
		"from memory:\n  - A small application beside V-old1 on a cloud volume (V-old1): its median")
}

func TestALossOnAVolumeIsBlamedOnCopiesOnlyIfMillraceWroteMore(t *testing.T) {
	for written, cause := range map[float64]string{1.15: "what waits in the page cache", 0.95: "not known"} {
		d := inventedRun(t)
		setSlices(d, "V-R-bulk", sysCached, "rate", 500)
		setSlices(d, "V-R-bulk", sysCached, "written", written)
		setSlices(d, "V-R-bulk", sysKafka1, "written", 1)
		requireAll(t, d.section(), cause+":\n  - V-R-bulk on a cloud volume (V-R-bulk, both cache): Kafka is 2.0 times as fast.")
	}
}

func TestTheREADMELeavesOutALoadWithoutAResult(t *testing.T) {
	d := inventedRun(t)
	d.Rows = slices.DeleteFunc(d.Rows, func(r *rowRecord) bool { return isReplicated(r.Section) })
	text := d.headline() + d.summary()
	if requireAll(t, text, "| 128 tasks", "takes 2.0 to 2.0 times"); strings.Contains(text, "replicas") {
		t.Error(text)
	}
}

func TestASinglePairIsNeitherAWinNorALoss(t *testing.T) {
	for _, p99 := range []float64{1, 1e6} {
		d := inventedRun(t)
		setSlices(d, steadyID, sysD2, "e2e_p99", p99)
		for _, s := range d.row(steadyID).Systems {
			s.Rounds = s.Rounds[:1]
		}
		if o, _ := d.row(steadyID).matches()[0].outcome(); o != "" {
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
			requireAll(t, d.section(), "|  | Both cache |  | 1.00, 2.00 | no ratio | no ratio |", "*Kafka, not flushing*: did not hold the load.")
			if _, defaults := d.scores(); slices.ContainsFunc(defaults.all(), func(m match) bool { return m.ID == id }) {
				t.Error("the load counts")
			}
		})
	}
}

func TestALoadThatOnlyKafkaHeldIsALoss(t *testing.T) {
	d := inventedRun(t)
	setSlices(d, heldRow().id, sysD2, "rate", 1000)
	requireAll(t, d.section(), "(Keys-halfx3, both flush): only Kafka kept up.")
}

// emptyPages returns a folder with pages whose generated sections are stale.
func emptyPages(t *testing.T) (root string) {
	t.Helper()
	root, pages := t.TempDir(), map[string]string{}
	for _, g := range inventedRun(t).sections() {
		pages[g.file] += "before\n" + g.begin() + "stale\n" + sectionEnd + "after\n"
	}
	must.OK(t, os.MkdirAll(filepath.Join(root, filepath.Dir(pictureFile)), 0o755))
	for name, page := range pages {
		must.OK(t, os.WriteFile(filepath.Join(root, name), []byte(page), 0o644))
	}
	return root
}

func TestNoRowOfRecordCanBeDropped(t *testing.T) {
	root, lacking, failed := emptyPages(t), inventedRun(t), inventedRun(t)
	lacking.Rows = slices.DeleteFunc(lacking.Rows, func(r *rowRecord) bool { return r.ID == "C-live" })
	failed.row("Disks").Error = "it fell over"
	for want, d := range map[string]*comparisonFile{"lacks the rows C-live": lacking, "Disks: it fell over": failed} {
		if err := d.publish(root); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
	must.OK(t, inventedRun(t).publish(root))
	checkPublished(t, root)
}
