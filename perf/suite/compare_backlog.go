package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"millrace/tools/millrace/bench"
)

const (
	// firstReadBytes is the size of the batches that a first read gets, unless --backlog is smaller.
	firstReadBytes = 800e6
	// wakeRate is the rate of events whose full lz4 batches have 80 MB/s.
	wakeRate = 1_300_000
)

// figureDeviceRead is the MB that the broker read from the device during a consumer's read.
const figureDeviceRead = "device_read_mb"

// backlogRows returns the loads of one consumer that reads a topic from its start.
func backlogRows() []*workload {
	row := func(id, title string, run runner, fill ...string) *workload {
		r := batchRow(16, 100, 4)
		r.id, r.title, r.section, r.run, r.backlog = id, title, sectionConsumers, run, append(r.args, fill...)
		r.diskBound, r.counted, r.reads = false, false, true
		return r
	}
	recent := func(id, title string, records int, run runner) *workload {
		r := requestRow("lz4", records)
		r.id, r.title, r.section, r.unit, r.run = id, title, sectionConsumers, unitMB, run
		r.diskBound, r.counted, r.reads, r.fresh, r.rounds, r.overhead = false, false, true, true, calmMin, 8*time.Second
		return r
	}
	waking := func(id, title string) *workload {
		r := recent(id, title, fullBatch, loadWaking)
		r.args, r.window, r.overhead = append(r.args, "--request-partitions", "4", "--rate", strconv.Itoa(wakeRate)), 10*time.Second, 4*time.Second
		return r
	}
	live := row("C-live", "A backlog on the disk, beside a producer of 10 MB/s", loadBacklogLive)
	live.cold, live.note = true, "The backlog was written at full speed. The p99 is the producer's, and the CPU time includes the broker's work for it."
	live.prepare = func(ctx context.Context, c *comparison, p *contender) error { return c.makeCold(ctx, p.srv) }
	live.rounds, live.overhead = calmMin, hostReclaims
	wake, old := waking("C-wake", "A consumer that wakes after 10 s, beside producers of 80 MB/s"), waking("C-wake-old", "A consumer that wakes after 10 s, while another one reads old records")
	wake.note = "The p99 is the producers', and the CPU time includes the broker's work for them."
	old.companion, old.note = live, "The CPU time and the reads from the device include those for the other consumer."
	first := recent("C-first-250", "The first read of a new backlog, lz4, 250 events a batch", fullBatch, loadFirstRead)
	first.note = "The warm-up has let the cache grow. Where page faults are slow, a new broker reads most of its very first backlog from the disk."
	return []*workload{
		first,
		recent("C-first-8", "The first read of a new backlog, lz4, 8 events a batch", 8, loadFirstRead),
		wake, old,
		row("C-calm", "A second read of a backlog that was written at 50 MB/s", loadBacklog, "--rate", "50000"),
		row("C-full", "A second read of a backlog that was written at full speed", loadBacklog),
		live,
	}
}

// loadBacklog reads the topic from its start to its end.
func loadBacklog(ctx context.Context, s *suite, t *trial) error { return s.readTopic(ctx, t, t.stored) }

// readTopic measures a consumer that reads the topic from its start to its end. The trial is invalid if it gets fewer records than least.
func (s *suite) readTopic(ctx context.Context, t *trial, least int64) error {
	from, read := t.srv.sample(), t.srv.bytesRead()
	rep, err := s.benchOnce(ctx, t.contender, readAll)
	if err != nil {
		return err
	}
	r, to := t.result, t.srv.sample()
	r.set(figureDeviceRead, (t.srv.bytesRead()-read)/1e6)
	r.bookReport(rep)
	r.processors(t.srv, rep, &observed{from: from, to: to}, rep.Seconds, float64(rep.Records), rep.MBPerSec*rep.Seconds/1e3)
	if rep.Records < least {
		r.mark(fmt.Sprintf("%s: %d of %d records were read", markVoid, rep.Records, least))
	}
	return nil
}

// bytesRead returns how much the nodes have read from devices.
func (srv *server) bytesRead() (sum float64) {
	for _, n := range srv.nodes {
		sum += bytesRead(n.Child().PID())
	}
	return sum
}

// producerArgs returns the arguments of `millrace bench` for the producers of a row.
func (w *workload) producerArgs(more ...string) []string {
	args := slices.Concat(w.args, []string{"-s", strconv.Itoa(w.size)}, more)
	if w.producers > 0 {
		args = append(args, "-c", strconv.Itoa(w.producers))
	}
	return args
}

