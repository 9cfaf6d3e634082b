package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"millrace/tools/testkit/process"
)

// figure is one limit of the machine, as in the output of perf/limits.
type figure struct {
	Key   string  `json:"key"`
	Value float64 `json:"value"`
	Unit  string  `json:"unit"`
	Note  string  `json:"note,omitempty"`
}

// suite is one run of the benchmarks.
type suite struct {
	opts    options
	commit  string // the current commit at the start of the run
	machine *machineFacts
	bounds  []figure // limits of the machine; those of the device are measured again after each round
	probes  *probes
	loop    *loopDisk
	reached map[string]float64 // rates by row and system, for rows that run at a share of another row's rate
	probing bool               // set if profiles and counts are taken in this round
	task    task               // the current task
	notes   []string
	ports   int // number of ports from --port on that were given out
}

func newSuite(o options) *suite {
	return &suite{opts: o, commit: commit(), reached: map[string]float64{}}
}

// bin returns the path of a program.
func (s *suite) bin(name string) string { return filepath.Join(s.opts.binDir, name) }

// broker returns the Millrace binary under test. The load generator of a row is always that of this tree, since an older one may
// lack flags.
func (s *suite) broker() string { return cmp.Or(s.opts.binary, s.bin("millrace")) }

// note adds a note to the results.
func (s *suite) note(format string, args ...any) {
	n := fmt.Sprintf(format, args...)
	if !slices.Contains(s.notes, n) {
		s.notes = append(s.notes, n)
		fmt.Println("  note:", n)
	}
}

// dataBase returns the parent directory for the data of the current system.
func (s *suite) dataBase() string {
	switch s.task.disk {
	case diskLoop:
		return s.loop.mount
	case diskRAM:
		return s.opts.ram
	}
	return s.opts.dir
}

// begin checks the machine and prepares what the rows need.
func (s *suite) begin(ctx context.Context) {
	s.machine = lookAtMachine(s.opts.dir)
	fmt.Println("machine")
	for _, f := range s.machine.Lines {
		fmt.Printf("  %-12s %s\n", f.Name, f.Value)
	}
	s.probes = findProbes(ctx)
	for _, w := range s.machine.Warnings {
		fmt.Println("  WARNING:", w)
	}
	for _, m := range s.probes.missing {
		fmt.Println("  MISSING:", m)
	}
	needed := slices.ContainsFunc(s.tasks(), func(t task) bool { return slices.Equal(t.w.generator, withRdkafka) })
	if _, err := os.Stat(s.bin(withRdkafka[0])); err != nil && needed {
		s.note("SKIPPED: S1, since the load generator over librdkafka could not be built (it needs a C compiler and the modules of tools/compat)")
	}
	if s.opts.loop {
		var err error
		if s.loop, err = mountLoop(ctx, s.opts.dir, loopBytes); err != nil {
			s.note("SKIPPED: rows on an ext4 with a journal: %v", err)
		}
	}
}

// markVoid is the prefix of marks that make a run invalid.
const markVoid = "VOID"

// measure runs all tasks in rounds, until ctx ends. The first round takes profiles and counts.
func (s *suite) measure(ctx context.Context) (all []*result) {
	more := func(round int) bool {
		if round > 0 {
			s.lookAgain(ctx, round)
		}
		if round < s.opts.rounds {
			fmt.Printf("\nround %d of %d\n", round+1, s.opts.rounds)
		}
		return round < s.opts.rounds
	}
	_ = inRounds(s.tasks(), more, func(round int, t task) error { // the only error is that of ctx
		s.probing = round == 0
		if (round == 0 || s.opts.every || t.again()) && (t.rounds == 0 || round < t.rounds) {
			all = append(all, s.one(ctx, t))
		}
		return ctx.Err()
	})
	return all
}

// lookAgain checks the load of other processes and the limits of the device again.
func (s *suite) lookAgain(ctx context.Context, round int) {
	if err := s.runLimits(ctx, "device"); err != nil && ctx.Err() == nil {
		s.note("limits: %v", err)
	}
	known := len(s.machine.Warnings)
	s.machine.noise(fmt.Sprintf("after round %d", round))
	for _, w := range s.machine.Warnings[known:] {
		fmt.Println("  WARNING:", w)
	}
}

// one runs a task once.
func (s *suite) one(ctx context.Context, t task) *result {
	r := newResult(t.w, t.system, t.disk)
	s.task = t
	err := s.attempt(ctx, t, r)
	if r.void() {
		r.Rounds = 0 // its figures remain in the list of rounds
	}
	if err != nil {
		r.Errors = append(r.Errors, strings.ReplaceAll(err.Error(), "\n", " "))
		r.Rounds = 0
	} else if s.reached[t.w.id+" "+t.system] == 0 && t.disk == diskOwn {
		s.reached[t.w.id+" "+t.system] = r.get("rate")
	}
	fmt.Println(t.line(r))
	return r
}

func (s *suite) attempt(ctx context.Context, t task, r *result) error {
	if t.w.bare {
		return t.w.run(ctx, s, nil, t.w, r)
	}
	srv, err := s.serve(ctx, t.system, t.w)
	if err != nil {
		return err
	}
	defer dropGroup()
	defer srv.close()
	if err := t.w.run(ctx, s, srv, t.w, r); err != nil {
		return err
	}
	return srv.alive()
}

// runLimits measures the limits of the machine, or a part of them (see perf/limits).
func (s *suite) runLimits(ctx context.Context, only string) error {
	var out bytes.Buffer
	show := func(line string) { fmt.Println(line) }
	proc, err := process.Spawn(&out, show, s.bin("limits"), "-dir", s.opts.dir, "-slice", s.opts.slice.String(), "-only", only)
	if err == nil {
		err = proc.Wait(ctx)
	}
	if err != nil {
		return err
	}
	var measured []figure
	err = json.Unmarshal(out.Bytes(), &measured)
	s.bounds = append(s.bounds, measured...)
	return err
}
