package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// The section on many cores runs a broker with the threads of a large machine. A small machine cannot show their rate, but it
// can show what a request costs each thread, and how often it crosses from one to another.
const (
	coresRow    = "cores" // its name in --rows
	coresLoops  = 16
	coresShards = 8
)

// coresLoads returns the loads of the section. Each has a partition on every shard.
func coresLoads() []*workload {
	return []*workload{
		{title: "one record a request, 128 connections", partitions: 64, args: raw(128, 1), size: recordSmall},
		{title: "the same, 8 in flight on 32 connections", partitions: 64, args: raw(32, 8), size: recordSmall},
		{title: "batches of 16 KiB, 5 in flight on 32", partitions: 64, args: raw(32, 5, "--batch", "16384"), size: recordLarge},
	}
}

// wantsCores reports whether the command line selects the section.
func (s *suite) wantsCores() bool {
	if len(s.opts.rows) > 0 {
		return slices.Contains(s.opts.rows, coresRow)
	}
	return !s.opts.quick && s.opts.kafka == ""
}

// runCores measures and prints the section, and writes it to cores.txt.
func (s *suite) runCores(ctx context.Context) error {
	if !s.wantsCores() {
		return nil
	}
	system := sysD2
	if s.opts.cluster {
		system = sysD2x3
	}
	var all []threadCosts
	for _, w := range coresLoads() {
		w.id, w.asItComes = coresRow, true
		c, err := s.measureThreads(ctx, newContender(w, system, s.opts.duration))
		if err != nil {
			return fmt.Errorf("%s, %s: %w", coresRow, w.title, err)
		}
		all = append(all, c)
	}
	var text strings.Builder
	writeThreadCosts(&text, system, all)
	writeCoreModel(&text, all)
	fmt.Print(text.String())
	return os.WriteFile(filepath.Join(s.opts.out, "cores.txt"), []byte(text.String()), 0o644)
}

// enlarge gives the nodes of a server the loops and shards of a large machine.
func enlarge(srv *server) (err error) {
	for _, n := range srv.nodes {
		n.AddArgs("--shards", strconv.Itoa(coresShards), "--ring-bytes", "256MiB")
		err = errors.Join(err, configure(n, fmt.Sprintf("num.network.threads=%d\n", coresLoops)))
	}
	return err
}

// measureThreads runs a load on a new server, and reads the threads of the first node in the middle of its window.
func (s *suite) measureThreads(ctx context.Context, p *contender) (c threadCosts, err error) {
	srv, err := s.serveWith(ctx, p.System, p.row, enlarge)
	if err != nil {
		return c, err
	}
	defer srv.close()
	var from, to threadSample
	t := s.trialOf(p, "bench")
	t.srv, t.sameReplicas = srv, false
	t.meanwhile = func(load *running) {
		if load.reached(ctx, load.opened) {
			from = sampleThreads(srv.nodes[0])
			sleep(ctx, t.window-progressEvery-2*settle)
			to = sampleThreads(srv.nodes[0])
		}
	}
	_, err = s.runTrial(ctx, t)
	if t.failed > 0 || t.result.void() {
		err = errors.Join(err, errors.New(strings.Join(t.result.Marks, "; ")))
	}
	if err = errors.Join(err, srv.nodes.Alive()); err != nil {
		return c, err
	}
	return costsBetween(p.row.title, from, to)
}

// writeThreadCosts prints what was measured.
func writeThreadCosts(w io.Writer, system string, all []threadCosts) {
	fmt.Fprintf(w, "\nmany cores: %s with %d event loops and %d shards on this machine; figures for each Produce request of one node\n", system, coresLoops, coresShards)
	fmt.Fprintf(w, "  %-41s %9s %9s %9s %9s %21s %7s %7s %8s %7s\n", "load", "requests", "all, us", "loops", "drivers", "busiest thread", "kicks", "posts", "wake-ups", "sleeps")
	for _, c := range all {
		fmt.Fprintf(w, "  %-41s %9.0f %9.1f %9.1f %9.1f %12s %5.1f us %7.3f %7.3f %8.3f %7.3f\n",
			c.load, c.requests, c.all, c.loops, c.drivers, c.busiestName, c.busiest, c.kicks, c.posts, c.wakeups, c.sleeps)
	}
	fmt.Fprintln(w, "  us: CPU time. wake-ups: system calls with which a thread woke a loop or a driver. sleeps: times that any thread blocked.\n"+
		"  A thread with the name of the program belongs to Go's scheduler, which moves goroutines between such threads.")
}
