package compat

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// inputTopic has the numbers from 0 on, one in each record. The programs of a killRun copy it.
	inputTopic = "input"
	// inputInterval is the time between two records of the input.
	inputInterval = 10 * time.Millisecond
	// progressTimeout is how long all programs may take to copy what was written after a kill. It is longer than a
	// transaction's timeout and a session together.
	progressTimeout = 3 * time.Minute
)

// promise is how often a program copies each record.
type promise int

const (
	exactlyOnce promise = iota
	atLeastOnce
)

// killRun is a cluster whose nodes are killed, one after the other, while programs copy a growing input. Every
// coordinator and every leader is on one of the nodes, so each of them is killed at least once.
type killRun struct {
	t     *testing.T
	nodes []*server
	seeds string // the addresses of the nodes, with commas between
	admin *kadm.Client
	// inputFile has the numbers of inputTopic, one in each line.
	inputFile string

	ctx     context.Context // ends with the error of a program that has failed
	fail    context.CancelCauseFunc
	running sync.WaitGroup
	written atomic.Int64 // acknowledged records of the input
	outputs map[string]*output
	summary []string // the end of a failed test's log
}

// output is what a reader of committed records has found in the topic of one program.
type output struct {
	promise promise
	copies  map[int64]int
	whole   int64 // all numbers below it have been found
}

func newKillRun(t *testing.T) *killRun {
	t.Helper()
	r := &killRun{t: t, outputs: map[string]*output{}}
	t.Cleanup(func() { // after the cleanups that print the long logs, so that the end of the output names the cause
		if t.Failed() {
			t.Logf("in short:\n%s", strings.Join(r.summary, "\n"))
		}
	})
	r.nodes = newCluster(t, "--config", "testdata/kills.properties")
	var seeds []string
	for _, n := range r.nodes {
		seeds = append(seeds, n.addr)
	}
	r.seeds, r.inputFile = strings.Join(seeds, ","), filepath.Join(t.TempDir(), "input")
	r.admin = kadm.NewClient(r.client())
	r.ctx, r.fail = context.WithCancelCause(t.Context())
	r.createTopic(inputTopic)
	return r
}

// fatalf ends the test, and repeats the reason in the summary.
func (r *killRun) fatalf(format string, args ...any) {
	r.t.Helper()
	r.summary = append(r.summary, fmt.Sprintf(format, args...))
	r.t.Fatalf(format, args...)
}

func (r *killRun) client(opts ...kgo.Opt) *kgo.Client {
	return franz(r.t, r.nodes[0].addr, append(opts, kgo.SeedBrokers(strings.Split(r.seeds, ",")...))...)
}

func (r *killRun) createTopic(topic string) {
	r.t.Helper()
	if _, err := r.admin.CreateTopic(within(r.t, readyTimeout), 3, 3, nil, topic); err != nil {
		r.t.Fatal(err)
	}
}

// expect creates the topic to which a program copies the input.
func (r *killRun) expect(topic string, p promise) {
	r.t.Helper()
	r.createTopic(topic)
	r.outputs[topic] = &output{promise: p, copies: map[int64]int{}}
}

// expectFromQueue is expect for a member of the share group of the same name, which begins with the first record.
func (r *killRun) expectFromQueue(topic string) {
	r.t.Helper()
	r.expect(topic, atLeastOnce)
	millrace(r.t, "config", "set", "group:"+topic, "share.auto.offset.reset=earliest", "-b", r.seeds)
}

// run calls a function until the test ends. Its first error fails the test.
func (r *killRun) run(name string, f func(ctx context.Context) error) {
	r.running.Go(func() {
		for r.ctx.Err() == nil {
			if err := f(r.ctx); err != nil {
				r.fail(fmt.Errorf("%s: %w", name, err))
			}
		}
	})
	r.t.Cleanup(func() { // before the cleanups of the clients and files that f uses
		r.fail(nil)
		r.running.Wait()
	})
}

// start runs a program until the test ends, and again whenever it exits with 0. A failed test shows its output.
func (r *killRun) start(name, program string, args ...string) {
	r.t.Helper()
	log, err := os.Create(filepath.Join(r.t.TempDir(), "output"))
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() {
		_ = log.Close() // only the program has written to it
		if r.t.Failed() {
			text, _ := os.ReadFile(log.Name()) // an unreadable log is not another failure
			r.t.Logf("the output of %s:\n%s", name, tail(text, 8<<10))
			r.summary = append(r.summary, fmt.Sprintf("%s printed last: %q", name, lastMessages(string(text))))
		}
	})
	r.run(name, func(ctx context.Context) error {
		cmd := exec.CommandContext(ctx, program, args...)
		cmd.Stdout, cmd.Stderr = log, log
		cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		return cmd.Run()
	})
}

