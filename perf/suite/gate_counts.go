package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// gateFigure is a figure that hardly depends on the speed of the machine, with the change that is tolerated. It is a count, or a
// ratio within one run.
type gateFigure struct {
	name      string
	tolerance float64 // relative change, 0 to 1
	slack     float64 // absolute change in addition
	more      bool    // more is better
	quiet     bool    // other load on the machine may change it by up to noiseTimes
}

// noiseTimes is the factor beyond which neither other load nor another machine explains a change.
const noiseTimes = 5

// judge returns what a change of the figure means, or "" if it is within the tolerance.
func (f gateFigure) judge(before, after float64, noisy bool) verdict {
	switch {
	case math.Abs(after-before) <= before*f.tolerance+f.slack:
		return ""
	case (after > before) == f.more:
		return better
	case f.quiet && noisy && max(before, after) < noiseTimes*min(before, after):
		return noise
	}
	return worse
}

var gateFigures = []gateFigure{
	{"allocs", 0.25, 0.05, false, false},
	{"sys_per_req", 0.35, 0.10, false, true},
	{"flush_per_req", 0.35, 0.02, false, false},
	{"own_bytes", 0.25, 0.05, false, false},
	{"punts", 0.25, 2, false, false},
	{"cpu_of_null", 0.25, 0.10, false, true},
	{"of_null", 0.25, 0.03, true, true},
	{"of_same", 0.25, 0.03, true, true},
}

// emptyTurns names the share of the event loops' turns that found nothing to do.
const emptyTurns = "empty_turns"

// emptyTurnsMax bounds that share. It is not recorded, because it holds on every machine: a loop that spins makes
// hundreds of empty turns in the time of one useful turn.
const emptyTurnsMax = 0.5

// gateRecord has the recorded figures, by row and system.
type gateRecord struct {
	Commit  string                        `json:"commit"`
	Machine string                        `json:"machine"`
	Noisy   bool                          `json:"noisy"` // other processes used the machine
	Rows    map[string]map[string]float64 `json:"rows"`
}

// countedRows are the rows of the record: requests of one record, and batches.
var countedRows = []string{"W1-raw", "W2", "W3-64K", "W4-keyed"}

// checkCounts compares a run of the profile with the record, or records it.
func (g *gate) checkCounts(ctx context.Context) error {
	old, d := new(gateRecord), new(document)
	if err := readJSON(g.record, old); err != nil && !g.update {
		return fmt.Errorf("nothing to compare with (make perf-gate UPDATE=1 records): %w", err)
	}
	var err error
	if g.result != "" {
		err = readJSON(g.result, d)
	} else {
		d, err = measureCounts(ctx, g.options)
	}
	if err != nil {
		return err
	}
	if err := errors.Join(checkComplete(d.Rows), checkEmptyTurns(d.Rows)); err != nil {
		return err
	}
	now := recordOf(d)
	if g.update {
		return now.write(g.record)
	}
	err = compareGate(old, now)
	if len(now.worseThan(old)) > 0 && g.result == "" {
		return g.confirmCounts(ctx, old, now)
	}
	return err
}

// measureCounts runs the profile without measuring all limits of the machine.
func measureCounts(ctx context.Context, o options) (*document, error) {
	if err := os.MkdirAll(o.out, 0o755); err != nil {
		return nil, err
	}
	s, began := newSuite(o), time.Now()
	s.begin(ctx)
	defer s.loop.close()
	d, _, err := s.finish(began, s.measure(ctx))
	return d, errors.Join(err, ctx.Err())
}

// confirmCounts measures the rows of the suspects with the other binary, and twice more with the tested one. A suspect fails the gate if it
// is worse than the record and than the other binary every time. Otherwise chance or this machine has caused it.
func (g *gate) confirmCounts(ctx context.Context, old, now *gateRecord) error {
	suspects := now.worseThan(old)
	var other *gateRecord
	for i, binary := range []string{g.other, g.binary, g.binary} {
		if len(suspects) == 0 {
			break
		}
		fmt.Printf("\nMeasuring %s for %s.\n", cmp.Or(binary, "this tree"), strings.Join(suspects, ", "))
		o := g.options
		o.rows, o.systems = runsOf(suspects)
		o.binary, o.out = binary, filepath.Join(g.out, fmt.Sprint("again-", i+1))
		d, err := measureCounts(ctx, o)
		if err == nil {
			err = checkComplete(d.Rows)
		}
		if err != nil {
			return err
		}
		if i == 0 {
			other = recordOf(d)
		} else {
			now = recordOf(d)
		}
		suspects = confirmed(suspects, old, now, other)
		for _, c := range now.changesFrom(other) {
			if slices.Contains(suspects, c.name) {
				fmt.Printf("  %s is %.3f, and %.3f with the other binary\n", c.name, c.after, c.before)
			}
		}
	}
	if len(suspects) == 0 {
		fmt.Println("No count stayed worse than both the record and the other binary.")
	}
	return worseError(suspects)
}

// runsOf returns the rows and the systems that measure some figures of worseThan.
func runsOf(suspects []string) (rows, systems []string) {
	for _, s := range suspects {
		fields := strings.Fields(s)
		rows, systems = append(rows, fields[0]), append(systems, fields[1])
		if strings.HasSuffix(s, "of_null") {
			systems = append(systems, sysNull)
		} else if strings.HasSuffix(s, "of_same") {
			systems = append(systems, sysNullFlush)
		}
	}
	return rows, systems
}

