package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"millrace/tools/millrace/bench"
)

// neighbour prepares a system for one trial, and returns the work that keeps the system busy in it.
type neighbour func(ctx context.Context, c *comparison, p *contender) (work, error)

// work lasts for about the window of the trial, or until it is complete.
type work func(ctx context.Context, t *trial) (*achievement, error)

// achievement is the result of a neighbour's work.
type achievement struct {
	mb    float64      // MB/s
	check func() error // verifies the work when the measurement is over; may be nil
	// ofApplication means that there is no neighbour, so that the row shows the application's rate.
	ofApplication bool
}

// markStarved is the mark of a slice in which a neighbour has no rate. Such a slice is missing from the medians of the rate.
const markStarved = "a neighbour achieved nothing during a slice"

// figureSecond is the MB/s of the second of two neighbours.
const figureSecond = "second_mb"

// nobody leaves the application alone. It has no achievement, so the row shows the application's rate.
func nobody(context.Context, *comparison, *contender) (work, error) {
	return func(ctx context.Context, t *trial) (*achievement, error) {
		sleep(ctx, t.window)
		return nil, nil
	}, nil
}

// producers returns the arguments of idempotent producers with five requests in flight, each of which has so many batches of so many records.
func producers(connections, records, batches int) []string {
	return raw(connections, 5, "--idempotent", "--batch-records", strconv.Itoa(records), "--request-partitions", strconv.Itoa(batches))
}

// fullBatches returns the arguments of producers with 1 MB in flight on each connection.
func fullBatches(connections int) []string { return producers(connections, fullBatch, 4) }

// neighbourClient runs `millrace bench` for the window of a trial. It gets only idle CPU time, since a real neighbour runs on another
// machine. --quick leaves that out, so that the rows also run on a busy machine.
func (c *comparison) neighbourClient(ctx context.Context, t *trial, topic string, args []string) (*bench.Report, error) {
	command := slices.Concat([]string{c.bin("millrace"), "bench", "--explain=false", "-b", t.srv.addr, "-t", topic, "-d", t.window.String()}, args)
	if !slices.Equal(args, readFromStart) {
		ramp := t.window / 8 // a producer's rate leaves out the time in which its first requests are under way
		command = append(command, "-s", strconv.Itoa(eventBytes), "--drain", "60", "-w", ramp.String(), "-d", (t.window - ramp).String())
	}
	if !c.plan.quick {
		command = append([]string{"chrt", "--idle", "0"}, command...)
	}
	load, err := launchLoad(t.srv, command[0], command[1:]...)
	if err != nil {
		return nil, err
	}
	rep, err := load.report(ctx)
	switch {
	case rep != nil && rep.Failed > 0 && rep.Records > 0: // failed records are a mark of the result
		return rep, nil
	case rep == nil && strings.Contains(load.proc.Tail(), bench.ErrNothing.Error()): // so is a client that has only waited, which leaves no report
		return &bench.Report{Seconds: t.window.Seconds()}, nil
	}
	return rep, err
}

// neighbourClients runs a client on each topic at the same time. The nth client has the nth arguments.
func (c *comparison) neighbourClients(ctx context.Context, t *trial, topics []string, args [][]string) ([]*bench.Report, error) {
	reports, errs := make([]*bench.Report, len(topics)), make([]error, len(topics))
	var all sync.WaitGroup
	for i, topic := range topics {
		all.Go(func() { reports[i], errs[i] = c.neighbourClient(ctx, t, topic, args[i]) })
	}
	all.Wait()
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	for _, rep := range reports {
		t.result.bookFailures(rep)
		if t.acked += rep.Acked; rep.Records == 0 {
			t.result.mark(markStarved)
		}
	}
	return reports, nil
}

// bulk returns one or two producers at full speed, each with its own topic.
func bulk(args ...[]string) neighbour {
	return func(ctx context.Context, c *comparison, p *contender) (work, error) {
		const suffix = "-second"
		topics := []string{p.topic(), p.topic() + suffix}[:len(args)]
		if len(topics) > 1 {
			if err := p.addSideTopic(ctx, suffix, p.row.partitions); err != nil {
				return nil, err
			}
		}
		return func(ctx context.Context, t *trial) (*achievement, error) {
			reports, err := c.neighbourClients(ctx, t, topics, args)
			if err != nil {
				return nil, err
			}
			t.result.latency("", reports[0].Latency)
			if len(reports) > 1 {
				t.result.set(figureSecond, reports[1].BatchMBPerSec)
			}
			return &achievement{mb: reports[0].BatchMBPerSec, check: func() (err error) {
				for i, rep := range reports {
					err = errors.Join(err, t.result.stored(ctx, t.srv, topics[i], rep))
				}
				return err
			}}, nil
		}, nil
	}
}

// bulkWithConsumer is a bulk producer whose records are read at once, beside a rare offset commit.
func bulkWithConsumer(ctx context.Context, c *comparison, p *contender) (work, error) {
	if err := p.addSideTopic(ctx, appSuffix, rareCommitter.partitions); err != nil {
		return nil, err
	}
	produce, err := bulk(append(fullBatches(8), "-m", "end-to-end"))(ctx, c, p)
	return func(ctx context.Context, t *trial) (done *achievement, err error) {
		commits, err := rareCommitter.during(ctx, c.suite, t, func() (err error) { done, err = produce(ctx, t); return err })
		if err == nil {
			t.result.bookFailures(commits)
		}
		return done, err
	}, err
}

