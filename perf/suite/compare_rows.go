package main

import (
	"fmt"
	"slices"
	"strconv"
	"time"
)

// setup is where the brokers of a row run. Consecutive rows with the same setup have the same processes.
type setup int

const (
	oneNode setup = iota
	onRAM
	threeNodes
)

func (s setup) nodes() int {
	if s == threeNodes {
		return clusterNodes
	}
	return 1
}

// The units in which the page shows rates.
const (
	unitRecords      = "records/s"
	unitMB           = "MB/s"
	unitTransactions = "transactions/s"
)

// comparedRow is a load that runs on Millrace and on Apache Kafka.
type comparedRow struct {
	id, title  string
	note       string // what a reader must know to understand the figures
	unit       string
	setup      setup
	load       loader
	args       []string      // arguments for the load generator
	size       int           // bytes of a record's value
	partitions int           // 0 if the load generator creates a new topic for each trial
	overhead   time.Duration // time that a trial takes beside its load

	diskBound bool // the disk may be the limit
	counted   bool // the load generator does not read records back, so the topic is read before it is deleted
	unflushed bool // Kafka runs only without flushes
	pictured  bool // the row is in the picture
	optional  bool // the row runs only if --rows names it
}

// toolRecord is the size of the records of Kafka's tools.
const toolRecord = 1000

// comparedRows returns the rows of the comparison in the order in which they run.
func comparedRows() []*comparedRow {
	w1 := benchRow("W1", "One client, 128 tasks that each wait for a record of 256 B", 1, "-c", "128")
	rows := []*comparedRow{
		batchRow(16, 100, 4), batchRow(64, 100, 4), w1,
		benchRow("W2", "128 connections, one record of 256 B a request", 1, raw(128, 1)...),
		{id: "S1", title: "One librdkafka producer, 128 tasks, 256 B", unit: unitRecords, load: loadRdkafka, size: recordSmall, partitions: 1, counted: true},
	}
	rows = append(rows, toolRows()...)
	for _, r := range rows {
		r.pictured = true
	}
	ram := *w1
	ram.id, ram.title, ram.setup, ram.pictured = "W1-ram", "W1 on a RAM disk", onRAM, false
	ram.note = "The RAM disk is a stand-in for a disk with power-loss protection, whose flush costs almost nothing. Nothing is durable in this row."
	return slices.Concat(rows,
		[]*comparedRow{batchRow(16, 1000, 4), batchRow(64, 1000, 4), jsonRow("lz4"), jsonRow("zstd")},
		applicationRows(), optionalRows(),
		[]*comparedRow{&ram, replicatedRow(batchRow(16, 100, 2*clusterNodes)), replicatedRow(w1)})
}

func benchRow(id, title string, partitions int, args ...string) *comparedRow {
	return &comparedRow{id: id, title: title, unit: unitRecords, load: loadBench, args: args, size: recordSmall, partitions: partitions}
}

func batchRow(kib, partitions, connections int) *comparedRow {
	r := benchRow(fmt.Sprintf("B%d-%d", kib, partitions), fmt.Sprintf("Batches of %d KiB on %s partitions", kib, grouped(float64(partitions))),
		partitions, raw(connections, 5, "--batch", strconv.Itoa(kib<<10))...)
	r.unit, r.size, r.diskBound = unitMB, recordLarge, true
	return r
}

func jsonRow(codec string) *comparedRow {
	r := benchRow("J-"+codec, "JSON in "+codec+" batches, one client, 16 partitions", 16,
		"--stream", "-c", "30000", "--json-values", "--compression", codec, "--batch", "262144", "--linger", "5")
	r.unit, r.size, r.overhead = unitMB, recordLarge, time.Second
	r.note = "Bytes are counted before compression. The client compresses on the same cores."
	return r
}

// replicatedRow returns a row for three nodes.
func replicatedRow(single *comparedRow) *comparedRow {
	r := *single
	r.id, r.title, r.setup, r.pictured = r.id+"x3", r.title+", three nodes", threeNodes, r.diskBound
	r.note = "Three replicas, `min.insync.replicas=2` and `acks=all`. The nodes share the cores and the disk, and CPU time and written bytes are those of all three."
	return &r
}

// toolRows returns the rows of Kafka's own tools.
func toolRows() []*comparedRow {
	row := func(id, title, unit string, load loader, note string) *comparedRow {
		return &comparedRow{id: id, title: title, note: note, unit: unit, load: load, size: toolRecord, partitions: 1, overhead: 3 * time.Second, counted: true}
	}
	const queued = "The tool sends as fast as it can, so its latency is mostly the wait in its own buffer. Each round starts a new JVM for the tool."
	consumer := row("K-consumer", "kafka-consumer-perf-test.sh", unitMB, loadConsumerTool, "The rate is the tool's `fetch.nMsg.sec`, which leaves out the time to join the group. The records fit into the page cache.")
	consumer.unflushed = true
	return []*comparedRow{
		row("K-producer", "kafka-producer-perf-test.sh", unitMB, loadProducerTool, queued+" It spends much of its time on making random records."),
		row("K-payload", "kafka-producer-perf-test.sh with a payload file", unitMB, loadPayloadTool, queued),
		consumer,
		row("K-latency", "kafka-e2e-latency.sh", unitRecords, loadLatencyTool, "One record is on its way at a time, so the rate is the inverse of the mean latency. The tool rounds percentiles down to whole milliseconds."),
	}
}

func transactionRow(producers int, title string) *comparedRow {
	n := strconv.Itoa(producers)
	return &comparedRow{
		id: "T" + n, title: title, unit: unitTransactions, load: loadTransactions, args: []string{"-c", n}, size: recordSmall, unflushed: true,
		note: "Kafka answers a commit before it has written the markers, and retries the next transaction's first write after `add.partitions.to.txn.retry.backoff.ms`. " +
			"The default of 20 ms would hold a producer below 50 transactions/s, so Kafka runs with 1 ms.",
	}
}

// applicationRows returns the rows of transactions and share groups.
func applicationRows() []*comparedRow {
	return []*comparedRow{
		transactionRow(1, "One producer, transactions of one record"),
		{
			id: "G16", title: "A share group of 16 consumers, one record at a time", unit: unitRecords, load: loadShares, args: []string{"-c", "16"},
			size: recordSmall, partitions: 1, overhead: 4 * time.Second, counted: true, unflushed: true,
			note: "The consumers set `fetch.max.bytes` to 4 KiB for both brokers. For each ShareFetch request Kafka reads the header of every batch within that size, " +
				"one request at a time, so the default of 50 MB would measure that scan.",
		},
	}
}

// optionalRows returns the rows for which the budget has no room.
func optionalRows() []*comparedRow {
	stream := benchRow("W10", "One client that fills batches of up to 1 MB, 16 partitions", 16, "--stream", "-c", "30000")
	stream.unit, stream.size, stream.diskBound = unitMB, recordLarge, true
	rows := []*comparedRow{
		batchRow(64, 4, 4), batchRow(1000, 4, 4), stream,
		benchRow("W8", "128 tasks on 32 clients, 16 partitions, 256 B", 16, "-c", "128", "--clients", "32"),
		transactionRow(16, "16 producers, transactions of one record"),
	}
	for _, r := range rows {
		r.optional = true
	}
	return rows
}
