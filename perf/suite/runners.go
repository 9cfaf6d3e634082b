package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/internal/testkit/process"
	"millrace/tools/millrace/bench"
)

// rate returns the arguments for a row with a given rate, which is a share of the rate that another row has reached in
// this run.
func (s *suite) rate(w *workload, system string) []string {
	if w.share == 0 {
		return nil
	}
	key := w.of + " " + system
	if s.reached[key] == 0 {
		s.reached[key] = defaultRate(w)
		s.note("%s: %s on %s has not run before, so its rate is taken to be %.0f a second", w.id, w.of, system, s.reached[key])
	}
	return []string{"--rate", strconv.FormatFloat(s.reached[key]*w.share, 'f', 0, 64)}
}

// defaultRate is used if the other row has not run.
func defaultRate(w *workload) float64 {
	if w.large {
		return 200_000
	}
	return 40_000
}

// runProduce runs one load generator that produces, or produces and consumes.
func runProduce(ctx context.Context, s *suite, t *trial) error {
	_, err := s.runTrial(ctx, t)
	return err
}

// runTrial runs a trial at the rate of its row. It fails if no record got through.
func (s *suite) runTrial(ctx context.Context, t *trial, more ...string) (*bench.Report, error) {
	rep, err := s.generate(ctx, t, append(s.rate(t.row, t.srv.system), more...)...)
	if err == nil && rep.Records == 0 {
		return nil, fmt.Errorf("no record got through: %v", rep.Failures)
	}
	return rep, err
}

// runAlone runs the producer of a row without its consumers, profiles and verification.
func (s *suite) runAlone(ctx context.Context, beside *trial, topic string) (*bench.Report, error) {
	t := beside.on(topic)
	t.result, t.leadIn, t.profile, t.verify = t.newResult(), t.warmup, "", false
	rep, err := s.runTrial(ctx, t, "-m", "produce")
	if err == nil && rep.Failed > 0 {
		return nil, fmt.Errorf("the producer alone: %v", rep.Failures)
	}
	return rep, err
}

// runTail measures a producer whose records are read by tail readers, and then the producer alone. The difference is the
// cost of the readers.
func runTail(ctx context.Context, s *suite, t *trial) error {
	rep, err := s.runTrial(ctx, t)
	if err != nil {
		return err
	}
	alone, err := s.runAlone(ctx, t, "alone")
	if err != nil {
		return err
	}
	t.result.beside(alone, rep)
	t.result.set("cpu_per_gb_out", (rep.CPU.BrokerPerGB-alone.CPU.BrokerPerGB)/float64(t.row.consumers))
	return nil
}

// beside sets the effect of readers on a producer.
func (r *result) beside(alone, rep *bench.Report) {
	if alone.Latency != nil && rep.Latency != nil {
		r.set("p99_alone", float64(alone.Latency.P99))
		r.set("p99_times", float64(rep.Latency.P99)/float64(alone.Latency.P99))
	}
}

// fill writes the topic "backlog" with a load, and checks that it has all acknowledged records.
func (s *suite) fill(ctx context.Context, t *trial, load []string) error {
	args := []string{"-w", "0", "-d", seconds(s.opts.fill), "-t", "backlog", "-s", strconv.Itoa(t.row.size), "-p", strconv.Itoa(max(1, t.row.partitions))}
	rep, err := s.benchReport(ctx, t.srv, append(args, load...)...)
	if err != nil {
		return fmt.Errorf("fill: %w", err)
	}
	return t.result.stored(ctx, t.srv, "backlog", rep)
}

// backlog fills a topic, and then limits the memory of the broker to less than the topic's size.
func (s *suite) backlog(ctx context.Context, t *trial) error {
	if err := s.fill(ctx, t, t.row.args); err != nil {
		return err
	}
	filled := directoryBytes(t.srv.dir)
	forget(t.srv.dir)
	if !s.limitMemory(t.srv.leader().Child().PID(), max(int64(filled)/4, 192<<20)) {
		t.result.mark("memory not limited")
	}
	sleep(ctx, settle)
	return nil
}

// runCatchUp measures readers of a backlog.
func runCatchUp(ctx context.Context, s *suite, t *trial) error {
	srv, r := t.srv, t.result
	if err := s.backlog(ctx, t); err != nil {
		return err
	}
	draw := func() spent { return spent{} }
	before := srv.sample()
	args := []string{"bench", "-b", srv.addr, "-m", "consume", "--raw", "-t", "backlog", "--consumers", strconv.Itoa(t.row.consumers), "-d", "60"}
	reader, err := launchLoad(srv, s.bin("millrace"), append(args, srv.access.args...)...)
	if err != nil {
		return err
	}
	var profiling sync.WaitGroup
	if t.profile != "" {
		profiling.Go(func() { draw = s.profile(ctx, srv, reader.proc, t.profile, time.Second) })
	}
	rep, err := reader.report(ctx)
	profiling.Wait()
	r.spent(draw())
	if err != nil {
		return err
	}
	after := srv.sample()
	r.bookReport(rep)
	r.set("broker_cores", rep.CPU.BrokerCores)
	r.set("cpu_per_gb", rep.CPU.BrokerPerGB)
	r.set("us_per_msg", rep.CPU.BrokerPerMillion)
	r.set("rss", after.rss())
	r.set("steal", after.cpu.StolenSince(before.cpu))
	return nil
}