// lastMessages returns the beginnings of a program's last lines, without the indented lines of stack traces.
func lastMessages(output string) []string {
	var messages []string
	for line := range strings.Lines(output) {
		if text := strings.TrimSpace(line); text != "" && strings.HasPrefix(line, text) {
			messages = append(messages, fmt.Sprintf("%.200s", text))
		}
	}
	return messages[max(0, len(messages)-4):]
}

// killEachNode writes the input, and kills and restarts each node. Before and after each of these steps, all programs
// must have copied a record that was written after the step before, and all records before it.
func (r *killRun) killEachNode() {
	r.t.Helper()
	r.writeInput()
	reader := r.client(kgo.ConsumeTopics(slices.Collect(maps.Keys(r.outputs))...), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(time.Second))
	r.awaitCopies(reader, "the start")
	for i, n := range r.nodes {
		n.kill()
		r.awaitCopies(reader, fmt.Sprintf("the kill of node %d", i+1))
		n.start()
		inSync(r.t, n)
		r.awaitCopies(reader, fmt.Sprintf("the restart of node %d", i+1))
	}
}

func (r *killRun) writeInput() {
	r.t.Helper()
	file, err := os.Create(r.inputFile)
	if err != nil {
		r.t.Fatal(err)
	}
	writer := r.client(kgo.DefaultProduceTopic(inputTopic), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.ProducerLinger(0))
	tick := time.NewTicker(inputInterval)
	r.t.Cleanup(func() {
		tick.Stop()
		_ = file.Close() // nothing reads it any more
	})
	r.run("the writer of the input", func(ctx context.Context) error {
		<-tick.C
		number := strconv.FormatInt(r.written.Load(), 10)
		_, err := io.WriteString(file, number+"\n")
		err = errors.Join(err, writer.ProduceSync(ctx, kgo.StringRecord(number)).FirstErr())
		r.written.Add(1)
		return err
	})
}

// awaitCopies reads the outputs until each has all of the input so far and some later records of each partition: a
// copy too many that a kill has caused comes before those.
func (r *killRun) awaitCopies(reader *kgo.Client, after string) {
	r.t.Helper()
	began, goal := time.Now(), r.written.Load()+30
	ctx, cancel := context.WithTimeout(r.ctx, progressTimeout)
	defer cancel()
	var last string
	var readErr error // the reader retries, but its last error may explain a missing record
	for _, topic := range slices.Sorted(maps.Keys(r.outputs)) {
		for r.outputs[topic].whole < goal {
			last = topic
			if ctx.Err() != nil {
				r.fatalf("after %s %s lacks record %d of %d (%d were found): %v; the reader's last error: %v",
					after, topic, r.outputs[topic].whole, r.written.Load(), len(r.outputs[topic].copies), context.Cause(ctx), readErr)
			}
			fetches := reader.PollFetches(ctx)
			if err := fetches.Err(); err != nil && ctx.Err() == nil {
				readErr = err
			}
			for _, record := range fetches.Records() {
				if err := r.outputs[record.Topic].note(record); err != nil {
					r.fatalf("after %s: %s-%d, offset %d: %v", after, record.Topic, record.Partition, record.Offset, err)
				}
			}
		}
	}
	r.t.Logf("%d records were copied %v after %s, last to %q", goal, time.Since(began).Round(100*time.Millisecond), after, last)
}

// awaitAborted reads a topic's uncommitted records until one of them repeats another. It shows that the program's
// transactions were aborted, and that the reader of committed records had something to leave out.
func (r *killRun) awaitAborted(topic string) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.ctx, progressTimeout)
	defer cancel()
	reader, seen := r.client(kgo.ConsumeTopics(topic)), map[string]bool{}
	for ctx.Err() == nil {
		for _, record := range reader.PollFetches(ctx).Records() {
			if seen[string(record.Value)] {
				return
			}
			seen[string(record.Value)] = true
		}
	}
	r.fatalf("%s has no aborted copy among %d records: %v", topic, len(seen), context.Cause(ctx))
}

func (o *output) note(record *kgo.Record) error {
	number, err := strconv.ParseInt(string(record.Value), 10, 64)
	if err != nil {
		return err
	}
	if o.copies[number]++; o.copies[number] > 1 && o.promise == exactlyOnce {
		return fmt.Errorf("record %d was copied twice", number)
	}
	for o.copies[o.whole] > 0 {
		o.whole++
	}
	return nil
}
