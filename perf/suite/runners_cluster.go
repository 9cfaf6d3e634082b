package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/internal/testkit/process"
)

// liveRate is the rate of the open loop during the catch-up of a follower, in records per second. It is the same for all
// systems.
const liveRate = 5000

// The loads of runFollower.
var (
	liveTopic    = topicShape{"live", 1}
	backlogTopic = topicShape{"backlog", 4}
	liveLoad     = append(raw(16, 8), "-t", liveTopic.name, "-s", strconv.Itoa(recordSmall), "--rate", strconv.Itoa(liveRate))
	backlogLoad  = append(raw(4, 5), "-t", backlogTopic.name, "-p", strconv.Itoa(backlogTopic.partitions), "-s", strconv.Itoa(recordLarge), "--batch", strconv.Itoa(64<<10))
)

// runFollower stops a follower, writes a backlog and starts the follower again during an open loop. Then it measures the
// open loop alone.
func runFollower(ctx context.Context, s *suite, t *trial) error {
	srv, r := t.srv, t.result
	obs, err := srv.observer()
	if err != nil {
		return err
	}
	defer obs.close()
	if _, err := obs.makeTopic(ctx, backlogTopic); err != nil {
		return err
	}
	live, err := obs.makeTopic(ctx, liveTopic)
	if err != nil {
		return err
	}
	follower, err := obs.victim(ctx, live.partitions[0].leader)
	if err != nil {
		return err
	}
	follower.Child().Stop(30 * time.Second)
	for _, topic := range []topicShape{backlogTopic, liveTopic} {
		if _, err := obs.await(ctx, topic.name, inSyncTimeout, ledWithout(follower.ID)); err != nil {
			return fmt.Errorf("broker %d was stopped: %w", follower.ID, err)
		}
	}
	missed, err := s.fillBacklog(ctx, srv)
	if err != nil {
		return err
	}
	r.set("filled_mb", missed/1e6)

	load, err := launchLoad(srv, s.bin("millrace"), append([]string{"bench", "-b", srv.addr, "-d", seconds(catchUpMax), "--warmup", "1"}, liveLoad...)...)
	if err != nil {
		return err
	}
	defer load.proc.Stop(time.Second) // after a success it has already exited
	select {
	case <-load.opened:
	case <-load.proc.Done():
		return fmt.Errorf("the open loop has ended: %s", load.proc.Tail())
	case <-ctx.Done():
		return ctx.Err()
	}
	began := time.Now()
	if err := follower.Launch(); err != nil {
		return err
	}
	if err := follower.AwaitReady(ctx); err != nil {
		return err
	}
	ready := time.Since(began)
	device := func() map[string]float64 { return nil }
	var watching sync.WaitGroup
	if s.probes.perf != "" {
		watching.Go(func() { device = s.probes.watchDevice(ctx, srv, s.opts.probe) })
	}
	defer func() { // evaluating it needs processor time, so that comes last
		watching.Wait()
		r.spent(spent{device: device()})
	}()
	for _, topic := range []topicShape{backlogTopic, liveTopic} {
		if _, err := obs.await(ctx, topic.name, catchUpMax, inSync(clusterNodes)); err != nil {
			return err
		}
	}
	took := time.Since(began)
	load.proc.Signal(syscall.SIGTERM)
	rep, err := load.report(ctx)
	if rep == nil {
		return fmt.Errorf("the open loop left no report: %w", err)
	}
	r.Brokers = len(srv.nodes)
	r.latency("", rep.Latency)
	if unsustained(rep) {
		r.mark("the open loop was not sustained meanwhile")
	}
	// This is measured last, because brokers that have just started are still writing their new write-ahead logs for the
	// first time.
	alone, err := s.benchReport(ctx, srv, append([]string{"-d", seconds(t.window), "--warmup", seconds(s.opts.warmup)}, liveLoad...)...)
	if err != nil {
		return fmt.Errorf("alone: %w", err)
	}
	if unsustained(alone) {
		r.mark("the open loop was not sustained alone")
	}
	r.beside(alone, rep)
	if rep.Failed > 0 {
		r.mark(fmt.Sprintf("%d failed", rep.Failed))
	}
	r.set("ready_s", ready.Seconds())
	r.set("sync_s", took.Seconds())
	r.set("catchup_mb", missed/1e6/max(took-ready, time.Millisecond).Seconds())
	for _, t := range []topicShape{backlogTopic, liveTopic} {
		if err := obs.sameReplicas(ctx, t.name); err != nil {
			r.mark(markVoid + ": " + t.name + ": " + err.Error())
		}
	}
	return nil
}

// catchUpMax is the time limit for a follower to catch up.
const catchUpMax = 5 * time.Minute

// fillStep is the maximum duration of one load that writes a part of the backlog.
const fillStep = 2 * time.Second

