package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// comparison is one run of Millrace beside Apache Kafka.
type comparison struct {
	suite
	plan    *plan
	doc     *comparisonFile
	setup   setup              // setup of the servers that run
	servers map[string]*server // servers that run, by the system as which they were started
	rested  bool               // the machine came to rest after the last load
	topics  int                // number of topics so far
}

// runComparison runs the rows of the comparison and writes the result file after each of them.
func runComparison(ctx context.Context, args []string) error {
	p, err := parsePlan(args)
	if err != nil {
		return err
	}
	c := &comparison{suite: suite{opts: p.options}, plan: p, servers: map[string]*server{}}
	c.doc = &comparisonFile{Commit: commit(), Command: p.command, Started: time.Now(), Window: p.duration.Seconds(), Rounds: p.rounds}
	if c.doc.Kafka, c.doc.Other, err = p.versions(ctx); err != nil {
		return err
	}
	p.printBudget(os.Stdout)
	if p.dry {
		return nil
	}
	if err := os.MkdirAll(p.out, 0o755); err != nil {
		return err
	}
	c.doc.Machine = lookAtMachine(p.dir)
	for _, w := range c.doc.Machine.Warnings {
		fmt.Println("WARNING:", w)
	}
	defer c.stopServers()
	file := filepath.Join(p.out, "kafka.json")
	for i := range p.chosen {
		c.doc.Rows = append(c.doc.Rows, c.runRow(ctx, i))
		c.doc.Seconds = time.Since(c.doc.Started).Seconds()
		if err := errors.Join(c.doc.write(file), ctx.Err()); err != nil {
			return err
		}
	}
	fmt.Printf("\n%s\nThe result file is %s.\n", c.doc.table(), file)
	return c.doc.failure()
}

// spare returns the part of the budget that the rows from the i-th on do not need. It holds some back for rows that take
// longer than estimated.
func (c *comparison) spare(i int) time.Duration {
	return c.plan.budget - c.plan.budget/reserveShare - time.Since(c.doc.Started) - c.plan.needs(i, len(c.plan.chosen))
}

// runRow runs the i-th row, unless the budget has no room for it.
func (c *comparison) runRow(ctx context.Context, i int) *rowRecord {
	row, began := c.plan.chosen[i], time.Now()
	record := &rowRecord{ID: row.id, Title: row.title, Note: row.note, Unit: row.unit, Pictured: row.pictured}
	elapsed, needs := began.Sub(c.doc.Started), c.plan.needs(i, i+1)
	fmt.Printf("\n%s, row %d of %d: %.0f of %.0f s are used, the row needs %.0f s, %.0f s are spare\n",
		row.id, i+1, len(c.plan.chosen), elapsed.Seconds(), c.plan.budget.Seconds(), needs.Seconds(), c.spare(i).Seconds())
	if elapsed+needs > c.plan.budget {
		record.Error = "the time budget was used up"
	} else if err := c.measureRow(ctx, row, record, c.spare(i)); err != nil {
		record.Error = strings.ReplaceAll(err.Error(), "\n", " ")
		c.stopServers() // the next row must not meet what this one has left
	}
	if record.Error != "" {
		fmt.Println("  FAILED:", record.Error)
	}
	record.Seconds = time.Since(began).Seconds()
	return record
}

// measureRow warms up each system, measures them in alternating rounds, and deletes their topics.
func (c *comparison) measureRow(ctx context.Context, row *comparedRow, record *rowRecord, spare time.Duration) error {
	all, err := c.contenders(ctx, row)
	if err != nil {
		return err
	}
	for _, p := range all {
		record.Systems = append(record.Systems, p.record)
		least := c.plan.leastWarmup(p.record.System, !p.srv.loaded)
		if err := c.warmUp(ctx, p, all, least, min(c.plan.warmupCap, least+max(0, spare)/spareShare)); err != nil {
			return fmt.Errorf("warm up %s: %w", p.record.System, err)
		}
		spare -= time.Duration(p.record.Warmup.Seconds*float64(time.Second)) - least
	}
	order := slices.Clone(all)
	for round := range c.plan.rounds {
		for _, p := range order {
			r, err := c.round(ctx, p, all)
			if err != nil {
				return fmt.Errorf("%s: %w", p.record.System, err)
			}
			p.record.Rounds = append(p.record.Rounds, r)
			fmt.Printf("  %-8s round %d  %s\n", r.System, round+1, progressLine(r))
		}
		slices.Reverse(order)
	}
	for _, p := range all {
		err = errors.Join(err, c.dropTopics(ctx, p))
	}
	return err
}

// round measures one system once. The machine is at rest before it and after it.
func (c *comparison) round(ctx context.Context, p *contender, all []*contender) (*result, error) {
	t := &trial{contender: p, leadIn: c.plan.leadIn(p.row, p.hidingTime()), window: c.plan.duration, verify: p.srv.millrace()}
	changed, err := c.makeReady(ctx, p, all)
	if err != nil {
		return nil, err
	}
	if changed || !c.rested {
		c.rest(ctx)
	}
	rested, began, idle := c.rested, time.Now(), c.cpuWithout(p.srv)
	sectors, _ := deviceCounters(p.srv.dir)
	if err := c.try(ctx, t); err != nil {
		return nil, err
	}
	r := t.result
	r.set("idle_cores", (c.cpuWithout(p.srv)-idle)/time.Since(began).Seconds())
	synced := c.rest(ctx)
	t.chargeWriteback(dirtyThreshold(), synced)
	if after, _ := deviceCounters(p.srv.dir); after > sectors && t.acked > 0 {
		r.set("written", (after-sectors)*sectorBytes/float64(t.acked*int64(p.row.size)))
	}
	if !rested {
		r.mark("the machine was not at rest before a round")
	}
	if r.get("idle_cores") > restCores {
		r.mark("idle brokers used CPU time during a round")
	}
	if total, free := diskSpace(p.srv.dir); free < total/freeShare {
		r.mark("less than an eighth of the disk was free")
	}
	return r, nil
}

// try runs the load of a trial and sets its result.
func (c *comparison) try(ctx context.Context, t *trial) error {
	t.result = &result{Row: t.row.id, System: t.record.System, Rounds: 1, Figures: map[string]float64{}}
	c.task.window, c.rested = t.window, false
	if err := t.row.load(ctx, c, t); err != nil {
		return errors.Join(err, t.srv.alive())
	}
	t.srv.loaded = true
	t.stored += t.acked
	t.speed = t.result.get("mb") * 1e6
	return t.srv.alive()
}

// progressLine describes the result of a trial in one line.
func progressLine(r *result) string {
	line := fmt.Sprintf("%9s records/s %7.1f MB/s  p99 %8s  %7.2f us of CPU time a record", grouped(r.get("rate")), r.get("mb"), millis(r.get("p99")), r.get("us_per_msg"))
	for _, m := range r.Marks {
		line += "  ! " + m
	}
	return line
}
