package main

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"millrace/internal/testkit/process"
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

func seconds(d time.Duration) string { return strconv.FormatFloat(d.Seconds(), 'f', -1, 64) }

// running is a load generator that runs.
type running struct {
	proc   *process.Child
	begun  chan struct{} // closed when records are sent
	opened chan struct{} // closed when the window begins
	file   string        // path of the report
}

// reached waits for a phase of the load. It returns false if the load ends first.
func (l *running) reached(ctx context.Context, phase <-chan struct{}) bool {
	select {
	case <-phase:
		return true
	case <-l.proc.Done():
	case <-ctx.Done():
	}
	return false
}

// reports counts the report files, so that loads that start at the same time have different ones.
var reports atomic.Int64

// launchLoad starts a load generator with the progress lines and the report of `millrace bench`.
func launchLoad(srv *server, program string, args ...string) (*running, error) {
	l := &running{begun: make(chan struct{}), opened: make(chan struct{}), file: filepath.Join(srv.dir, "report-"+strconv.FormatInt(reports.Add(1), 10)+".json")}
	args = append(args, "--progress", progressEvery.String(), "--json", l.file)
	if len(srv.nodes) > 0 {
		args = append(args, "--broker-pid", strconv.Itoa(srv.leader().Child().PID()))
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
	l.proc, err = process.Spawn(nil, watch, program, args...)
	return l, err
}

// report waits until the load ends. It may return a report together with an error.
func (l *running) report(ctx context.Context) (*bench.Report, error) {
	err := l.proc.Wait(ctx)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	report := new(bench.Report)
	if readErr := readJSON(l.file, report); readErr != nil {
		return nil, errors.Join(err, readErr)
	}
	return report, err
}

// whileRunning calls work during the measured time of a load, which it then ends. command has the name of a load generator and its arguments.
func (s *suite) whileRunning(ctx context.Context, srv *server, command []string, work func() error) (*bench.Report, error) {
	load, err := launchLoad(srv, s.bin(command[0]), command[1:]...)
	if err != nil {
		return nil, err
	}
	err = errors.New("a load ended before its measured time")
	if load.reached(ctx, load.opened) {
		err = work()
	}
	load.proc.Signal(syscall.SIGTERM)
	rep, loadErr := load.report(ctx)
	if rep == nil || rep.Verify != nil && !rep.Verify.OK {
		return nil, errors.Join(err, loadErr)
	}
	return rep, err
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// benchReport runs `millrace bench` without observing it. It may return a report together with an error.
func (s *suite) benchReport(ctx context.Context, srv *server, args ...string) (*bench.Report, error) {
	load, err := launchLoad(srv, s.bin("millrace"), slices.Concat([]string{"bench", "-b", srv.addr, "--explain=false"}, srv.access.args, args)...)
	if err != nil {
		return nil, err
	}
	return load.report(ctx)
}