// fillBacklog writes the backlog and returns the number of acknowledged bytes of records.
func (s *suite) fillBacklog(ctx context.Context, srv *server) (written float64, err error) {
	for step := fillStep / 4; written < float64(s.opts.backlog); {
		rep, err := s.benchReport(ctx, srv, append([]string{"-d", seconds(step), "--warmup", "0"}, backlogLoad...)...)
		if err != nil {
			return written, fmt.Errorf("backlog: %w", err)
		}
		written += float64(rep.Acked * recordLarge)
		left := (float64(s.opts.backlog) - written) / 1e6 / max(rep.MBPerSec, 1)
		step = min(fillStep, max(100*time.Millisecond, time.Duration(left*float64(time.Second))))
	}
	return written, nil
}

// victim returns a node other than those in without, and not the controller if possible.
func (o *observer) victim(ctx context.Context, without ...int32) (*process.Process, error) {
	controller, err := o.controller(ctx)
	if err != nil {
		return nil, err
	}
	var chosen *process.Process
	for _, n := range o.srv.nodes {
		if !slices.Contains(without, int32(n.ID)) && (chosen == nil || chosen.ID == int(controller)) {
			chosen = n
		}
	}
	return chosen, nil
}

// runPartitions creates many partitions and kills a broker.
func runPartitions(ctx context.Context, s *suite, t *trial) error {
	srv, r := t.srv, t.result
	obs, err := srv.observer()
	if err != nil {
		return err
	}
	defer obs.close()
	if _, err := obs.makeTopic(ctx, topicShape{"first", 1}); err != nil { // waits until all brokers are registered
		return err
	}
	began := time.Now()
	many, err := obs.makeTopic(ctx, topicShape{"many", s.opts.partitions})
	if err != nil {
		return err
	}
	r.Brokers = len(srv.nodes)
	r.set("partitions", float64(s.opts.partitions))
	r.set("create_s", time.Since(began).Seconds())
	client, err := srv.impatient()
	if err != nil {
		return err
	}
	defer client.Close()
	var all []int32
	for i := range many.partitions {
		all = append(all, i)
	}
	began = time.Now()
	times, err := writeEach(ctx, client, "many", all)
	if err != nil {
		return err
	}
	r.set("first_s", times[len(times)-1].Sub(began).Seconds())
	sample := srv.sample()
	r.set("rss_most", sample.rss())

	victim, err := obs.victim(ctx)
	if err != nil {
		return err
	}
	var led []int32
	now, err := obs.state(ctx, "many")
	if err != nil {
		return err
	}
	for i, part := range now.partitions {
		if int(part.leader) == victim.ID {
			led = append(led, i)
		}
	}
	if len(led) == 0 {
		return fmt.Errorf("broker %d leads nothing", victim.ID)
	}
	r.set("led", float64(len(led)))
	began = time.Now()
	victim.Child().Kill()
	if times, err = writeEach(ctx, client, "many", led); err != nil {
		return err
	}
	r.set("failover_half_s", times[len(times)/2].Sub(began).Seconds())
	r.set("failover_s", times[len(times)-1].Sub(began).Seconds())

	began = time.Now()
	if err := victim.Launch(); err != nil {
		return err
	}
	if _, err := obs.await(ctx, "many", catchUpMax, inSync(clusterNodes)); err != nil {
		return err
	}
	r.set("rejoin_s", time.Since(began).Seconds())
	if err := obs.sameReplicas(ctx, "many"); err != nil {
		r.mark(markVoid + ": " + err.Error())
	}
	return nil
}

// The delay before a client retries, and the least time between two Metadata requests.
const (
	retryAfter = 10 * time.Millisecond
	askAfter   = 20 * time.Millisecond
)

// impatient returns a client with short delays and a manual partitioner, so that the measured time is that of the
// cluster.
func (srv *server) impatient() (*kgo.Client, error) {
	return kgo.NewClient(append(srv.seeds(), kgo.DisableClientMetrics(), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.MetadataMinAge(askAfter), kgo.RetryBackoffFn(func(int) time.Duration { return retryAfter }), kgo.RecordRetries(1<<30), kgo.AlwaysRetryEOF(), kgo.MaxBufferedRecords(1<<16),
		kgo.ProduceRequestTimeout(2*time.Second), kgo.RequestTimeoutOverhead(time.Second), kgo.DialTimeout(time.Second))...)
}

// probeMax is the time limit for partitions to accept a record.
const probeMax = 3 * time.Minute

// writeEach writes one record to each partition and returns the sorted times of the acknowledgements.
func writeEach(ctx context.Context, client *kgo.Client, topic string, partitions []int32) ([]time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, probeMax)
	defer cancel()
	var mu sync.Mutex
	var times []time.Time
	var failed error
	var all sync.WaitGroup
	for _, i := range partitions {
		all.Add(1)
		client.Produce(ctx, &kgo.Record{Topic: topic, Partition: i, Value: []byte("x")}, func(_ *kgo.Record, err error) {
			defer all.Done()
			mu.Lock()
			defer mu.Unlock()
			times = append(times, time.Now())
			if err != nil && failed == nil {
				failed = fmt.Errorf("partition %d: %w", i, err)
			}
		})
	}
	all.Wait()
	slices.SortFunc(times, time.Time.Compare)
	return times, failed
}
