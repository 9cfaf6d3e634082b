package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"syscall"
	"time"
)

// loadBacklog reads the topic from its start to its end.
func loadBacklog(ctx context.Context, s *suite, t *trial) error {
	from := t.srv.sample()
	rep, err := s.benchOnce(ctx, t.contender, readAll)
	if err != nil {
		return err
	}
	r, to := t.result, t.srv.sample()
	r.bookReport(rep)
	r.processors(t.srv, rep, &observed{from: from, to: to}, rep.Seconds, float64(rep.Records), rep.MBPerSec*rep.Seconds/1e3)
	if rep.Records < t.stored {
		r.mark(fmt.Sprintf("%s: %d of %d records were read", markVoid, rep.Records, t.stored))
	}
	return nil
}

// loadBacklogLive is loadBacklog from the disk, while a producer extends the topic. The latencies are the producer's.
func loadBacklogLive(ctx context.Context, s *suite, t *trial) error {
	forget(t.srv.dir)
	producer, err := launchLoad(t.srv, s.bin("millrace"), slices.Concat([]string{"bench"}, t.row.args, []string{
		"-b", t.srv.addr, "-t", t.topic(), "-s", strconv.Itoa(t.row.size), "--rate", "10000", "-w", sliceLeadIn.String(), "-d", time.Hour.String(),
	})...)
	if err != nil {
		return err
	}
	if producer.reached(ctx, producer.opened) {
		err = loadBacklog(ctx, s, t)
	}
	producer.proc.Signal(syscall.SIGTERM)
	rep, producerErr := producer.report(ctx)
	if rep == nil {
		return errors.Join(err, producerErr)
	}
	if rep.Failed > 0 {
		t.result.mark(fmt.Sprintf("%d failed", rep.Failed))
	}
	t.result.latency("", rep.Latency)
	t.stored += rep.Acked
	return err
}
