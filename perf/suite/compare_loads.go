package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"millrace/tools/millrace/bench"
)

// trial is one run of a row's load on one system: a slice of the warm-up or of a round.
type trial struct {
	*contender
	leadIn, window time.Duration
	verify         bool // read the acknowledged records back

	// The loader sets these.
	result *result
	acked  int64 // records that were written, including those of the lead-in
}

// loader runs the load of a trial.
type loader func(ctx context.Context, c *comparison, t *trial) error

// loadBench runs `millrace bench`.
func loadBench(ctx context.Context, c *comparison, t *trial) error {
	args := slices.Concat([]string{"bench", "--explain=false"}, t.row.args, t.srv.access.args)
	if t.verify {
		args = append(args, "--verify")
	}
	return c.generate(ctx, t, "millrace", args)
}

// loadRdkafka runs the load generator with librdkafka.
func loadRdkafka(ctx context.Context, c *comparison, t *trial) error {
	return c.generate(ctx, t, "rdkafka-bench", nil)
}

// loadTransactions runs transactional producers.
func loadTransactions(ctx context.Context, c *comparison, t *trial) error {
	return c.generate(ctx, t, "clients", append([]string{"transactions"}, t.row.args...))
}

// loadShares extends the backlog and runs a share group on it. Each batch has one record, as in queues of jobs.
func loadShares(ctx context.Context, c *comparison, t *trial) error {
	const perSecond = 15_000 // more than the group takes
	if err := c.fillTo(ctx, t.contender, t.taken+int64(perSecond*(t.leadIn+t.window).Seconds()), raw(16, 16)); err != nil {
		return err
	}
	err := c.generate(ctx, t, "clients", append([]string{"shares"}, t.row.args...))
	t.taken, t.acked = t.taken+t.acked, 0
	return err
}

// generate runs a load generator that has the flags and the report of `millrace bench`.
func (c *comparison) generate(ctx context.Context, t *trial, program string, args []string) error {
	args = append(args, "-b", t.srv.addr, "-t", t.topic(), "-s", strconv.Itoa(t.row.size), "-w", t.leadIn.String(), "-d", t.window.String())
	rep, o, err := t.srv.replicated(ctx, topicShape{t.topic(), t.row.partitions}, false, func() (*bench.Report, *observed, error) {
		return c.observe(ctx, t.srv, c.bin(program), "", args...)
	})
	if rep == nil {
		return err
	}
	// book marks failed records and a failed verification.
	if marked := rep.Failed > 0 || rep.Verify != nil && !rep.Verify.OK; err != nil && !marked {
		return err
	}
	t.result.book(&workload{light: true}, t.srv, rep, o)
	t.acked = rep.Acked
	t.failed += rep.Failed
	return nil
}

// fillTo writes to the topic of a system until it has at least so many records.
func (c *comparison) fillTo(ctx context.Context, p *contender, records int64, args []string) error {
	if p.stored >= records {
		return nil
	}
	for p.stored < records {
		rep, err := c.benchOnce(ctx, p, slices.Concat([]string{"-w", "0", "-d", "1", "-s", strconv.Itoa(p.row.size)}, args))
		if err != nil {
			return fmt.Errorf("fill: %w", err)
		}
		p.stored += rep.Acked
	}
	c.rest(ctx)
	return nil
}

// readAll has the arguments of a consumer that reads a whole topic.
var readAll = []string{"-m", "consume", "--raw", "-w", "0", "-d", "300"}

// readBack reads all records of a system's topic, and makes its rounds invalid if acknowledged ones are missing.
func (c *comparison) readBack(ctx context.Context, p *contender) error {
	rep, err := c.benchOnce(ctx, p, readAll)
	if err != nil {
		return fmt.Errorf("read back: %w", err)
	}
	if rep.Records < p.stored || rep.Records > p.stored+p.failed {
		p.record.Void = fmt.Sprintf("%d records were acknowledged and %d were read back", p.stored, rep.Records)
	}
	p.record.ReadBack += rep.Records
	return nil
}

// benchOnce runs `millrace bench` on a system's topic without observing it.
func (c *comparison) benchOnce(ctx context.Context, p *contender, args []string) (*bench.Report, error) {
	file := filepath.Join(p.srv.dir, "once.json")
	_, err := output(ctx, c.bin("millrace"), slices.Concat([]string{"bench", "-b", p.srv.addr, "-t", p.topic(), "--progress", "0", "--explain=false", "--json", file}, p.srv.access.args, args)...)
	if err != nil {
		return nil, errors.Join(err, p.srv.alive())
	}
	return readReport(file)
}
