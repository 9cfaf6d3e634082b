package main

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// task is one row on one system and one disk.
type task struct {
	w      *workload
	system string
	disk   string
	window time.Duration
	rounds int // 0 means the same as for other tasks
}

func (s *suite) tasks() (all []task) {
	if s.opts.cluster {
		return s.clusterTasks()
	}
	for _, w := range workloads() {
		if !s.wanted(w) {
			continue
		}
		systems := w.systems
		if s.opts.kafka != "" {
			systems = []string{sysD2, sysKafka1}
		}
		if w.large && slices.Contains(s.opts.systems, sysD2Log) {
			systems = append(slices.Clone(systems), sysD2Log)
		}
		window := max(s.opts.duration, w.window)
		if w.id == soakID && s.opts.soak > 0 {
			window = s.opts.soak
		}
		for _, system := range systems {
			if s.asked(system) {
				all = append(all, task{w: w, system: system, disk: diskOwn, window: window})
			}
		}
		if w.main && s.loop != nil {
			all = append(all, task{w: w, system: sysD2, disk: diskLoop, window: window})
		}
	}
	return all
}

// clusterTasks returns the rows of clusters, with the rows of single brokers to which they are compared.
func (s *suite) clusterTasks() (all []task) {
	single := map[string]*workload{}
	for _, w := range workloads() {
		single[w.id] = w
	}
	for _, w := range clusterWorkloads() {
		if !s.wanted(w) {
			continue
		}
		t := task{w: w, disk: diskOwn, window: s.opts.duration, rounds: w.rounds}
		if s.opts.windows && w.window > 0 {
			t.window = w.window
		}
		if s.opts.roundsSaid && !w.once {
			t.rounds = 0
		}
		systems := w.systems
		if s.opts.kafka != "" {
			systems = []string{sysD2x3, sysKafka1x3}
		} else if w.beside != "" {
			for _, system := range []string{sysNull, sysD2} {
				one := t
				one.w, one.system = single[w.beside], system
				if s.asked(system) {
					all = append(all, one)
				}
			}
		}
		for _, t.system = range systems {
			if s.asked(t.system) {
				all = append(all, t)
			}
		}
	}
	return all
}

// again reports whether a full run has the task in all rounds.
func (t task) again() bool { return t.w.main && t.disk == diskOwn }

// asked reports whether the command line selects a system.
func (s *suite) asked(system string) bool {
	return len(s.opts.systems) == 0 || slices.Contains(s.opts.systems, system)
}

// matches reports whether a name of --rows selects a row. A name that ends with * is a prefix.
func matches(id, name string) bool {
	prefix, star := strings.CutSuffix(name, "*")
	return name == id || star && strings.HasPrefix(id, prefix)
}

// wanted reports whether the command line selects a row. Only operations run on Kafka here: its rates mean nothing without
// the warm-up of a comparison.
func (s *suite) wanted(w *workload) bool {
	if s.opts.kafka != "" && (!w.once || w.bare) {
		return false
	}
	if len(s.opts.rows) > 0 {
		return slices.ContainsFunc(s.opts.rows, func(name string) bool { return matches(w.id, name) })
	}
	return w.quick || !s.opts.quick
}

// line describes the result of a task in one line.
func (t task) line(r *result) string {
	line := fmt.Sprintf("  %-13s %-11s", t.w.id, t.system)
	if t.disk != diskOwn {
		line += " " + t.disk
	}
	switch {
	case len(r.Errors) > 0:
		line += " " + r.Errors[0]
	case t.w.once:
		line += operationLine(r)
	default:
		line += fmt.Sprintf(" %11s msg/s %8.1f MB/s", grouped(r.get("rate")), r.get("mb"))
		if r.get("p50") > 0 {
			line += fmt.Sprintf("  p50 %8s  p99 %8s", millis(r.get("p50")), millis(r.get("p99")))
		}
		line += fmt.Sprintf("  broker %.2f cores", r.get("broker_cores"))
	}
	for _, m := range r.Marks {
		line += "  ! " + m
	}
	return line
}