// confirmed returns the suspects that a new measurement does not clear. A missing figure clears nothing.
func confirmed(suspects []string, old, now, other *gateRecord) []string {
	suspects = slices.Clone(suspects)
	for _, c := range slices.Concat(now.changesFrom(old), now.changesFrom(other)) {
		if c.verdict != worse {
			suspects = slices.DeleteFunc(suspects, func(s string) bool { return s == c.name })
		}
	}
	return suspects
}

// checkComplete returns an error if a run has failed, has lost records or has no counters.
func checkComplete(rows []*result) error {
	for _, r := range rows {
		if len(r.Errors) > 0 || r.void() || r.get("failed") > 0 || r.get("us_per_msg") == 0 {
			return fmt.Errorf("%s cannot be judged: %s", r.key(), strings.Join(slices.Concat(r.Errors, r.Marks), "; "))
		}
	}
	return nil
}

func (g *gateRecord) write(file string) error {
	text, err := json.MarshalIndent(g, "", "  ")
	if err != nil {
		return err
	}
	fmt.Printf("recorded %d rows of %s\n", len(g.Rows), g.Commit)
	return os.WriteFile(file, append(text, '\n'), 0o644)
}

// checkEmptyTurns returns an error if a loop spun. It takes the worst round of each row, because a race shows only in some.
func checkEmptyTurns(rows []*result) error {
	var spun []string
	measured := false
	for _, r := range rows {
		share, ok := r.Figures[emptyTurns]
		measured = measured || ok
		if share = max(share, r.Ranges[emptyTurns][1]); share > emptyTurnsMax {
			spun = append(spun, fmt.Sprintf("%s (%.2f)", r.key(), share))
		}
	}
	if !measured {
		return errors.New("no row has a count of empty turns")
	}
	if len(spun) > 0 {
		return fmt.Errorf("an event loop spins: the share of empty turns is above %.2f in %s", emptyTurnsMax, strings.Join(spun, ", "))
	}
	return nil
}

func recordOf(d *document) *gateRecord {
	g := &gateRecord{Commit: d.Commit, Noisy: len(d.Machine.Warnings) > 0, Rows: map[string]map[string]float64{}}
	for _, f := range d.Machine.Lines {
		if f.Name == "processor" || f.Name == "kernel" {
			g.Machine = strings.TrimPrefix(g.Machine+"; "+f.Value, "; ")
		}
	}
	for _, r := range d.Rows {
		if r.System != sysD2 {
			continue
		}
		figures := map[string]float64{}
		for _, f := range gateFigures {
			if v, ok := r.Figures[f.name]; ok {
				figures[f.name] = v
			}
		}
		g.Rows[r.key()] = figures
	}
	return g
}

// change is a figure that two runs have.
type change struct {
	name          string // row, system, disk and figure
	before, after float64
	verdict       verdict
}

func (g *gateRecord) changesFrom(old *gateRecord) (all []change) {
	for _, row := range slices.Sorted(maps.Keys(g.Rows)) {
		for _, f := range gateFigures {
			before, had := old.Rows[row][f.name]
			if after, has := g.Rows[row][f.name]; had && has {
				all = append(all, change{row + " " + f.name, before, after, f.judge(before, after, old.Noisy || g.Noisy)})
			}
		}
	}
	return all
}

// worseThan returns the names of the changes for the worse.
func (g *gateRecord) worseThan(old *gateRecord) (names []string) {
	for _, c := range g.changesFrom(old) {
		if c.verdict == worse {
			names = append(names, c.name)
		}
	}
	return names
}

// compareGate prints the changes, and returns an error if a figure is worse.
func compareGate(old, now *gateRecord) error {
	fmt.Printf("gate: %s against %s\n", now.Commit, old.Commit)
	if old.Machine != now.Machine {
		fmt.Printf("  the record is of another machine (%s): counts hold, ratios may not\n", old.Machine)
	}
	if old.Noisy || now.Noisy {
		fmt.Printf("  others used the machine in one of the runs: what depends on time counts only if it is %d times worse\n", noiseTimes)
	}
	changes, names := now.changesFrom(old), now.worseThan(old)
	for _, c := range changes {
		if c.verdict != "" {
			fmt.Printf("  %-6s  %-37s %10.3f -> %10.3f\n", c.verdict, c.name, c.before, c.after)
		}
	}
	fmt.Printf("  %d figures compared, %d worse\n", len(changes), len(names))
	for _, f := range gateFigures {
		if !slices.ContainsFunc(changes, func(c change) bool { return strings.HasSuffix(c.name, " "+f.name) }) {
			fmt.Printf("  not compared, because one of the runs lacks it: %s\n", f.name)
		}
	}
	if len(changes) == 0 {
		return errors.New("no row is in both runs")
	}
	return worseError(names)
}

func worseError(names []string) error {
	if len(names) == 0 {
		return nil
	}
	return fmt.Errorf("worse: %s (if it is meant: make perf-gate UPDATE=1)", strings.Join(names, ", "))
}