// loadFirstRead fills an empty topic, waits until the machine is at rest, and reads the topic. Each step of the fill offers all missing
// records within one second, so a fast broker gets no larger backlog than a slow one.
func loadFirstRead(ctx context.Context, s *suite, t *trial) error {
	bytes, each := min(firstReadBytes, float64(s.opts.backlog)), float64(t.row.size) // compression only lowers each
	for float64(t.stored)*each < 0.99*bytes {
		missing := strconv.FormatInt(int64(bytes/each)-t.stored+1, 10)
		rep, err := s.benchOnce(ctx, t.contender, t.row.producerArgs("-w", "0", "-d", "1", "--rate", missing))
		if err != nil {
			return fmt.Errorf("fill: %w", err)
		}
		if t.stored += rep.Acked; rep.MeanBatchBytes > 0 {
			each = rep.MeanBatchBytes / float64(rep.Settings.BatchRecords)
		}
	}
	s.rest(ctx)
	s.rested = false
	return loadBacklog(ctx, s, t)
}

// loadBacklogLive is loadBacklog from the disk, while a producer extends the topic.
func loadBacklogLive(ctx context.Context, s *suite, t *trial) error {
	mb := float64(t.stored) * float64(t.row.size) / 1e6
	_, err := s.whileProducing(ctx, t, t.row.producerArgs("--rate", "10000"), func() error {
		return t.result.withControls(ctx, t.srv.dir, func() error { return loadBacklog(ctx, s, t) })
	})
	t.result.requireCold(mb)
	return err
}

// loadWaking runs producers on an empty topic. After the window a consumer reads what they have written so far, while they go on. If the
// row has a companion, another consumer reads that topic from the disk all the time.
func loadWaking(ctx context.Context, s *suite, t *trial) error {
	stopReading := func() error { return nil }
	if t.companion != nil {
		stopReading = s.keepReadingOld(ctx, t.companion)
	}
	rep, err := s.whileProducing(ctx, t, t.row.producerArgs(), func() error {
		sleep(ctx, t.window-sliceLeadIn)
		written, err := storedRecords(ctx, t.srv, t.topic())
		if err != nil {
			return err
		}
		err = s.readTopic(ctx, t, written)
		sleep(ctx, time.Second) // producers that the read has delayed can catch up
		return err
	})
	if err = errors.Join(err, stopReading()); err != nil {
		return err
	}
	t.result.set(figureProduced, rep.BatchMBPerSec)
	if unsustained(rep) {
		t.result.mark(markUnsustained)
	}
	return t.result.stored(ctx, t.srv, t.topic(), rep)
}

// figureProduced is the MB/s of batches that the producers beside a consumer wrote.
const figureProduced = "produced_mb"

// keepReadingOld reads a system's topic from the disk again and again. Files that are written meanwhile stay in the page cache. stop waits
// for the end of the current pass, and returns the error of a pass that failed or missed records.
func (s *suite) keepReadingOld(ctx context.Context, p *contender) (stop func() error) {
	reading, cancel := context.WithCancel(ctx)
	began, ended := time.Now(), make(chan error, 1)
	go func() {
		var err error
		for err == nil && reading.Err() == nil {
			forgetOlder(p.srv.dir, began)
			var rep *bench.Report
			if rep, err = s.benchOnce(ctx, p, readAll); err == nil && rep.Records < p.stored {
				err = fmt.Errorf("%d of %d old records were read", rep.Records, p.stored)
			}
		}
		ended <- err
	}()
	return func() error { cancel(); return <-ended }
}

// whileProducing calls read while a producer with these arguments extends the topic, and returns the producer's report. The latencies of
// the trial are the producer's.
func (s *suite) whileProducing(ctx context.Context, t *trial, args []string, read func() error) (*bench.Report, error) {
	rep, err := s.whileRunning(ctx, t.srv, slices.Concat([]string{"millrace", "bench"}, args, []string{
		"-b", t.srv.addr, "-t", t.topic(), "-w", sliceLeadIn.String(), "-d", time.Hour.String(),
	}), read)
	if rep == nil {
		return nil, err
	}
	if rep.Failed > 0 {
		t.result.mark(fmt.Sprintf("%d failed", rep.Failed))
	}
	t.result.latency("", rep.Latency)
	t.stored += rep.Acked
	return rep, err
}
