package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"millrace/internal/testkit/process"
)

// document is the JSON result of a run.
type document struct {
	Commit  string        `json:"commit"`
	Started time.Time     `json:"started"`
	Seconds float64       `json:"seconds"`
	Quick   bool          `json:"quick"`
	Machine *machineFacts `json:"machine"`
	Limits  []figure      `json:"limits"`
	Notes   []string      `json:"notes"`
	Missing []string      `json:"missing_probes"`
	Rows    []*result     `json:"rows"`
	Raw     []*result     `json:"rounds"`
}

// finish computes the results of the run and writes all files. It also returns the table.
func (s *suite) finish(began time.Time, raw []*result) (*document, string, error) {
	rows := joined(raw)
	s.limits(rows)
	s.clusterLimits(rows)
	d := &document{
		Commit: s.commit, Started: began, Seconds: time.Since(began).Seconds(), Quick: s.opts.quick, Machine: s.machine, Limits: s.bounds,
		Notes: s.notes, Missing: s.probes.missing, Rows: rows, Raw: raw,
	}
	text, err := json.MarshalIndent(d, "", "  ")
	if err != nil {
		return d, "", err
	}
	var table, figures bytes.Buffer
	writeTable(&table, rows)
	writeRanges(&table, rows)
	writeParts(&table, rows)
	writeOperations(&table, rows)
	err = writeCSV(&figures, rows)
	for name, data := range map[string][]byte{"result.json": text, "table.txt": table.Bytes(), "result.csv": figures.Bytes()} {
		err = errors.Join(err, os.WriteFile(filepath.Join(s.opts.out, name), data, 0o644))
	}
	return d, table.String(), err
}

func commit() string {
	out, err := process.Output(context.Background(), "git", "describe", "--always", "--dirty", "--tags")
	if err != nil {
		return "unknown"
	}
	return strings.TrimSpace(out)
}

func readJSON(file string, into any) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, into); err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	return nil
}