// runCatchUpLive measures a producer alone, and then together with a reader of a backlog. The figures are those of the
// second measurement.
func runCatchUpLive(ctx context.Context, s *suite, t *trial) error {
	if err := s.backlog(ctx, t); err != nil {
		return err
	}
	alone, err := s.runAlone(ctx, t, "live")
	if err != nil {
		return err
	}
	reading, stop := context.WithCancel(ctx)
	var readers sync.WaitGroup
	readers.Go(func() { s.keepReading(reading, t.srv, "backlog") })
	rep, err := s.runTrial(ctx, t.on("live"))
	stop()
	readers.Wait()
	if err != nil {
		return err
	}
	t.result.beside(alone, rep)
	return nil
}

// keepReading repeatedly reads a topic from start to end.
func (s *suite) keepReading(ctx context.Context, srv *server, topic string) {
	for ctx.Err() == nil {
		_, err := process.Output(ctx, s.bin("millrace"), "bench", "-b", srv.addr, "-m", "consume", "--raw", "-t", topic, "-d", "60", "--progress", "0")
		if err != nil {
			sleep(ctx, settle) // the topic may not exist yet
		}
	}
}

// runMixed measures all kinds of requests together.
func runMixed(ctx context.Context, s *suite, t *trial) error {
	beside, stop := context.WithCancel(ctx)
	var others sync.WaitGroup
	others.Go(func() { s.keepReading(beside, t.srv, "mixed") })
	var commits atomic.Int64
	var commitErr error
	others.Go(func() { commitErr = commitOffsets(beside, t.srv.addr, &commits) })
	began := time.Now()
	_, err := s.runTrial(ctx, t.on("mixed"))
	took := time.Since(began)
	stop()
	others.Wait()
	if err != nil {
		return err
	}
	t.result.set("commits_per_s", float64(commits.Load())/took.Seconds())
	if commitErr != nil && beside.Err() == nil {
		return commitErr
	}
	return nil
}

// commitPause is the pause after which commits and Metadata requests are about 5 % of the requests of the mixed load.
const commitPause = 5 * time.Millisecond

func commitOffsets(ctx context.Context, addr string, done *atomic.Int64) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(addr, ",")...), kgo.DisableClientMetrics())
	if err != nil {
		return err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	for ctx.Err() == nil {
		offsets := kadm.Offsets{}
		offsets.AddOffset("mixed", 0, done.Load(), -1)
		if _, err := admin.CommitOffsets(ctx, "perf", offsets); err != nil && ctx.Err() == nil {
			return fmt.Errorf("commit: %w", err)
		}
		if _, err := admin.Metadata(ctx, "mixed"); err != nil && ctx.Err() == nil {
			return fmt.Errorf("metadata: %w", err)
		}
		done.Add(2)
		sleep(ctx, commitPause)
	}
	return nil
}

// runRdkafka runs the load generator with librdkafka.
func runRdkafka(ctx context.Context, s *suite, t *trial) error {
	if _, err := os.Stat(s.bin(t.row.generator[0])); err != nil {
		return errors.New("SKIPPED: the librdkafka load generator was not built (see the start of the output)")
	}
	rep, err := s.runTrial(ctx, t)
	if err != nil || isNull(t.srv.system) {
		return err
	}
	return t.result.stored(ctx, t.srv, t.topic(), rep)
}

// stored marks a run as invalid if its topic does not have all acknowledged records. Failed ones may be in the topic or
// not.
func (r *result) stored(ctx context.Context, srv *server, topic string, rep *bench.Report) error {
	stored, err := storedRecords(ctx, srv, topic)
	if err != nil {
		return err
	}
	if stored < rep.Acked || stored > rep.Acked+rep.Failed {
		r.mark(fmt.Sprintf(markVoid+": %d acknowledged, %d stored", rep.Acked, stored))
	}
	r.set("verified", float64(stored))
	return nil
}

func storedRecords(ctx context.Context, srv *server, topic string) (n int64, err error) {
	client, err := kgo.NewClient(append(srv.seeds(), kgo.DisableClientMetrics())...)
	if err != nil {
		return 0, err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	starts, err := admin.ListStartOffsets(ctx, topic)
	if err != nil {
		return 0, err
	}
	ends, err := admin.ListEndOffsets(ctx, topic)
	if err != nil {
		return 0, err
	}
	ends.Each(func(e kadm.ListedOffset) {
		start, _ := starts.Lookup(topic, e.Partition)
		n += e.Offset - start.Offset
	})
	return n, errors.Join(starts.Error(), ends.Error())
}
