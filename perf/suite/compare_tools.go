package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"

	"millrace/internal/testkit/process"
	"millrace/tools/millrace/bench"
)

// Kafka's tools take a number of records and no duration. They get so many records for each second of a round.
const (
	producerRecords = 100_000
	payloadRecords  = 150_000
	consumerRecords = 500_000
	latencyRecords  = 1000
)

// The summaries of the tools. Their groups are called records, rate, mean and p99, and times are in milliseconds.
var (
	producerOutput = regexp.MustCompile(`(?m)^(?P<records>\d+) records sent, (?P<rate>[\d.]+) records/sec .* (?P<p99>\d+) ms 99th,`)
	consumerOutput = regexp.MustCompile(`(?m), (?P<records>\d+), [\d.]+, \d+, \d+, [\d.]+, (?P<rate>[\d.]+)$`)
	latencyOutput  = regexp.MustCompile(`Avg latency: (?P<mean>[\d.]+) ms\s+Percentiles: 50th = \d+, 99th = (?P<p99>\d+),`)
)

// parseSummary sets the rate and the p99 of a result from the output of a tool that was asked for so many records.
func parseSummary(summary *regexp.Regexp, text string, records int64, r *result) error {
	groups := summary.FindStringSubmatch(text)
	if groups == nil {
		return fmt.Errorf("the tool printed no summary: %s", text)
	}
	for i, name := range summary.SubexpNames()[1:] {
		v, err := strconv.ParseFloat(groups[i+1], 64)
		switch {
		case err != nil:
			return err
		case name == "records" && int64(v) < records:
			return fmt.Errorf("the tool ended after %.0f of %d records", v, records)
		case name == "rate":
			r.set("rate", v)
		case name == "mean":
			r.set("rate", 1e3/v)
		case name == "p99":
			r.set("p99", v*1e3)
		}
	}
	return nil
}

func loadProducerTool(ctx context.Context, s *suite, t *trial) error {
	t.acked = t.records(producerRecords)
	return s.tool(ctx, t, "ProducerPerformance", producerOutput, t.acked, "--throughput", "-1", "--record-size", strconv.Itoa(t.row.size))
}

func loadPayloadTool(ctx context.Context, s *suite, t *trial) error {
	const payloads = 1000
	file := filepath.Join(t.srv.dir, "payloads.txt")
	lines := slices.Collect(slices.Chunk(bench.JSONEvents(payloads*t.row.size), t.row.size))
	if err := os.WriteFile(file, bytes.Join(lines, []byte("\n")), 0o644); err != nil {
		return err
	}
	t.acked = t.records(payloadRecords)
	return s.tool(ctx, t, "ProducerPerformance", producerOutput, t.acked, "--throughput", "-1", "--payload-file", file)
}

func loadConsumerTool(ctx context.Context, s *suite, t *trial) error {
	records := t.records(consumerRecords)
	if err := s.fillTo(ctx, t.contender, records, raw(4, 5, "--batch", "16384")); err != nil {
		return err
	}
	return s.tool(ctx, t, "ConsumerPerformance", consumerOutput, records, "--timeout", "60000") // a busy machine may take 10 s to join
}

func loadLatencyTool(ctx context.Context, s *suite, t *trial) error {
	t.acked = t.records(latencyRecords)
	return s.tool(ctx, t, "EndToEndLatency", latencyOutput, t.acked, "--producer-acks", "all", "--record-size", strconv.Itoa(t.row.size))
}

// records returns the number of records for a tool.
func (t *trial) records(perSecond float64) int64 { return int64(perSecond * t.window.Seconds()) }

// tool runs one of Kafka's tools with the heap that its script gives it.
func (s *suite) tool(ctx context.Context, t *trial, class string, summary *regexp.Regexp, records int64, args ...string) error {
	args = slices.Concat(s.javaArgs("-Xmx512M", "-Duser.language=en", "-Duser.country=US"),
		[]string{"org.apache.kafka.tools." + class, "--bootstrap-server", t.srv.addr, "--topic", t.topic(), "--num-records", strconv.FormatInt(records, 10)}, args)
	from := t.srv.sample()
	text, err := process.Output(ctx, "java", args...)
	to := t.srv.sample()
	if err != nil {
		return err
	}
	r := t.result
	if err := parseSummary(summary, text, records, r); err != nil {
		return err
	}
	used := to.nodes[0].seconds - from.nodes[0].seconds
	r.set("mb", r.get("rate")*float64(t.row.size)/1e6)
	r.set("us_per_msg", used/float64(records)*1e6)
	r.set("cpu_per_gb", used/float64(records*int64(t.row.size))*1e9)
	return nil
}
