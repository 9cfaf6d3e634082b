package main

import (
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
)

// operation is a figure of a row that measures operations and not a load.
type operation struct {
	name, help string
	show       func(v float64) string
	less       bool // less is better; otherwise more is
	given      bool // a setting, which is not compared
}

func inSeconds(v float64) string { return fmt.Sprintf("%.2f s", v) }
func inMillis(v float64) string  { return fmt.Sprintf("%.0f ms", v) }
func megabytes(v float64) string { return fmt.Sprintf("%.1f MB/s", v) }

// operations has the figures of such rows, in the order of printing.
var operations = []operation{
	{"filled_mb", "MB that the follower missed", fixed(0), false, true},
	{"sync_s", "from the start of its process until all replicas were in sync", inSeconds, true, false},
	{"ready_s", "of that, until it answered", inSeconds, true, false},
	{"catchup_mb", "missed bytes over the time from its answering until in sync", megabytes, false, false},
	{"p99_alone", "of an open loop, alone", millis, true, false},
	{"p99", "likewise, while it caught up", millis, true, false},
	{"p99_times", "the one by the other", fixed(2), true, false},

	{"partitions", "partitions", fixed(0), false, true},
	{"create_s", "until all of them had leaders that answer and three replicas in sync", inSeconds, true, false},
	{"first_s", "until a record was acknowledged on each", inSeconds, true, false},
	{"rss_most", "MiB of the broker that has most", mebi, true, false},
	{"led", "of them led by the node that was killed", fixed(0), false, true},
	{"failover_half_s", "until half of those had taken a record", inSeconds, true, false},
	{"failover_s", "until all had", inSeconds, true, false},
	{"rejoin_s", "until the node, started again, was in sync everywhere", inSeconds, true, false},

	{"kills", "kills of each kind", fixed(0), false, true},
	{"leader_gap", "pause of acknowledgements when the leader is killed, median", inMillis, true, false},
	{"leader_gap_worst", "worst", inMillis, true, false},
	{"follower_gap", "when a follower is killed, median", inMillis, true, false},
	{"follower_gap_worst", "worst", inMillis, true, false},

	{"members", "members of one group, with a partition each", fixed(0), false, true},
	{"joined_s", "until all had joined", inSeconds, true, false},
	{"settled_s", "until each had its partition", inSeconds, true, false},
	{"settling_cpu", "of the broker's CPU time until then", inSeconds, true, false},
	{"settling_turn", "longest turn of an event loop until then, at most", inMillis, true, false},
	{"settling_turns", "turns until then that took more than 5 ms", fixed(0), true, false},
	{"alert_core", "% of a core that the broker used in the half minute after that", percent, true, false},
	{"stable_beats", "heartbeats a second of the settled group from then on", fixed(0), false, true},
	{"stable_core", "% of a core that the broker used meanwhile", percent, true, false},
	{"idle_core", "% of a core before the group was there", percent, true, false},
	{"stable_turn", "longest turn of an event loop of the settled group, at most", inMillis, true, false},
	{"stable_turns", "turns of the settled group that took more than 5 ms", fixed(0), true, false},

	{"consumers", "consumers of one group", fixed(0), false, true},
	{"restarts", "of them restarted, each as soon as the one before it read again", fixed(0), false, true},
	{"restarted_s", "until the group was stable after the last one, without the 2 s that each needs to start", inSeconds, true, false},
	{"last_s", "of that, after the last one read again", inSeconds, true, false},
	{"kept_gap", "longest time between two records of a partition that kept its consumer", inMillis, true, false},
	{"kept_gap_p99", "99 % of them took less", inMillis, true, false},
	{"calm_gap", "longest one before the first restart", inMillis, true, false},
	{"moved_gap", "longest time between two records of a partition that moved", inMillis, true, false},
	{"moved_gap_p50", "median", inMillis, true, false},
	{"moves", "times that a partition moved", fixed(0), true, false},
}

// isOperation reports whether a row measures operations and not a load.
func isOperation(r *result) bool {
	return slices.ContainsFunc(append(workloads(), clusterWorkloads()...), func(w *workload) bool { return w.once && w.id == r.Row })
}

// operationLine returns the figures of a row in one line.
func operationLine(r *result) string {
	var parts []string
	for _, o := range operations {
		if v, ok := r.Figures[o.name]; ok {
			parts = append(parts, o.name+" "+o.show(v))
		}
	}
	return " " + strings.Join(append(parts, named(r)...), "; ")
}

// outsidePrefix is the prefix of figures that another program has named. The name follows, then outsideUnit and the unit.
const (
	outsidePrefix = "of "
	outsideUnit   = "\t"
)

// outside sets such a figure.
func (r *result) outside(name, unit string, v float64) { r.set(outsidePrefix+name+outsideUnit+unit, v) }

// named returns these figures, with one line for each name.
func named(r *result) (lines []string) {
	last := ""
	for _, key := range slices.Sorted(maps.Keys(r.Figures)) {
		text, ok := strings.CutPrefix(key, outsidePrefix)
		if !ok {
			continue
		}
		name, unit, _ := strings.Cut(text, outsideUnit)
		figure := strconv.FormatFloat(rounded(r.Figures[key]), 'f', -1, 64) + " " + unit
		if name == last {
			lines[len(lines)-1] += ", " + figure
		} else {
			lines = append(lines, name+": "+figure)
		}
		last = name
	}
	return lines
}

// rounded rounds to three significant digits, or to an integer if that is longer.
func rounded(v float64) float64 {
	step := 1.0
	for a := math.Abs(v); a > 0 && a*step < 100; {
		step *= 10
	}
	return math.Round(v*step) / step
}

// writeOperations prints these rows with one figure per line.
func writeOperations(out io.Writer, all []*result) {
	for _, r := range all {
		if !isOperation(r) {
			continue
		}
		fmt.Fprintf(out, "\n  %s %s: %s\n", r.Row, r.System, r.Title)
		for _, o := range operations {
			if v, ok := r.Figures[o.name]; ok {
				fmt.Fprintf(out, "    %12s  %s\n", o.show(v), o.help)
			}
		}
		for _, text := range named(r) {
			fmt.Fprintf(out, "    %s\n", text)
		}
		for _, m := range append(slices.Clone(r.Marks), r.Errors...) {
			fmt.Fprintf(out, "    ! %s\n", m)
		}
	}
}

// writeOperationRatios prints these rows of Millrace relative to Kafka's.
func writeOperationRatios(out io.Writer, all []*result) {
	for _, r := range all {
		if !isOperation(r) || r.System == opponent(r.System) {
			continue
		}
		ours := findOperation(all, r.Row, opponent(r.System))
		if ours == nil {
			continue
		}
		fmt.Fprintf(out, "\n  %s: %s against %s\n", r.Row, ours.System, r.System)
		for _, o := range operations {
			a, b := ours.get(o.name), r.get(o.name)
			if a == 0 || b == 0 || o.given {
				continue
			}
			better := "more is better"
			if o.less {
				better = "less is better"
			}
			fmt.Fprintf(out, "    %12s %12s  x %.2f  %s (%s)\n", o.show(a), o.show(b), a/b, o.help, better)
		}
	}
}

func findOperation(all []*result, row, system string) *result {
	for _, r := range all {
		if r.Row == row && r.System == system && len(r.Figures) > 0 {
			return r
		}
	}
	return nil
}

// opponent returns the system of Millrace with which a system of Kafka is compared.
func opponent(system string) string {
	if single(system) != system {
		return sysD2x3
	}
	return sysD2
}
