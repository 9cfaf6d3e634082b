package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"millrace/tools/test/chaos/fault"
	"millrace/tools/test/chaos/history"
)

// progress implements fault.Progress for the clients of a run.
type progress struct{ *test }

// Settle implements fault.Progress.
func (p progress) Settle(ctx context.Context) error {
	if err := fault.AwaitReturn(ctx, p.cluster.Nodes...); err != nil {
		return err
	}
	if _, err := enoughInSync(ctx, p.admin, replicationFactor, p.o.topicNames()...); err != nil && ctx.Err() == nil {
		return err
	}
	if _, err := p.await(ctx, time.Now().Add(drainTimeout)); err != nil && ctx.Err() == nil {
		return fmt.Errorf("before the fault: %w", err)
	}
	return nil
}

// Await implements fault.Progress.
func (p progress) Await(ctx context.Context, deadline time.Time) error {
	took, err := p.await(ctx, deadline)
	if err == nil {
		p.o.log.Info("clients have gone on", "after", took.Round(time.Millisecond))
	}
	return err
}

// await has a record written to every partition. It then waits until each reader has read up to these records, and each
// producer has the answers to all that it had sent by then.
func (p progress) await(ctx context.Context, deadline time.Time) (took time.Duration, err error) {
	began := time.Now()
	p.sleep(ctx, min(exposure, time.Until(deadline)))
	sent := make([]int64, len(p.producers))
	for i, producer := range p.producers {
		sent[i] = producer.Sent()
	}
	stuck, err := p.prober.Probe(ctx, time.Until(deadline))
	if err != nil {
		return 0, err
	}
	for refused := stuck; ctx.Err() == nil; p.sleep(ctx, 50*time.Millisecond) {
		if stuck = slices.Concat(refused, p.lagging(sent)); len(stuck) == 0 || time.Now().After(deadline) {
			break
		}
	}
	if len(stuck) > 0 {
		return 0, fmt.Errorf("no progress within %v: %q", deadline.Sub(began).Round(time.Second), stuck)
	}
	return time.Since(began), ctx.Err()
}

// exposure is the time in which the producers send the records whose answers await checks.
const exposure = time.Second

// lagging describes the producers that lack answers to the first sent records, and the readers that are before the last probe.
func (p progress) lagging(sent []int64) (behind []string) {
	for i, producer := range p.producers {
		if oldest, waits := producer.Oldest(); waits && oldest < sent[i] {
			behind = append(behind, fmt.Sprintf("producer %d waits for the answer to its record %d", i, oldest))
		}
	}
	p.target.Everywhere(func(w history.Where) {
		for i, r := range p.readers {
			if at, probe := r.Position(w), p.prober.Position(w); at < probe {
				behind = append(behind, fmt.Sprintf("reader %d has read %v up to %d, not %d", i, w, at, probe))
			}
		}
	})
	return behind
}

// pauseMax bounds the time between faults in which a partition acknowledges nothing. It is far below the minute for which an elected
// replica waits for a witness.
const pauseMax = 20 * time.Second

// checkPauses ends the run if a partition has exceeded pauseMax.
func (t *test) checkPauses() {
	t.target.Everywhere(func(w history.Where) {
		if pause := t.recorder.Pause(w); pause > pauseMax {
			t.stuck("%v has acknowledged nothing for %v without a fault", w, pause.Round(time.Second))
		}
	})
}
