package main

import (
	"bufio"
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"millrace/tools/millrace/machine"
)

// sample has the values of all counters at one time. Figures are computed from two samples.
type sample struct {
	at      time.Time
	nodes   []nodeSample
	metrics map[string]float64 // Millrace's metrics, summed over nodes and labels except for the API
	sectors float64            // sectors written to the device
	flushes float64            // flushes of the device
	cpu     machine.Ticks
}

// nodeSample has the counters of one broker.
type nodeSample struct {
	metrics map[string]float64
	seconds float64 // processor time
	workers int     // kernel worker threads of io_uring
	rss     float64
}

func (srv *server) sample() sample {
	s := sample{at: time.Now(), metrics: map[string]float64{}, nodes: make([]nodeSample, len(srv.nodes))}
	for i, n := range srv.nodes {
		s.nodes[i].seconds = n.Child().CPU().Seconds()
	}
	s.cpu = machine.CPUTicks()
	for i, n := range srv.nodes {
		nd := &s.nodes[i]
		nd.metrics = map[string]float64{}
		if n.Admin != "" {
			if page, err := n.Get("/metrics", 2*time.Second); err == nil {
				nd.metrics = parseMetrics(page)
			}
		}
		for name, v := range nd.metrics {
			s.metrics[name] += v
		}
		memory, _, _ := machine.ProcessMemory(n.Child().PID()) // Alive reports brokers that have exited
		nd.workers, nd.rss = ringWorkers(n.Child().PID()), float64(memory)
	}
	s.sectors, s.flushes = deviceCounters(srv.dir)
	return s
}

// most returns the maximum of a figure over all nodes.
func (s *sample) most(figure func(nodeSample) float64) (v float64) {
	for _, n := range s.nodes {
		v = max(v, figure(n))
	}
	return v
}

// rss returns the memory of the node that uses most, in bytes.
func (s *sample) rss() float64 { return s.most(func(n nodeSample) float64 { return n.rss }) }

// parseMetrics parses metrics and sums them over their labels, except for requests, which are kept by API, and buckets of
// histograms.
func parseMetrics(page []byte) map[string]float64 {
	m := map[string]float64{}
	lines := bufio.NewScanner(bytes.NewReader(page))
	for lines.Scan() {
		line := lines.Text()
		at := strings.LastIndexByte(line, ' ')
		if at < 0 || strings.HasPrefix(line, "#") {
			continue
		}
		name := line[:at]
		value, err := strconv.ParseFloat(line[at+1:], 64)
		if err != nil {
			continue
		}
		if base, _, labels := strings.Cut(name, "{"); labels && base != "millrace_requests_total" && !strings.HasSuffix(base, "_bucket") {
			name = base
		}
		m[name] += value
	}
	return m
}

// deviceCounters returns the sectors written and the flushes since the machine's start; 0 if dir is not on a block
// device.
func deviceCounters(dir string) (sectors, flushes float64) {
	d, err := machine.Device(dir)
	if err != nil {
		return 0, 0
	}
	text, err := os.ReadFile(filepath.Join(d, "stat"))
	if err != nil {
		return 0, 0
	}
	const written, flushed = 6, 15 // fields of Documentation/block/stat.rst
	fields := strings.Fields(string(text))
	if len(fields) > written {
		sectors, _ = strconv.ParseFloat(fields[written], 64)
	}
	if len(fields) > flushed {
		flushes, _ = strconv.ParseFloat(fields[flushed], 64)
	}
	return sectors, flushes
}

// ringWorkers returns the number of a process's kernel threads for io_uring.
func ringWorkers(pid int) (n int) {
	names, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/comm", pid))
	for _, name := range names {
		if text, err := os.ReadFile(name); err == nil && strings.HasPrefix(string(text), "iou-wrk") {
			n++
		}
	}
	return n
}
