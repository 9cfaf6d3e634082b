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

	"millrace/internal/testkit/process"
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
	volumes []*volume          // one for each node, while the disk is diskVolume
	reached map[string]float64 // rates by row and system, for rows that run at a share of another row's rate
	probing bool               // set if profiles and counts are taken in this round
	disk    string             // the disk of new servers
	servers map[string]*server // servers that are kept between trials, by the system as which they were started
	rested  bool               // the machine came to rest after the last load
	notes   []string
	ports   int // number of ports from --port on that were given out
}

func newSuite(o options) *suite {
	return &suite{opts: o, commit: commit(), reached: map[string]float64{}, servers: map[string]*server{}}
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
	switch s.disk {
	case diskLoop:
		return s.loop.mount
	case diskVolume:
		return s.volumes[0].dir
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
	needed := slices.ContainsFunc(s.lineUp(), func(p *contender) bool { return slices.Equal(p.row.generator, withRdkafka) })
	if _, err := os.Stat(s.bin(withRdkafka[0])); err != nil && needed {
		s.note("SKIPPED: S1, since the load generator over librdkafka could not be built (it needs a C compiler and the modules of tools/test/compat)")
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

// measure runs all rows in rounds, until ctx ends. The first round takes profiles and counts.
func (s *suite) measure(ctx context.Context) (all []*result) {
	more := func(round int) bool {
		if round > 0 {
			s.lookAgain(ctx, round)
		}
		if round < s.opts.rounds {
			fmt.Printf("\nround %d of %d\n", round+1, s.opts.rounds)
		}
		s.probing = round == 0
		return round < s.opts.rounds
	}
	_ = inRounds(ctx, s.lineUp(), more, func(p *contender) (*result, error) { // the only error is that of ctx
		all = append(all, s.one(ctx, p))
		return all[len(all)-1], nil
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

// wrapsWanted is how often a trial on new brokers should fill the write-ahead log, so that it mostly overwrites existing blocks.
const wrapsWanted = 3

// one runs a trial on new brokers. A failure is part of the result.
func (s *suite) one(ctx context.Context, p *contender) *result {
	t := s.trialOf(p, "bench")
	err, r := s.try(ctx, t), t.result
	if wraps, ok := r.Figures["wraps"]; ok && !p.row.light && wraps < wrapsWanted {
		r.mark(fmt.Sprintf("WAL only %.1fx", wraps))
	}
	if r.void() {
		r.Rounds = 0 // its figures remain in the list of rounds
	}
	if key := p.row.id + " " + p.System; err != nil {
		r.Rounds, r.Errors = 0, append(r.Errors, strings.ReplaceAll(err.Error(), "\n", " "))
	} else if s.reached[key] == 0 && p.disk == diskOwn {
		s.reached[key] = r.get("rate")
	}
	return r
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
