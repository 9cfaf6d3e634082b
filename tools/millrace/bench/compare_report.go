package bench

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"millrace/internal/printable"
	"millrace/tools/millrace/bench/method"
)

// Comparison is the result of Compare. Its JSON form is stable: fields are added, never renamed.
type Comparison struct {
	Sides [2]Side `json:"clusters"`
	// Rate and Latency divide the first cluster's figures by the second one's. Latency is about the median.
	Rate     method.Ratio `json:"rate_ratio"`
	Latency  method.Ratio `json:"latency_ratio"`
	Verdict  string       `json:"verdict"` // of the rate: first, second or undecided
	Caveats  []string     `json:"caveats,omitempty"`
	Settings Settings     `json:"settings"` // of a slice
	Machine  Machine      `json:"machine"`
	Started  time.Time    `json:"started"`
}

// Side has the figures of one cluster.
type Side struct {
	Address  string        `json:"address"`
	Promise  string        `json:"promise"` // flushed or cached; empty if unknown
	Replicas int16         `json:"replicas"`
	Warmup   method.Warmup `json:"warmup"`
	Slices   []*Report     `json:"slices"`
	Stalls   int           `json:"stalls,omitempty"` // slices that acknowledged nothing, and were repeated
	Limit    *Limit        `json:"limit,omitempty"`
	// Unflushed says why the cluster could not be made to flush between its slices.
	Unflushed string `json:"unflushed,omitempty"`
}

// The verdicts.
const (
	firstWins  = "first"
	secondWins = "second"
	undecided  = "undecided"
)

// margin is the least factor that decides. Two equal brokers can differ by a few per cent for a whole run, through the places of their
// files and threads.
const margin = 1.05

// spreadMax is the factor between the rates of two slices from which on one of them counts as disturbed.
const spreadMax = 2

func (s *Side) add(r *Report) { s.Promise, s.Slices = r.Promise, append(s.Slices, r) }

// A figure is one number of a slice.
type figure func(*Report) float64

func rateOf(r *Report) float64 { return r.PerSecond }
func p50Of(r *Report) float64  { return float64(r.Latency.P50) }

func (s *Side) values(f figure) (all []float64) {
	for _, r := range s.Slices {
		all = append(all, f(r))
	}
	return all
}

func (s *Side) median(f figure) float64 { return method.Middle(s.values(f)) }

// larger returns which cluster has the larger figure.
func larger(r method.Ratio) string {
	switch {
	case r.Low > margin:
		return firstWins
	case r.High < 1/margin:
		return secondWins
	}
	return undecided
}

// conclude sets the ratios, the verdict and the caveats.
func (c *Comparison) conclude() {
	a, b := &c.Sides[0], &c.Sides[1]
	c.Rate, c.Latency = method.RatioOf(a.values(rateOf), b.values(rateOf)), method.RatioOf(a.values(p50Of), b.values(p50Of))
	c.Verdict = larger(c.Rate)
	caveat := func(applies bool, format string, args ...any) {
		if applies {
			c.Caveats = append(c.Caveats, fmt.Sprintf(format, args...))
		}
	}
	caveat(a.Promise != b.Promise && a.Promise != "" && b.Promise != "", "The promises differ. With --flush both clusters flush, and with --write-caching both cache.")
	caveat(a.Replicas != b.Replicas, "The numbers of replicas differ. --replication-factor makes them equal.")
	for _, s := range c.Sides {
		rates := s.values(rateOf)
		caveat(slices.Max(rates) > spreadMax*slices.Min(rates), "The slices of %s range from %s to %s records/s. Other work may have used its disks or cores, or --duration is too short.",
			s.Address, thousands(slices.Min(rates)), thousands(slices.Max(rates)))
		caveat(s.Unflushed != "", "%s did not flush after its slices (%s). If the clusters share disks, its late writes slowed the other one.", s.Address, printable.Escape(s.Unflushed))
		caveat(s.Stalls > 0, "%s acknowledged nothing in %d slice(s). Those were repeated, which favours it.", s.Address, s.Stalls)
		caveat(s.Warmup.Capped, "%s was still improving at the end of its warm-up. Raise --warmup.", s.Address)
		caveat(len(s.Slices[len(s.Slices)-1].OutOfSync) > 0, "%s had replicas that were not in sync, and did not wait for them.", s.Address)
		caveat(s.Limit != nil && s.Limit.Cause == CauseClient, "This program, or the machine that it runs on, limited the rate of %s.", s.Address)
	}
	caveat(c.Settings.Raw, "The batches have a fixed size. A real producer enlarges them while its broker is slow, which helps the slower cluster.")
}

