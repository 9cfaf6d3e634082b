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
	"sync"

	"millrace/tools/millrace/bench"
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
		{title: "one record a request, 128 connections", args: raw(128, 1, "-p", "64"), size: recordSmall},
		{title: "the same, 8 in flight on 32 connections", args: raw(32, 8, "-p", "64"), size: recordSmall},
		{title: "batches of 16 KiB, 5 in flight on 32", args: raw(32, 5, "-p", "64", "--batch", "16384"), size: recordLarge},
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
		s.task = task{w: w, system: system, disk: diskOwn, window: s.opts.duration}
		c, err := s.measureThreads(ctx)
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

// serveLarge starts the system of the current task with the loops and shards of a large machine.
func (s *suite) serveLarge(ctx context.Context, srv *server) error {
	if err := s.prepare(ctx, srv, s.task.w); err != nil {
		return err
	}
	for _, n := range srv.nodes {
		config := filepath.Join(n.dir, "cores.properties")
		if err := os.WriteFile(config, fmt.Appendf(nil, "num.network.threads=%d\n", coresLoops), 0o600); err != nil {
			return err
		}
		n.args = append(n.args, "--config", config, "--shards", strconv.Itoa(coresShards), "--ring-bytes", "256MiB")
	}
	return srv.start(ctx)
}

// measureThreads runs the current task on a new server.
func (s *suite) measureThreads(ctx context.Context) (c threadCosts, err error) {
	w, srv := s.task.w, &server{system: s.task.system}
	if srv.dir, err = scratch(s.dataBase()); err != nil {
		return c, err
	}
	defer srv.close()
	if err := s.serveLarge(ctx, srv); err != nil {
		return c, err
	}
	topic, err := topicOf(w.args)
	if err != nil {
		return c, err
	}
	var from, to threadSample
	_, _, err = srv.replicated(ctx, topic, false, func() (report *bench.Report, _ *observed, err error) {
		report, from, to, err = s.loadThreads(ctx, srv)
		return report, nil, err
	})
	if err = errors.Join(err, srv.alive()); err != nil {
		return c, err
	}
	return costsBetween(w.title, from, to)
}

// loadThreads runs the load, and reads the threads of the first node in the middle of its window.
func (s *suite) loadThreads(ctx context.Context, srv *server) (report *bench.Report, from, to threadSample, err error) {
	w := s.task.w
	args := []string{"bench", "-b", srv.addr, "--warmup", seconds(s.warmup()), "-d", seconds(s.task.window), "--verify", "-s", strconv.Itoa(w.size)}
	load, err := launchLoad(ctx, srv, s.bin("millrace"), append(args, w.args...)...)
	if err != nil {
		return nil, from, to, err
	}
	var watching sync.WaitGroup
	watching.Go(func() {
		if load.reached(ctx, load.opened) {
			from = sampleThreads(srv.nodes[0])
			sleep(ctx, s.task.window-progressEvery-2*settle)
			to = sampleThreads(srv.nodes[0])
		}
	})
	report, err = load.report(ctx)
	watching.Wait()
	return report, from, to, err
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
