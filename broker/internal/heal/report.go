package heal

import (
	"fmt"
	"io"
	"strings"

	"millrace/broker/membership"
)

// reportedMax bounds the findings in a report, and repairedMax the partitions in its command.
const reportedMax, repairedMax = 100, 100

// Findings returns all damage that is not healed.
func (h *Healer) Findings() []membership.Damage { return describe(h.current()) }

// describe lists findings, those that are stuck first.
func describe(findings []finding) []membership.Damage {
	var stuck, others []membership.Damage
	for _, f := range findings {
		add := func(d membership.Damage) {
			if d.Topic, d.Partition, d.Stuck = f.log.Topic(), f.key.Partition, f.stuck; d.Stuck != "" {
				stuck = append(stuck, d)
			} else {
				others = append(others, d)
			}
		}
		if f.flaw != "" {
			add(membership.Damage{From: f.log.LocalStart(), To: f.log.AppendedEnd(), Whole: true, Reason: f.flaw})
		}
		for _, d := range f.ranges {
			add(membership.Damage{From: d.From, To: d.To, File: d.File, Reason: d.Reason})
		}
	}
	return append(stuck, others...)
}

// reportOf returns nil without findings.
func (h *Healer) reportOf(findings []finding) *membership.DamageReport {
	if len(findings) == 0 {
		return nil
	}
	all := describe(findings)
	n := min(len(all), reportedMax)
	return &membership.DamageReport{List: all[:n], More: len(all) - n, Repair: h.repairCommand(findings)}
}

// Report returns the node's findings and failing disks; nil if it has neither.
func (h *Healer) Report() *membership.DamageReport {
	r := h.reportOf(h.current())
	h.eachDisk(func(path string, s diskState) {
		if !s.failing(h.o.Now()) {
			return
		}
		if r == nil {
			r = new(membership.DamageReport)
		}
		r.FailingDirs = append(r.FailingDirs, path)
	})
	return r
}

func (h *Healer) eachDisk(visit func(path string, s diskState)) {
	for _, dir := range h.o.Dirs.List() {
		if kept := h.disks[dir]; kept != nil {
			h.mu.Lock()
			s := *kept
			h.mu.Unlock()
			visit(dir.Path(), s)
		}
	}
}

// Totals returns the counters.
func (h *Healer) Totals() Totals {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.totals
}

var labelEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)

// WriteMetrics writes the metrics in Prometheus' text format.
func (h *Healer) WriteMetrics(w io.Writer) {
	const head = "# HELP millrace_%[1]s %[3]s\n# TYPE millrace_%[1]s %[2]s\n"
	single := func(name, kind, help string, n int64) {
		fmt.Fprintf(w, head+"millrace_%[1]s %[4]d\n", name, kind, help, n)
	}
	byDisk := func(name, help string, value func(diskState) int64) {
		fmt.Fprintf(w, head, name, "gauge", help)
		h.eachDisk(func(path string, s diskState) {
			fmt.Fprintf(w, "millrace_%s{dir=\"%s\",id=%q} %d\n", name, labelEscapes.Replace(path), s.id, value(s))
		})
	}
	t, now := h.Totals(), h.o.Now()
	single("partitions_damaged", "gauge", "Partitions with damaged records on disk.", h.Damaged.Load())
	single("damage_found_total", "counter", "Damaged ranges of records and unusable replicas that this broker has found.", t.Found)
	single("damage_healed_total", "counter", "Damaged ranges that were replaced from another copy, or have left the log.", t.Healed)
	single("replicas_rebuilt_total", "counter", "Damaged replicas that were emptied, to be copied from the leader again.", t.Rebuilt)
	byDisk("log_dir_verified_age_seconds", "Time since the end of the last check of all records in the data directory, or since its first use.",
		func(s diskState) int64 { return int64(now.Sub(s.Ended).Seconds()) })
	byDisk("log_dir_failing", "1 if new damage was found in the data directory on three occasions within 30 days.", func(s diskState) int64 {
		if s.failing(now) {
			return 1
		}
		return 0
	})
}
