package telemetry

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"time"
)

// seriesMax limits the metrics of one subscription.
const seriesMax = 500

// totals has the aggregated values of all clients.
type totals struct {
	series  map[string]map[string]*series // by subscription and metric
	dropped uint64                        // values beyond seriesMax
}

// series is one metric of one subscription.
type series struct {
	counts bool
	total  float64 // of a counter
	// Gauges are aggregated per interval. The previous interval is reported.
	now, before window
	until       time.Time // end of now
}

type window struct {
	sum, most float64
	n         int
}

func newTotals() totals { return totals{series: map[string]map[string]*series{}} }

// keep removes the series of deleted subscriptions.
func (t *totals) keep(all []Subscription) {
	maps.DeleteFunc(t.series, func(name string, _ map[string]*series) bool {
		return !slices.ContainsFunc(all, func(s Subscription) bool { return s.Name == name })
	})
}

func (t *totals) add(to *Subscription, p *point, now time.Time) {
	metrics := t.series[to.Name]
	if metrics == nil {
		metrics = map[string]*series{}
		t.series[to.Name] = metrics
	}
	s := metrics[p.metric]
	if s == nil {
		if len(metrics) == seriesMax {
			t.dropped++
			return
		}
		s = &series{counts: p.counts, until: now.Add(to.Interval)}
		metrics[p.metric] = s
	}
	if s.counts != p.counts {
		t.dropped++ // clients disagree whether it is a counter
		return
	}
	if s.counts {
		s.total += p.value
		return
	}
	if !now.Before(s.until) {
		s.before, s.now, s.until = s.now, window{}, now.Add(to.Interval)
	}
	if s.now.n == 0 || p.value > s.now.most {
		s.now.most = p.value
	}
	s.now.sum += p.value
	s.now.n++
}

// WriteTo writes the Receiver's own metrics in Prometheus' text format. head writes the HELP and TYPE lines of a
// metric.
func (r *Receiver) WriteTo(w io.Writer, head func(name, help string)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	head("client_telemetry_instances", "Clients that have recently requested their subscriptions or pushed metrics.")
	fmt.Fprintf(w, "millrace_client_telemetry_instances %d\n", len(r.clients))
	head("client_telemetry_dropped_total", "Values pushed by clients that were dropped: a subscription has 500 metrics at most.")
	fmt.Fprintf(w, "millrace_client_telemetry_dropped_total %d\n", r.totals.dropped)
}

// WriteSeries is like WriteTo for the values that clients have pushed. label escapes the value of a label.
func (r *Receiver) WriteSeries(w io.Writer, head func(name, help string), label func(string) string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	head("client_metric_total", "Counters that clients pushed, summed over all clients of a subscription.")
	r.totals.each(func(subscription, metric string, s *series) {
		if s.counts {
			fmt.Fprintf(w, "millrace_client_metric_total{subscription=\"%s\",metric=%q} %g\n", label(subscription), metric, s.total)
		}
	})
	head("client_metric", "Other values that clients pushed in the last interval of a subscription: the mean over all clients, and the maximum.")
	r.totals.each(func(subscription, metric string, s *series) {
		shown := s.before
		if shown.n == 0 {
			shown = s.now // the first interval
		}
		if !s.counts && shown.n > 0 {
			fmt.Fprintf(w, "millrace_client_metric{subscription=\"%s\",metric=%q,of=\"mean\"} %g\n", label(subscription), metric, shown.sum/float64(shown.n))
			fmt.Fprintf(w, "millrace_client_metric{subscription=\"%s\",metric=%q,of=\"max\"} %g\n", label(subscription), metric, shown.most)
		}
	})
}

func (t *totals) each(f func(subscription, metric string, s *series)) {
	for _, subscription := range slices.Sorted(maps.Keys(t.series)) {
		metrics := t.series[subscription]
		for _, metric := range slices.Sorted(maps.Keys(metrics)) {
			f(subscription, metric, metrics[metric])
		}
	}
}
