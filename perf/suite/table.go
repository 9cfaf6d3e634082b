package main

import (
	"cmp"
	"encoding/csv"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
)

// column is one figure in the table.
type column struct {
	name, head, help string
	show             func(v float64) string
	cluster          bool // shown only if there are clusters
	txn              bool // shown only if there are transactions
}

func fixed(digits int) func(float64) string {
	return func(v float64) string { return strconv.FormatFloat(v, 'f', digits, 64) }
}

func grouped(v float64) string {
	s := strconv.FormatFloat(math.Round(v), 'f', 0, 64)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

func millis(us float64) string {
	switch {
	case us < 1000:
		return fmt.Sprintf("%.0fus", us)
	case us < 1e6:
		return fmt.Sprintf("%.2fms", us/1e3)
	default:
		return fmt.Sprintf("%.2fs", us/1e6)
	}
}

func percent(v float64) string { return strconv.FormatFloat(100*v, 'f', 1, 64) }
func mebi(v float64) string    { return strconv.FormatFloat(v/(1<<20), 'f', 0, 64) }

var columns = []column{
	{name: "rate", head: "msg/s", help: "records acknowledged (or read) a second", show: grouped},
	{name: "mb", head: "MB/s", help: "of keys and values, 1e6 bytes", show: fixed(1)},
	{name: "p50", head: "p50", help: "of the acknowledgement; open loop: from the moment it was due", show: millis},
	{name: "p99", head: "p99", show: millis},
	{name: "p999", head: "p99.9", show: millis},
	{name: "max", head: "max", show: millis},
	{name: "e2e_p99", head: "e2e p99", help: "until a reader has it", show: millis},
	{name: "p99_times", head: "p99 x", help: "p99 against that of the same producer without readers", show: fixed(2)},
	{name: "cpu_per_gb", head: "CPU s/GB", help: "CPU time of the broker, of a cluster of all brokers", show: fixed(2)},
	{name: "us_per_msg", head: "us/msg", help: "likewise, a record", show: fixed(2)},
	{name: "cpu_per_gb_out", head: "out s/GB", help: "CPU time that a GB to a reader adds to it", show: fixed(2)},
	{name: "leader_us", head: "leader us", help: "CPU time of the leader, a record; nothing where all brokers lead", show: fixed(2), cluster: true},
	{name: "follower_us", head: "follower", help: "of one follower, a record", show: fixed(2), cluster: true},
	{name: "client_us", head: "client us", help: "of the client, a record", show: fixed(2), cluster: true},
	{name: "leader_per_gb", head: "leader s/GB", help: "as above, a GB", show: fixed(2), cluster: true},
	{name: "follower_per_gb", head: "follower s/GB", show: fixed(2), cluster: true},
	{name: "client_per_gb", head: "client s/GB", show: fixed(2), cluster: true},
	{name: "broker_cores", head: "broker", help: "cores", show: fixed(2)},
	{name: "client_cores", head: "client", help: "cores", show: fixed(2)},
	{name: "sys_per_req", head: "sys/req", help: "system calls a produce request", show: fixed(2)},
	{name: "flush_rate", head: "fl/s", help: "flushes a second of all brokers", show: fixed(0), cluster: true},
	{name: "flush_per_req", head: "fl/req", help: "flushes (of one broker) a produce request", show: fixed(3)},
	{name: "tx_rate", head: "tx/s", help: "transactions committed a second; latencies of these rows are those of transactions", show: grouped, txn: true},
	{name: "flush_per_tx", head: "fl/tx", help: "flushes a transaction", show: fixed(2), txn: true},
	{name: "log_per_tx", head: "log/tx", help: "records that a transaction leaves in logs beside its own", show: fixed(1), txn: true},
	{name: "rec_per_flush", head: "rec/fl", help: "records a flush", show: fixed(1)},
	{name: "punts", head: "punts/s", help: "WAL writes handed to kernel workers", show: fixed(1)},
	{name: "own_bytes", head: "wr/acc", help: "bytes that the broker (all brokers) wrote for each that was taken", show: fixed(2)},
	{name: "dev_bytes", head: "dev/acc", help: "bytes that the whole device wrote, others' included", show: fixed(2)},
	{name: "rss", head: "RSS MiB", help: "of the broker that has most", show: mebi},
	{name: "allocs", head: "all/req", help: "heap allocations of the broker a produce request", show: fixed(3)},
	{name: "gc_share", head: "GC %", help: "share of the CPU time", show: percent},
	{name: "steal", head: "steal %", help: "share of the CPU time that the host withheld: it shows in the p99", show: percent},
	{name: "wraps", head: "WAL x", help: "times that the write-ahead log was gone through", show: fixed(1)},
	{name: "of_null", head: "/null", help: "rate against the null broker's", show: fixed(2)},
	{name: "of_same", head: "/null+", help: "against the null broker that flushes, too", show: fixed(2)},
	{name: "of_one", head: "/one", help: "rate against the same load on one broker (D2)", show: fixed(2), cluster: true},
	{name: "ratio", head: "ratio", help: "rate (or cost) against the limit that is named", show: fixed(2)},
}

// shown returns the columns that the rows need.
func shown(all []*result) []column {
	cluster := slices.ContainsFunc(all, func(r *result) bool { return r.Brokers > 0 })
	txn := slices.ContainsFunc(all, func(r *result) bool { return r.get("tx_rate") > 0 })
	return slices.DeleteFunc(slices.Clone(columns), func(c column) bool { return c.cluster && !cluster || c.txn && !txn })
}

// writeTable prints the rows as a table.
func writeTable(out io.Writer, all []*result) {
	all = slices.DeleteFunc(slices.Clone(all), isOperation)
	columns := shown(all)
	head := []string{"row", "system"}
	for _, c := range columns {
		head = append(head, c.head)
	}
	head = append(head, "limit")
	lines := [][]string{head}
	for _, r := range all {
		system := r.System
		if r.Disk != diskOwn {
			system += " " + r.Disk
		}
		line := []string{r.Row, system}
		for _, c := range columns {
			text := ""
			if v, ok := r.Figures[c.name]; ok {
				text = c.show(v)
			}
			line = append(line, text)
		}
		lines = append(lines, append(line, r.Limit))
	}
	widths := make([]int, len(head))
	for _, l := range lines {
		for i, text := range l {
			widths[i] = max(widths[i], len(text))
		}
	}
	for n, l := range lines {
		var b strings.Builder
		for i, text := range l {
			if i < 2 || i == len(l)-1 {
				fmt.Fprintf(&b, "%-*s  ", widths[i], text)
			} else {
				fmt.Fprintf(&b, "%*s  ", widths[i], text)
			}
		}
		fmt.Fprintln(out, strings.TrimRight(b.String(), " "))
		if n == 0 {
			continue
		}
		r := all[n-1]
		for _, m := range r.Marks {
			fmt.Fprintf(out, "    ! %s\n", m)
		}
		for _, e := range r.Errors {
			fmt.Fprintf(out, "    ! %s\n", e)
		}
	}
	fmt.Fprintln(out)
	for _, c := range columns {
		if c.help != "" {
			fmt.Fprintf(out, "  %-9s %s\n", c.head, c.help)
		}
	}
}

// writeRanges prints the minimum and maximum of the rounds.
func writeRanges(out io.Writer, all []*result) {
	for _, r := range all {
		if r.Rounds < 2 || isOperation(r) {
			continue
		}
		rate, p99 := r.Ranges["rate"], r.Ranges["p99"]
		fmt.Fprintf(out, "  %-13s %-11s %d rounds: msg/s %s to %s, p99 %s to %s\n", r.Row, r.System, r.Rounds, grouped(rate[0]), grouped(rate[1]), millis(p99[0]), millis(p99[1]))
	}
}

// writeParts prints the shares of processor and device time, and the system calls and io_uring events per Produce
// request.
func writeParts(out io.Writer, all []*result) {
	for _, r := range all {
		for _, kind := range []struct {
			prefix, title string
			least         float64
			show          func(float64) string
		}{
			{figureShare, "CPU time in %", 0.01, func(v float64) string { return fixed(0)(100 * v) }},
			{figureClient, "the client's CPU time in %", 0.01, func(v float64) string { return fixed(0)(100 * v) }},
			{figureDevice, "the device's time in %", 0.01, func(v float64) string { return fixed(0)(100 * v) }},
			{"sys_", "system calls a request", 0.005, fixed(2)},
			{"ring_", "io_uring a request", 0.005, fixed(2)},
		} {
			var parts []string
			for _, name := range slices.SortedFunc(maps.Keys(r.Figures), func(a, b string) int { return cmp.Compare(r.Figures[b], r.Figures[a]) }) {
				if part, ok := strings.CutPrefix(name, kind.prefix); ok && name != "sys_per_req" && r.Figures[name] >= kind.least {
					parts = append(parts, part+" "+kind.show(r.Figures[name]))
				}
			}
			if len(parts) > 0 {
				fmt.Fprintf(out, "  %-13s %-11s %s: %s\n", r.Row, r.System, kind.title, strings.Join(parts, ", "))
			}
		}
	}
}

// writeCSV prints every figure as CSV.
func writeCSV(out io.Writer, all []*result) error {
	w := csv.NewWriter(out)
	_ = w.Write([]string{"row", "system", "disk", "figure", "median", "least", "most"}) // Error returns it
	for _, r := range all {
		for name, v := range r.Figures {
			text := func(v float64) string { return strconv.FormatFloat(v, 'g', 6, 64) }
			_ = w.Write([]string{r.Row, r.System, r.Disk, name, text(v), text(r.Ranges[name][0]), text(r.Ranges[name][1])})
		}
	}
	w.Flush()
	return w.Error()
}
