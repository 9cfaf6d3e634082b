package heal

import (
	"fmt"
	"io"

	"millrace/broker/cluster/membership"
	"millrace/internal/promtext"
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

// WriteMetrics writes the metrics in Prometheus' text format.
func (h *Healer) WriteMetrics(w io.Writer) {
	byDisk := func(name, help string, value func(diskState) int64) {
		promtext.Declare(w, name, help)
		h.eachDisk(func(path string, s diskState) {
			fmt.Fprintf(w, "millrace_%s{dir=\"%s\",id=%q} %d\n", name, promtext.Escape(path), s.id, value(s))
		})
	}
	t, now := h.Totals(), h.o.Now()
	promtext.Metric(w, "partitions_damaged", h.Damaged.Load(), "Partitions with damaged records on disk.")
	promtext.Metric(w, "damage_found_total", t.Found, "Damaged ranges of records and unusable replicas that this broker has found.")
	promtext.Metric(w, "damage_healed_total", t.Healed, "Damaged ranges that were replaced from another copy, or have left the log.")
	promtext.Metric(w, "replicas_rebuilt_total", t.Rebuilt, "Damaged replicas that were emptied, to be copied from the leader again.")
	byDisk("log_dir_verified_age_seconds", "Time since the end of the last check of all records in the data directory, or since its first use.",
		func(s diskState) int64 { return int64(now.Sub(s.Ended).Seconds()) })
	byDisk("log_dir_failing", "1 if new damage was found in the data directory on three occasions within 30 days.", func(s diskState) int64 {
		if s.failing(now) {
			return 1
		}
		return 0
	})
}
