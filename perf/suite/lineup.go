package main

import (
	"slices"
	"strings"
)

// lineUp returns the contenders of the profile, in the order of the first round.
func (s *suite) lineUp() (all []*contender) {
	if s.opts.cluster {
		return s.clusterLineUp()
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
		add := func(system, disk string) {
			p := newContender(w, system, max(s.opts.duration, w.window))
			if p.disk = disk; !s.opts.every && (!w.main || disk != diskOwn) {
				p.roundsMax = 1
			}
			if w.id == soakID && s.opts.soak > 0 {
				p.window = s.opts.soak
			}
			all = append(all, p)
		}
		for _, system := range systems {
			if s.asked(system) {
				add(system, diskOwn)
			}
		}
		if w.main && s.loop != nil {
			add(sysD2, diskLoop)
		}
	}
	return all
}

// clusterLineUp returns the rows of clusters, with the rows of single brokers to which they are compared.
func (s *suite) clusterLineUp() (all []*contender) {
	for _, w := range clusterWorkloads() {
		add := func(row *workload, systems ...string) {
			for _, system := range systems {
				p := newContender(row, system, s.opts.duration)
				if s.opts.windows && w.window > 0 {
					p.window = w.window
				}
				if !s.opts.roundsSaid || w.once {
					p.roundsMax = w.rounds
				}
				if s.wanted(w) && s.asked(system) {
					all = append(all, p)
				}
			}
		}
		if s.opts.kafka != "" {
			add(w, sysD2x3, sysKafka1x3)
			continue
		}
		if w.beside != "" {
			add(profileRow(w.beside), sysNull, sysD2)
		}
		add(w, w.systems...)
		if w.beside != "" && slices.Contains(s.opts.systems, sysCachedx3) {
			add(w, sysCachedx3)
		}
	}
	return all
}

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
