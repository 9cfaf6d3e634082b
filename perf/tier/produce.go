package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"syscall"
)

// load is batches of 16 KiB on four partitions.
const load = "--raw --concurrency 4 --inflight 16 --batch 16KiB --message-size 1024 --warmup 0 --duration "

// produceCase is one kind of broker and topic under the same load. Its lists have a figure for each slice.
type produceCase struct {
	binary, prefix, topicFlags string
	down                       bool
	broker                     *broker

	rate, p99, fetched, uploaded []float64
}

// produceRows measures producers. The brokers take short turns in random order, because the speed of a machine changes within
// seconds. A broker is suspended between its turns, so that it does all its work in them.
func (m *measurement) produceRows(ctx context.Context) error {
	plain, other := &produceCase{binary: m.binary}, &produceCase{binary: m.other}
	uploading := &produceCase{binary: m.binary, topicFlags: tiered, prefix: "uploading"}
	down := &produceCase{binary: m.binary, topicFlags: tiered, prefix: "down", down: true}
	cases := []*produceCase{plain, uploading, down}
	if m.other != "" {
		cases = append(cases, other)
	}
	for _, c := range cases {
		var err error
		if c.broker, err = m.startBroker(ctx, c.binary, c.prefix); err != nil {
			return err
		}
		defer c.broker.remove()
		if err := m.warmUp(ctx, c); err != nil {
			return err
		}
	}
	if err := m.takeTurns(ctx, cases, m.produce); err != nil {
		return err
	}
	if m.other != "" {
		if err := m.takeTurns(ctx, []*produceCase{plain, other}, m.fetch); err != nil {
			return err
		}
		row("untiered produce, MB/s, against -other", plain.rate, other.rate, ">= 0.99")
		row("untiered fetch, MB/s, against -other", plain.fetched, other.fetched, ">= 0.99")
	}
	row("produce while uploading, MB/s", uploading.rate, plain.rate, ">= 0.9")
	row("  its p99, ms", uploading.p99, plain.p99, "<= 1.2")
	row("  uploaded meanwhile, MB/s, against produced", uploading.uploaded, uploading.rate, "")
	row("produce while the store is down, MB/s", down.rate, plain.rate, ">= 0.9")
	row("  its p99, ms", down.p99, plain.p99, "<= 1.2")
	return nil
}

// warmUp creates the topic, produces until the broker has written its whole WAL once, and suspends the broker.
func (m *measurement) warmUp(ctx context.Context, c *produceCase) error {
	if err := m.command(ctx, c.broker, "topic create bench -p 4 --config segment.bytes=64MiB "+c.topicFlags, nil); err != nil {
		return err
	}
	for written := 0.0; written < walBytes; {
		r, err := m.bench(ctx, c.broker, load+"1")
		if err != nil {
			return err
		}
		written += r.MBPerSec * r.Seconds * 1e6
	}
	return c.broker.Signal(syscall.SIGSTOP)
}

// takeTurns calls measure for each case and slice, while only the broker of that case runs.
func (m *measurement) takeTurns(ctx context.Context, cases []*produceCase, measure func(context.Context, *produceCase) error) error {
	for range m.slices {
		for _, i := range rand.Perm(len(cases)) {
			c := cases[i]
			if err := errors.Join(c.broker.Signal(syscall.SIGCONT), measure(ctx, c), c.broker.Signal(syscall.SIGSTOP)); err != nil {
				return err
			}
		}
	}
	return nil
}

func (m *measurement) produce(ctx context.Context, c *produceCase) error {
	if c.down {
		m.store.down.Store(&c.prefix)
	}
	before := m.store.received.Load()
	r, err := m.bench(ctx, c.broker, load+m.slice.String())
	c.rate, c.p99 = append(c.rate, r.MBPerSec), append(c.p99, float64(r.Latency.P99)/1000)
	c.uploaded = append(c.uploaded, float64(m.store.received.Load()-before)/1e6/r.Seconds)
	return err
}

func (m *measurement) fetch(ctx context.Context, c *produceCase) error {
	r, err := m.bench(ctx, c.broker, fmt.Sprint("--mode consume --raw --duration ", m.slice))
	c.fetched = append(c.fetched, r.MBPerSec)
	return err
}
