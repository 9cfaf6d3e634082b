package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"millrace/internal/testkit/process"
	"millrace/tools/millrace/bench"
)

// The survey is the short run for an owner of a machine. It sends a few typical loads to one broker with default settings, or to
// brokers that run elsewhere, and says what limited each of them.

// surveyRate is the rate of the load that measures latency, in records per second.
const surveyRate = 5000

// surveyLoads returns the loads of the survey. A consumer reads the records of its load afterwards.
func surveyLoads() []*workload {
	stream := func(more ...string) []string {
		return append([]string{"--stream", "-c", "30000", "--linger", "5"}, more...)
	}
	load := func(id, title string, size, partitions int, args []string) *workload {
		return &workload{id: id, title: title, size: size, partitions: partitions, args: args}
	}
	read := sameLoad("W3-64K", "1 KiB in batches of 64 KiB")
	read.consumers = 1
	requests := func(codec string, records int) *workload {
		r := requestRow(codec, records)
		r.title = fmt.Sprintf("8 producers, %s, %d/batch", codec, records)
		return r
	}
	return []*workload{
		// The load that measures latency is the first, because the deletion of a large topic keeps the disk busy.
		load("steady", "a steady 5,000 records/s", recordLarge, 16, []string{"--rate", strconv.Itoa(surveyRate)}),
		read,
		load("B64-small", "100 B in batches of 64 KiB", 100, 4, raw(4, 5, "--batch", "64KiB")),
		load("B16-100", "1 KiB, 100 partitions", recordLarge, 100, raw(4, 5, "--batch", "16KiB")),
		load("keyed", "1 KiB with keys, one client", recordLarge, 100, stream("--keys", "100000")),
		load("J-zstd", "JSON in zstd, one client", recordLarge, 16, stream("--json-values", "--compression", "zstd", "--batch", "256KiB")),
		requests("lz4", fullBatch), requests("zstd", fullBatch), requests("lz4", 8),
		sameLoad("W1", "128 tasks that wait, 256 B"),
		sameLoad("W2", "128 connections, no batches"),
	}
}

// finding is the outcome of one load.
type finding struct {
	*result
	limit *bench.Limit // nil if it is not known
	// sentUnknown means that a client library has compressed the records, so only their size before that is known.
	sentUnknown bool
}

// runSurvey runs the survey, writes its files and prints the summary.
func (s *suite) runSurvey(ctx context.Context, began time.Time) error {
	s.machine, s.probes = lookAtMachine(s.opts.dir), &probes{}
	if s.opts.brokers == "" {
		s.probes, s.probing = findProbes(ctx), true
		if err := s.runLimits(ctx, "device"); err != nil && ctx.Err() == nil {
			s.note("the disk's bandwidth was not measured: %v", err)
		}
	}
	srv, err := s.surveyedServer(ctx)
	if err != nil {
		return err
	}
	defer srv.close()
	var all []finding
	for i, load := range surveyLoads() {
		fmt.Printf("load %d of %d: %s\n", i+1, len(surveyLoads()), load.title)
		found, err := s.survey(ctx, srv, load, fmt.Sprintf("millrace-perf-%d-%s", began.Unix(), load.id))
		if err = errors.Join(err, ctx.Err(), srv.nodes.Alive()); err != nil {
			return err
		}
		all = append(all, found...)
	}
	var rows []*result
	for _, f := range all {
		rows = append(rows, f.result)
	}
	d, _, err := s.finish(began, rows)
	report := &surveyReport{d, all, s.opts.brokers != "", s.limit(figureDeviceRate)}
	err = errors.Join(err, os.WriteFile(filepath.Join(s.opts.out, reportFile), []byte(report.page()), 0o644))
	fmt.Print("\n" + report.screen(s.opts.out))
	return errors.Join(err, report.failure())
}

// surveyedServer starts a broker, or stands for those of --brokers.
func (s *suite) surveyedServer(ctx context.Context) (*server, error) {
	if s.opts.brokers == "" {
		return s.serve(ctx, sysD2, defaultSizes)
	}
	dir, err := scratch(s.opts.dir)
	srv := &server{system: sysRemote, addr: s.opts.brokers, dir: dir}
	if s.opts.clientConfig != "" {
		srv.access.args = []string{"--command-config", s.opts.clientConfig}
	}
	return srv, err
}

// survey runs a load on a topic of its own. The error is that of creating or deleting the topic; those of the load are in the findings.
func (s *suite) survey(ctx context.Context, srv *server, load *workload, topic string) (found []finding, err error) {
	manage := func(ctx context.Context, args ...string) error {
		_, err := process.Output(ctx, s.bin("millrace"), slices.Concat([]string{"topic"}, args, []string{topic, "-b", srv.addr}, srv.access.args)...)
		return err
	}
	create := []string{"create", "-p", strconv.Itoa(load.partitions)}
	if s.opts.replicas > 0 {
		create = append(create, "-r", strconv.Itoa(s.opts.replicas))
	}
	if err := manage(ctx, create...); err != nil {
		return nil, fmt.Errorf("create the topic %s: %w", topic, err)
	}
	found = append(found, s.surveyOnce(ctx, srv, load, topic))
	if load.consumers > 0 {
		read := &workload{id: load.id + "-read", title: "one consumer of these", size: load.size, args: []string{"-m", "consume", "--raw"}}
		found = append(found, s.surveyOnce(ctx, srv, read, topic))
	}
	if err := manage(context.WithoutCancel(ctx), "delete"); err != nil { // also after Ctrl-C
		return nil, fmt.Errorf("the topic %s is left behind: %w", topic, err)
	}
	return found, nil
}

func (s *suite) surveyOnce(ctx context.Context, srv *server, load *workload, topic string) finding {
	t := s.trialOf(newContender(load, srv.system, s.opts.duration), topic)
	if t.srv, t.explain = srv, true; slices.Contains(load.args, "consume") {
		t.leadIn, t.profile, t.verify = 0, "", false
	}
	rep, err := s.runTrial(ctx, t)
	if err != nil {
		t.result.Rounds, t.result.Errors = 0, []string{lastLine(err)}
		return finding{result: t.result}
	}
	return finding{t.result, rep.Limit, rep.BatchMBPerSec == 0 && cmp.Or(rep.Settings.Compression, "none") != "none"}
}

// lastLine returns the end of an error, where a program gives its reason.
func lastLine(err error) string {
	text := err.Error()
	return text[strings.LastIndexByte(text, '\n')+1:]
}
