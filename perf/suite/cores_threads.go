package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"millrace/internal/testkit/process"
)

// thread has the counters of one thread of a broker.
type thread struct {
	name   string
	micros float64 // CPU time
	sleeps float64 // voluntary context switches
}

// threadSample has the counters of one node and of its threads, by thread id.
type threadSample struct {
	metrics map[string]float64
	threads map[string]thread
}

func sampleThreads(n *process.Process) threadSample {
	page, _ := n.Get("/metrics", 2*time.Second) // costsBetween reports that no request was counted
	return threadSample{parseMetrics(page), readThreads(n.Child().PID())}
}

// readThreads reads the threads of a process. The first field of schedstat is the CPU time in nanoseconds
// (Documentation/scheduler/sched-stats.rst).
func readThreads(pid int) map[string]thread {
	threads := map[string]thread{}
	dirs, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", pid)) // fails only for a malformed pattern
	for _, dir := range dirs {
		times, timesErr := os.ReadFile(filepath.Join(dir, "schedstat"))
		status, statusErr := os.ReadFile(filepath.Join(dir, "status"))
		if timesErr != nil || statusErr != nil {
			continue // the thread has ended
		}
		var t thread
		nanos, _, _ := strings.Cut(string(times), " ")
		t.micros, _ = strconv.ParseFloat(nanos, 64)
		t.micros /= 1000
		for line := range strings.Lines(string(status)) {
			switch name, value, _ := strings.Cut(strings.TrimSpace(line), ":\t"); name {
			case "Name":
				t.name = value
			case "voluntary_ctxt_switches":
				t.sleeps, _ = strconv.ParseFloat(value, 64)
			}
		}
		threads[filepath.Base(dir)] = t
	}
	return threads
}

// threadCosts are the costs of one Produce request. Times are CPU time in microseconds.
type threadCosts struct {
	load     string
	requests float64 // measured

	all, loops, drivers        float64 // of all threads, and of those of a kind together
	busiestLoop, busiestDriver float64
	busiest                    float64 // of any thread
	busiestName                string

	kicks, posts, wakeups, sleeps float64
}

// costsBetween divides what happened between two samples by the requests.
func costsBetween(load string, from, to threadSample) (threadCosts, error) {
	grown := func(metric string) float64 { return to.metrics[metric] - from.metrics[metric] }
	n := grown(metricProduce)
	if n <= 0 || len(from.metrics) == 0 || len(to.threads) == 0 {
		return threadCosts{}, errors.New("no request was counted, or /proc has no schedstat")
	}
	c := threadCosts{
		load: load, requests: n, kicks: grown("millrace_driver_kicks_total") / n, posts: grown("millrace_loop_posts_total") / n,
		wakeups: (grown("millrace_loop_wakeups_total") + grown("millrace_driver_wakeups_total")) / n,
	}
	for id, t := range to.threads {
		micros := (t.micros - from.threads[id].micros) / n
		c.all += micros
		c.sleeps += (t.sleeps - from.threads[id].sleeps) / n
		switch {
		case strings.HasPrefix(t.name, "loop-"):
			c.loops, c.busiestLoop = c.loops+micros, max(c.busiestLoop, micros)
		case strings.HasPrefix(t.name, "driver-"):
			c.drivers, c.busiestDriver = c.drivers+micros, max(c.busiestDriver, micros)
		}
		if micros > c.busiest {
			c.busiest, c.busiestName = micros, t.name
		}
	}
	return c, nil
}
