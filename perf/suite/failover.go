package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"millrace/internal/testkit/process"
)

// outage is the pauses of acknowledgements at one kind of fault, as `chaos -failover` prints them.
type outage struct {
	Name     string    `json:"name"`
	Median   float64   `json:"median_ms"`
	Worst    float64   `json:"worst_ms"`
	Gaps     []float64 `json:"gaps_ms"`
	Failures int       `json:"failures"`
}

// outages runs `chaos -failover`, which causes so many faults of each kind on a cluster of its own.
func (s *suite) outages(ctx context.Context, faults int) ([]outage, error) {
	program := s.bin("chaos")
	if _, err := os.Stat(program); err != nil {
		return nil, fmt.Errorf("%w: tools/test/chaos was not built", errSkipped)
	}
	dir, err := scratch(s.opts.dir)
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }() // the directory is temporary
	out, err := process.Output(ctx, program, "-failover", "-rounds", strconv.Itoa(faults), "-bin", s.broker(), "-dir", dir)
	if err != nil {
		return nil, err
	}
	return parseOutages([]byte(out))
}

func parseOutages(text []byte) ([]outage, error) {
	var measured struct {
		Outages []outage `json:"outages"`
	}
	if err := json.Unmarshal(text, &measured); err != nil {
		return nil, fmt.Errorf("chaos: %w", err)
	}
	if len(measured.Outages) == 0 {
		return nil, errors.New("chaos: no outages in its output")
	}
	return measured.Outages, nil
}

// runFailover measures the pauses of acknowledgements.
func runFailover(ctx context.Context, s *suite, t *trial) error {
	all, err := s.outages(ctx, s.opts.kills)
	t.result.bookOutages(all)
	return err
}

func (r *result) bookOutages(all []outage) {
	for _, o := range all {
		if len(o.Gaps) > 0 {
			r.outside(o.Name, "ms median", o.Median)
			r.outside(o.Name, "ms worst", o.Worst)
			r.outside(o.Name, "times", float64(len(o.Gaps)))
		}
		if o.Failures > 0 {
			r.mark(fmt.Sprintf("%s: %d of %d times no acknowledgement came again", o.Name, o.Failures, o.Failures+len(o.Gaps)))
		}
	}
}

// metadataBenchmarks selects the benchmarks of package raft.
const metadataBenchmarks = "^Benchmark(AlterPartition|Commit|Snapshot|RegisterBroker)$"

// runMetadata runs the benchmarks of the replicated metadata.
func runMetadata(ctx context.Context, s *suite, t *trial) error {
	program := s.bin("raft.test")
	if _, err := os.Stat(program); err != nil {
		return errors.New("SKIPPED: the benchmarks of package raft were not built")
	}
	length := "1s"
	if s.opts.quick {
		length = "200ms"
	}
	out, err := process.Output(ctx, program, "-test.run", "^$", "-test.bench", metadataBenchmarks, "-test.benchtime", length, "-test.benchmem")
	if err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	parseBenchmarks([]byte(out), t.result.outside)
	if len(t.result.Figures) == 0 {
		return errors.New("no benchmark ran")
	}
	return nil
}

// parseBenchmarks parses the output of Go benchmarks and calls book for every value. Times are in microseconds.
func parseBenchmarks(text []byte, book func(name, unit string, v float64)) {
	for line := range bytes.Lines(text) {
		fields := strings.Fields(string(line))
		if len(fields) < 4 || !strings.HasPrefix(fields[0], "Benchmark") {
			continue
		}
		name := strings.TrimPrefix(fields[0], "Benchmark")
		if at := strings.LastIndexByte(name, '-'); at > 0 { // the number of processors
			if _, err := strconv.Atoi(name[at+1:]); err == nil {
				name = name[:at]
			}
		}
		for i := 2; i+1 < len(fields); i += 2 {
			v, err := strconv.ParseFloat(fields[i], 64)
			if err != nil {
				break
			}
			unit := fields[i+1]
			if unit == "ns/op" {
				v, unit = v/1e3, "us"
			}
			book(name, strings.TrimSuffix(unit, "/op"), v)
		}
	}
}