// WriteText prints the comparison for people.
func (c *Comparison) WriteText(w io.Writer) error {
	var b strings.Builder
	table := tabwriter.NewWriter(&b, 0, 4, 3, ' ', 0)
	row := func(name string, cell func(*Side) string) {
		fmt.Fprintf(table, "%s\t%s\t%s\n", name, cell(&c.Sides[0]), cell(&c.Sides[1]))
	}
	medians := func(name string, f figure, show func(float64) string) {
		if c.Sides[0].median(f)+c.Sides[1].median(f) > 0 {
			row(name, func(s *Side) string {
				if s.median(f) == 0 {
					return "-"
				}
				return show(s.median(f))
			})
		}
	}
	duration, decimal := func(us float64) string { return micros(int64(us)) }, func(v float64) string { return fmt.Sprintf("%.2f", v) }
	row("", func(s *Side) string { return s.Address })
	row("records are", func(s *Side) string { return cmp.Or(s.Promise, "not known") })
	row("replicas", func(s *Side) string { return fmt.Sprint(s.Replicas) })
	row("warm-up", func(s *Side) string { return fmt.Sprintf("%.0f s", s.Warmup.Seconds) })
	medians("records/s", rateOf, thousands)
	medians("MB/s of keys and values", func(r *Report) float64 { return r.MBPerSec }, decimal)
	medians("bytes of a batch", func(r *Report) float64 { return r.MeanBatchBytes }, thousands)
	medians("latency p50", p50Of, duration)
	medians("latency p99", func(r *Report) float64 { return float64(r.Latency.P99) }, duration)
	medians("cores of this program", func(r *Report) float64 { return r.CPU.ClientCores }, decimal)
	medians("broker's CPU us a record", func(r *Report) float64 { return r.CPU.BrokerPerMillion }, decimal)
	_ = table.Flush() // a Builder does not fail
	fmt.Fprintf(&b, "\nMedians of %d slices each, with %d partition(s).\n", Rounds, c.Settings.Partitions)
	fmt.Fprintf(&b, "Rate: %s.\nLatency: %s.\n", c.sentence(c.Rate, moreRecords), c.sentence(c.Latency, longerWait))
	for _, s := range c.Sides {
		if s.Limit != nil {
			fmt.Fprintf(&b, "Limit of %s: %s (%s).\n", s.Address, s.Limit.What, printable.Escape(s.Limit.Because))
		}
	}
	for _, caveat := range c.Caveats {
		fmt.Fprintln(&b, caveat)
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// What the cluster with the larger figure does.
const (
	moreRecords = "takes %.2f times as many records"
	longerWait  = "needs %.2f times as long"
)

// sentence names the cluster with the larger figure.
func (c *Comparison) sentence(r method.Ratio, has string) string {
	side := &c.Sides[0]
	switch larger(r) {
	case undecided:
		return fmt.Sprintf("%s (the first has %.2f to %.2f times the second's)", undecided, r.Low, r.High)
	case secondWins:
		side, r = &c.Sides[1], method.Ratio{Median: 1 / r.Median, Low: 1 / r.High, High: 1 / r.Low}
	}
	return fmt.Sprintf("%s "+has+" (%.2f to %.2f)", side.Address, r.Median, r.Low, r.High)
}
