package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"millrace/internal/testkit/process"
)

// probes has the features of perf that this machine supports.
type probes struct {
	perf     string        // path; "" if perf is not installed
	syscalls bool          // tracepoint raw_syscalls:sys_enter
	punts    bool          // tracepoint io_uring:io_uring_queue_async_work
	rings    []string      // other tracepoints of io_uring in this kernel
	takes    time.Duration // time that perf needs to start and to stop
	missing  []string
}

const (
	eventSyscalls = "raw_syscalls:sys_enter"
	eventRing     = "io_uring:io_uring_"
	eventPunts    = eventRing + "queue_async_work"
	// Writes that the kernel passes to a worker thread (IORING_OP_WRITEV, WRITE_FIXED, WRITE). Flushes always run on one.
	puntFilter = "opcode == 2 || opcode == 5 || opcode == 23"
)

// eventsCalls has the system calls of brokers, which are counted separately. The Go runtime uses nanosleep.
var eventsCalls = func() (events []string) {
	for _, name := range []string{"read", "readv", "recvfrom", "write", "sendto", "sendmsg", "sendfile64", "epoll_pwait", "epoll_ctl", "io_uring_enter", "pwrite64", "pwritev2", "fdatasync", "futex", "nanosleep", "sched_yield", "fallocate", "fadvise64"} {
		events = append(events, "syscalls:sys_enter_"+name)
	}
	return events
}()

func findProbes(ctx context.Context) *probes {
	p := &probes{}
	path, err := exec.LookPath("perf")
	if err != nil {
		p.missing = append(p.missing, "perf is not installed (Debian: apt-get install linux-perf): no syscall counts, no kernel workers, no flame graphs")
		return p
	}
	p.perf = path
	p.syscalls = p.counts(ctx, eventSyscalls, "")
	if !p.syscalls {
		p.missing = append(p.missing, "perf cannot read "+eventSyscalls+": run as root with tracefs (mount -t tracefs none /sys/kernel/tracing)")
	}
	p.punts = p.counts(ctx, eventPunts, puntFilter)
	if !p.punts {
		p.missing = append(p.missing, "perf cannot read "+eventPunts+": run as root, kernel 5.15 or later with tracefs")
	}
	if out, err := exec.CommandContext(ctx, p.perf, "stat", "-x,", "-e", "io_uring:*", "true").CombinedOutput(); err == nil {
		for event := range parseCounts(out) {
			if event != eventPunts { // that one is counted with a filter
				p.rings = append(p.rings, event)
			}
		}
	}
	began := time.Now()
	p.count(ctx, os.Getpid(), 0)
	p.takes = time.Since(began)
	return p
}

func (p *probes) counts(ctx context.Context, event, filter string) bool {
	args := []string{"stat", "-x,", "-e", event}
	if filter != "" {
		args = append(args, "--filter", filter)
	}
	return exec.CommandContext(ctx, p.perf, append(args, "true")...).Run() == nil
}

// counted has the counters of one process for a short time.
type counted struct {
	seconds  float64
	syscalls float64 // -1 if it was not counted
	punts    float64
	calls    map[string]float64 // system calls by name
	rings    map[string]float64 // events of io_uring by name
	requests float64            // Produce requests per second; 0 if the broker does not count them
}

// count counts the system calls of a broker under load.
func (s *suite) count(ctx context.Context, srv *server) counted {
	before := srv.sample()
	c := s.probes.count(ctx, srv.leader().Child().PID(), countFor)
	after := srv.sample()
	c.requests = (after.metrics[metricProduce] - before.metrics[metricProduce]) / after.at.Sub(before.at).Seconds()
	return c
}

// count counts the system calls of a process for d.
func (p *probes) count(ctx context.Context, pid int, d time.Duration) counted {
	c := counted{syscalls: -1, punts: -1, calls: map[string]float64{}, rings: map[string]float64{}}
	if !p.syscalls && !p.punts {
		return c
	}
	args := []string{"stat", "-x,", "-p", strconv.Itoa(pid)}
	if p.syscalls {
		args = append(args, "-e", strings.Join(append([]string{eventSyscalls}, eventsCalls...), ","))
	}
	if len(p.rings) > 0 {
		args = append(args, "-e", strings.Join(p.rings, ","))
	}
	if p.punts {
		args = append(args, "-e", eventPunts, "--filter", puntFilter)
	}
	began := time.Now()
	out, err := exec.CommandContext(ctx, p.perf, append(args, "--", "sleep", fmt.Sprintf("%.2f", d.Seconds()))...).CombinedOutput()
	if err != nil {
		return c
	}
	c.seconds = min(d.Seconds(), time.Since(began).Seconds())
	for event, n := range parseCounts(out) {
		switch event {
		case eventSyscalls:
			c.syscalls = n
		case eventPunts:
			c.punts = n
		default:
			if name, ok := strings.CutPrefix(event, "syscalls:sys_enter_"); ok && n > 0 {
				c.calls[name] = n
			}
			if name, ok := strings.CutPrefix(event, eventRing); ok && n > 0 {
				c.rings[name] = n
			}
		}
	}
	return c
}

// parseCounts parses the output of `perf stat -x,` and returns the number of each event.
func parseCounts(out []byte) map[string]float64 {
	events := map[string]float64{}
	for line := range strings.Lines(string(out)) {
		fields := strings.Split(strings.TrimSpace(line), ",")
		if len(fields) < 3 {
			continue
		}
		if n, err := strconv.ParseFloat(fields[0], 64); err == nil {
			events[fields[2]] = n
		}
	}
	return events
}

// profile takes a processor profile for d, then the allocation profile, and with perf the stacks of broker and load
// generator for flame graphs. load is nil if the suite itself makes the load. The function that it returns draws the
// graphs, which needs processor time, and returns how the processes and the device spent their time.
func (s *suite) profile(ctx context.Context, srv *server, load *process.Child, name string, d time.Duration) (draw func() spent) {
	draw = func() spent { return spent{} }
	dir := filepath.Join(s.opts.out, "profiles")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		s.note("profiles: %v", err)
		return draw
	}
	save := func(file string, data []byte, err error) {
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, file), data, 0o644)
		}
		if err != nil && ctx.Err() == nil {
			s.note("profile %s: %v", file, err)
		}
	}
	var both sync.WaitGroup
	if s.probes.perf != "" && s.opts.flames {
		var flame, client *recording
		device := func() map[string]float64 { return nil }
		both.Go(func() { flame = s.probes.record(ctx, srv.leader().Child().PID(), d) })
		if load != nil {
			both.Go(func() { client = s.probes.record(ctx, load.PID(), d) })
		}
		both.Go(func() { device = s.probes.watchDevice(ctx, srv, d) })
		draw = func() spent {
			shares := func(of *recording, name string, activities map[string]string) map[string]float64 {
				if of == nil {
					return nil
				}
				stacks, err := of.read(ctx)
				if err != nil {
					s.note("flame graph of %s: %v", name, err)
					return nil
				}
				save(name+".flame.svg", drawFlame(stacks, name), nil)
				return stacks.shares(activities)
			}
			return spent{shares(flame, name, activities), shares(client, name+"-client", clientActivities), device()}
		}
	}
	if srv.millrace() {
		data, err := srv.leader().Get(fmt.Sprintf("/debug/pprof/profile?seconds=%d", max(1, int(d.Seconds()))), d+10*time.Second)
		save(name+".cpu.pprof", data, err)
		data, err = srv.leader().Get("/debug/pprof/allocs", 10*time.Second)
		save(name+".allocs.pprof", data, err)
	}
	both.Wait()
	return draw
}