// backlogBytes returns the size of the data for a neighbour: on a volume a little more than it can read in a slice.
func (c *comparison) backlogBytes() float64 {
	if c.disk == diskVolume {
		return min(float64(c.opts.backlog), 1.1*c.plan.volume.mb*1e6*c.window().Seconds())
	}
	return float64(c.opts.backlog)
}

// writeBacklog writes about so many bytes of full batches to a topic, and returns their exact size. The producer's rate is limited, so
// that a fast broker gets no more than a slow one.
func (c *comparison) writeBacklog(ctx context.Context, p *contender, topic string, bytes float64) (written float64, err error) {
	mb := 500.0
	if c.disk == diskVolume {
		mb = c.plan.volume.mb
	}
	for least := 0.1; written < 0.9*bytes; {
		takes := max(least, (bytes-written)/1e6/mb)
		rep, err := c.benchReport(ctx, p.srv, append(fullBatches(2*len(p.srv.nodes)), "-t", topic, "-s", strconv.Itoa(eventBytes), "-w", "0",
			"-d", fmt.Sprintf("%.2f", takes), "--rate", fmt.Sprintf("%.0f", (bytes-written)/takes/storedEvent), "--drain", "60")...)
		if errors.Is(err, fs.ErrNotExist) && least < 5 { // a stall has taken all of the producer's time, so there is no report
			least *= 2
			continue
		} else if err != nil {
			return 0, fmt.Errorf("fill: %w", err)
		}
		p.stored += rep.Acked
		written += float64(rep.Acked) * cmp.Or(rep.MeanBatchBytes/fullBatch, storedEvent)
	}
	return written, nil
}

// storedEvent is about the size of an event in an uncompressed batch.
const storedEvent = eventBytes + 10

// oldTopics returns topics whose records are only on the disk. They are written for the first trial of a row, and serve all later ones.
func (c *comparison) oldTopics(ctx context.Context, p *contender, count int) ([]string, error) {
	for old := p.companion; len(old.topics) < count; {
		if err := c.addTopic(ctx, old); err != nil {
			return nil, err
		}
		if err := p.createTopic(ctx, topicShape{old.topic(), 16}, nil); err != nil {
			return nil, err
		}
		if _, err := c.writeBacklog(ctx, old, old.topic(), c.backlogBytes()/float64(count)); err != nil {
			return nil, err
		}
	}
	return p.companion.topics, c.makeCold(ctx, p.srv)
}

// readFromStart has the arguments of a consumer with the Java client's fetch sizes.
var readFromStart = []string{"-m", "consume", "--raw"}

// oldReaders returns consumers, each of which reads its own topic from the disk.
func oldReaders(count int) neighbour {
	return func(ctx context.Context, c *comparison, p *contender) (work, error) {
		topics, err := c.oldTopics(ctx, p, count)
		return func(ctx context.Context, t *trial) (*achievement, error) {
			before := t.srv.bytesRead()
			reports, err := c.neighbourClients(ctx, t, topics, slices.Repeat([][]string{readFromStart}, count))
			if err != nil {
				return nil, err
			}
			return t.readCold(before, reports), nil
		}, err
	}
}

// readCold returns the achievement of consumers that have run at the same time. before is the result of bytesRead at their start.
func (t *trial) readCold(before float64, reports []*bench.Report) *achievement {
	var mb, longest float64
	for _, rep := range reports {
		mb, longest = mb+rep.MBPerSec*rep.Seconds, max(longest, rep.Seconds)
	}
	t.result.set(figureDeviceRead, (t.srv.bytesRead()-before)/1e6)
	t.result.requireCold(mb)
	return &achievement{mb: mb / longest}
}

// laggingReader is a consumer of old records. The second neighbour are producers at two thirds of the disk's rate.
func laggingReader(ctx context.Context, c *comparison, p *contender) (work, error) {
	diskMB := c.plan.volume.mb
	if c.disk != diskVolume {
		if c.limit(figureDeviceRate) == 0 {
			if err := c.runLimits(ctx, "device"); err != nil {
				return nil, fmt.Errorf("measure the disk's rate: %w", err)
			}
		}
		diskMB = c.limit(figureDeviceRate)
	}
	produce := append(fullBatches(8), "--rate", fmt.Sprintf("%.0f", diskMB*1e6*2/3/storedEvent))
	old, err := c.oldTopics(ctx, p, 1)
	return func(ctx context.Context, t *trial) (*achievement, error) {
		before := t.srv.bytesRead()
		reports, err := c.neighbourClients(ctx, t, []string{old[0], t.topic()}, [][]string{readFromStart, produce})
		if err != nil {
			return nil, err
		}
		t.result.set(figureSecond, reports[1].BatchMBPerSec)
		return t.readCold(before, reports[:1]), nil
	}, err
}

// perSecond returns the MB/s of work on so many bytes that began at a time and is complete now.
func perSecond(bytes float64, began time.Time) float64 {
	return bytes / 1e6 / time.Since(began).Seconds()
}
