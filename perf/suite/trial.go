package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"millrace/tools/millrace/bench"
)

// trial is one run of a row's load on one system.
type trial struct {
	*contender
	leadIn, window time.Duration
	verify         bool                // read the acknowledged records back
	sameReplicas   bool                // compare the replicas afterwards
	explain        bool                // the load generator looks for the limit
	profile        string              // name of the profiles that are taken during the lead-in; "" for none
	meanwhile      func(load *running) // runs beside the load, and the trial waits for it; may be nil

	result *result
	acked  int64 // records that were written, including those of the lead-in
}

// inRounds runs all entries in each round, for as long as more reports true. Every second round has the reverse order, so that a
// drift of the machine favours no entry.
func inRounds[T any](entries []T, more func(round int) bool, run func(round int, entry T) error) error {
	order := slices.Clone(entries)
	for round := 0; more(round); round++ {
		for _, entry := range order {
			if err := run(round, entry); err != nil {
				return err
			}
		}
		slices.Reverse(order)
	}
	return nil
}

// trialOf returns a verified trial with the times of the current task, which takes profiles if the round does.
func (s *suite) trialOf(srv *server, w *workload, r *result, topic string) *trial {
	profile := s.profileName(w, srv.system)
	return &trial{
		contender: &contender{row: w, srv: srv, topics: []string{topic}}, result: r,
		leadIn: s.beforeWindow(profile), window: s.task.window, verify: !isNull(srv.system), sameReplicas: true, profile: profile,
	}
}

// command returns the load generator of a trial and its arguments.
func (t *trial) command() []string {
	w := t.row
	args := slices.Concat(w.args, []string{"-b", t.srv.addr, "-t", t.topic(), "-s", strconv.Itoa(w.size), "-w", t.leadIn.String(), "-d", t.window.String()})
	if w.generator != nil {
		return slices.Concat(w.generator, args)
	}
	if w.partitions > 0 {
		args = append(args, "-p", strconv.Itoa(w.partitions))
	}
	if w.producers > 0 {
		args = append(args, "-c", strconv.Itoa(w.producers*max(1, len(t.srv.nodes))))
	}
	return slices.Concat([]string{"millrace", "bench", fmt.Sprint("--verify=", t.verify), fmt.Sprint("--explain=", t.explain)}, t.srv.access.args, args)
}

// generate runs the load generator of a trial with more arguments, and sets the figures of its result. Failed or lost records are
// marks of the result, not errors. On a cluster it creates the topic first, and watches the replicas.
func (s *suite) generate(ctx context.Context, t *trial, more ...string) (*bench.Report, error) {
	rep, o, err := t.srv.replicated(ctx, topicShape{t.topic(), max(1, t.row.partitions)}, t.sameReplicas, func() (*bench.Report, *observed, error) {
		return s.observe(ctx, t, append(t.command(), more...))
	})
	if rep == nil {
		return nil, err
	}
	if marked := rep.Failed > 0 || rep.Verify != nil && !rep.Verify.OK; err != nil && !marked {
		return nil, err
	}
	if len(t.srv.nodes) == 0 || rep.Mode == bench.Consume && t.row.generator == nil { // the counters need local brokers and a whole window
		t.result.bookReport(rep)
	} else {
		t.result.book(t.row, t.srv, rep, o)
	}
	t.acked = rep.Acked
	t.failed += rep.Failed
	return rep, nil
}

// observe runs a load, takes the profiles of its trial, and reads the counters in the middle of its window.
func (s *suite) observe(ctx context.Context, t *trial, command []string) (*bench.Report, *observed, error) {
	o := &observed{start: t.srv.sample()}
	load, err := launchLoad(t.srv, s.bin(command[0]), command[1:]...)
	if err != nil {
		return nil, nil, err
	}
	draw := func() spent { return spent{} }
	var watching sync.WaitGroup
	watching.Go(func() {
		if t.profile != "" && load.reached(ctx, load.begun) {
			sleep(ctx, s.warmup()-progressEvery)
			o.counted = s.count(ctx, t.srv)
			draw = s.profile(ctx, t.srv, load.proc, t.profile, s.opts.probe)
		}
	})
	watching.Go(func() { // independent of the profiles, which may take longer than planned on a busy machine
		if load.reached(ctx, load.opened) {
			margin := min(settle, t.window/10)
			sleep(ctx, margin)
			o.from = t.srv.sample()
			sleep(ctx, t.window-progressEvery-2*margin)
			o.to = t.srv.sample()
		}
	})
	if t.meanwhile != nil {
		watching.Go(func() { t.meanwhile(load) })
	}
	report, err := load.report(ctx)
	watching.Wait()
	o.spent = draw()
	return report, o, err
}
