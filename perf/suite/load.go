package main

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"millrace/tools/millrace/bench"
)

// progressEvery is the interval of the load generator's progress lines.
const progressEvery = 200 * time.Millisecond

// settle is the longest time at both ends of a window that is not measured.
const settle = 200 * time.Millisecond

// countFor is how long system calls are counted. Profiles are taken after that.
const countFor = 600 * time.Millisecond

// profileStart is the time that profiles take in addition to their duration.
const profileStart = 200 * time.Millisecond

// observed has the counters from the middle of a load's window, and the profiles from before it.
type observed struct {
	start, from, to sample // start is taken before the load
	counted         counted
	spent           spent
	void            []string // reasons why the run is invalid, apart from the load generator's report
}

// benchRun runs the load generator and reads the counters during its window. On a cluster it creates the topic first, and
// checks the replicas during and after the load.
func (s *suite) benchRun(ctx context.Context, srv *server, w *workload, verify bool, profile string, args ...string) (*bench.Report, *observed, error) {
	topic, err := topicOf(args)
	if err != nil {
		return nil, nil, err
	}
	args = slices.Concat([]string{"bench", "-b", srv.addr, "--warmup", seconds(s.beforeWindow(profile)), "-d", seconds(s.task.window)}, srv.access.args, args)
	if verify && !isNull(srv.system) {
		args = append(args, "--verify")
	}
	args = append(args, "-s", strconv.Itoa(w.size))
	return srv.replicated(ctx, topic, verify, func() (*bench.Report, *observed, error) {
		return s.observe(ctx, srv, s.bin("millrace"), profile, args...)
	})
}

// topicOf returns the topic that a load writes to, according to its arguments.
func topicOf(args []string) (t topicShape, err error) {
	t = topicShape{name: "bench", partitions: 1}
	for i := 0; i+1 < len(args); i++ {
		switch args[i] {
		case "-t":
			t.name = args[i+1]
		case "-p":
			t.partitions, err = strconv.Atoi(args[i+1])
		}
	}
	return t, err
}

// warmup returns how long the current load runs before it is profiled or measured.
func (s *suite) warmup() time.Duration { return max(s.opts.warmup, s.task.w.warmup) }

// beforeWindow returns how long the load runs before its window. Profiles and counts slow the broker down, so they are
// taken before the window.
func (s *suite) beforeWindow(profile string) time.Duration {
	if profile == "" {
		return s.warmup()
	}
	return s.warmup() + s.probes.takes + countFor + s.opts.probe + profileStart
}

func seconds(d time.Duration) string { return strconv.FormatFloat(d.Seconds(), 'f', -1, 64) }

// running is a load generator that runs.
type running struct {
	proc   *child
	begun  chan struct{} // closed when records are sent
	opened chan struct{} // closed when the window begins
	file   string        // path of the report
}

// reached waits for a phase of the load. It returns false if the load ends first.
func (l *running) reached(ctx context.Context, phase <-chan struct{}) bool {
	select {
	case <-phase:
		return true
	case <-l.proc.done:
	case <-ctx.Done():
	}
	return false
}

// launchLoad starts a load generator with the progress lines and the report of `millrace bench`.
func launchLoad(ctx context.Context, srv *server, program string, args ...string) (*running, error) {
	l := &running{begun: make(chan struct{}), opened: make(chan struct{}), file: filepath.Join(srv.dir, "report-"+strconv.FormatInt(time.Now().UnixNano(), 36)+".json")}
	args = append(args, "--progress", progressEvery.String(), "--json", l.file)
	if len(srv.nodes) > 0 {
		args = append(args, "--broker-pid", strconv.Itoa(srv.leader().proc.pid()))
	}
	var begin, open sync.Once
	watch := func(line string) {
		if !strings.Contains(line, "records/s") {
			return
		}
		begin.Do(func() { close(l.begun) })
		if !strings.Contains(line, "warm-up") {
			open.Do(func() { close(l.opened) })
		}
	}
	var err error
	l.proc, err = launch(ctx, "load", nil, watch, program, args...)
	return l, err
}

// report waits until the load ends. It may return a report together with an error.
func (l *running) report(ctx context.Context) (*bench.Report, error) {
	err := l.proc.wait(ctx)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	report, readErr := readReport(l.file)
	if readErr != nil {
		return nil, errors.Join(err, readErr)
	}
	return report, err
}

func readReport(file string) (*bench.Report, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	r := new(bench.Report)
	return r, json.Unmarshal(text, r)
}

// observe runs a load and reads the counters in the middle of its window. If profile is not empty, it takes profiles with
// this name before the window.
func (s *suite) observe(ctx context.Context, srv *server, program, profile string, args ...string) (*bench.Report, *observed, error) {
	o := &observed{start: srv.sample()}
	load, err := launchLoad(ctx, srv, program, args...)
	if err != nil {
		return nil, nil, err
	}
	draw := func() spent { return spent{} }
	var watching sync.WaitGroup
	watching.Go(func() {
		if profile != "" && load.reached(ctx, load.begun) {
			sleep(ctx, s.warmup()-progressEvery)
			o.counted = s.count(ctx, srv)
			draw = s.profile(ctx, srv, load.proc, profile, s.opts.probe)
		}
	})
	watching.Go(func() { // independent of the profiles, which may take longer than planned on a busy machine
		if load.reached(ctx, load.opened) {
			s.watch(ctx, srv, o)
		}
	})
	report, err := load.report(ctx)
	watching.Wait()
	o.spent = draw()
	if report == nil {
		return nil, nil, err
	}
	return report, o, err
}

// watch reads the counters at the beginning and the end of the measured time.
func (s *suite) watch(ctx context.Context, srv *server, o *observed) {
	margin := min(settle, s.task.window/10)
	sleep(ctx, margin)
	o.from = srv.sample()
	sleep(ctx, s.task.window-progressEvery-2*margin)
	o.to = srv.sample()
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
