package main

import (
	"context"
	"fmt"
	"time"
)

// figureOfNarrow is the broker's CPU time for a consumer of many partitions, divided by that for a consumer of few.
const figureOfNarrow = "cpu_of_narrow"

// wideRow returns the load of one consumer with a fetch session. The records have no keys, so the producer writes to one partition at a
// time and costs the same on both topics.
func wideRow() *workload {
	row := func(id string, partitions int) *workload {
		title := "One consumer of " + grouped(float64(partitions)) + " partitions, 2,000 records/s"
		r := benchRow(id, title, partitions, "-m", "end-to-end", "--rate", "2000")
		r.section, r.run, r.reads, r.rounds, r.window, r.overhead = sectionConsumers, loadWide, true, calmMin, 3*time.Second, 6*time.Second
		return r
	}
	wide := row("C-wide", 5000)
	wide.companion = row("C-narrow", 50)
	return wide
}

// loadWide runs the load of the row, and then that of its companion. Warm-ups and the gate, which verify nothing, leave the companion out.
func loadWide(ctx context.Context, s *suite, t *trial) error {
	if err := s.follow(ctx, t); err != nil || !t.verify {
		return err
	}
	narrow := *t
	narrow.contender, narrow.result = t.companion, t.newResult()
	if err := s.follow(ctx, &narrow); err != nil {
		return err
	}
	for _, m := range narrow.result.Marks {
		t.result.mark(m)
	}
	t.result.set(figureOfNarrow, t.result.get("us_per_msg")/narrow.result.get("us_per_msg"))
	return nil
}

// follow runs a producer with a consumer. The trial is invalid if the consumer misses a record.
func (s *suite) follow(ctx context.Context, t *trial) error {
	const start = 500 * time.Millisecond // in which the consumer looks up the offsets of all partitions
	rep, err := s.generate(ctx, t, "-w", (t.leadIn + start).String())
	if err != nil {
		return err
	}
	if rep.Read < rep.Acked {
		t.result.mark(fmt.Sprintf("%s: %d of %d records were read", markVoid, rep.Read, rep.Acked))
	}
	t.stored, t.acked = t.stored+t.acked, 0 // the CPU time of the whole slice would include the clients' start
	return nil
}
