package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/tools/millrace/bench"
)

// refusalsMax is how often a record is sent again after a broker has refused it, about once a second.
const refusalsMax = 10

func newProduceCommand() *cobra.Command {
	p := new(producer)
	cmd := &cobra.Command{
		Use: "produce TOPIC [RECORD...]", GroupID: groupClient, Short: "Write records: the arguments, or the lines of the input",
		Long: `Write records: the arguments, or the lines of the input. A line that cannot be read ends the command, after the lines
before it were written.

With --format json each line is an object with "value" and optionally "key", "headers", "timestamp" and "partition". The output
of consume --format json is written back byte for byte, with its timestamps and partitions. The output of kcat -J is accepted, too.
A value that is an object or a number is written as its JSON text.`,
		Example: `  millrace produce orders 'first record' 'second record'
  millrace produce orders --key customer-7 -H source=web '{"total": 12}'
  millrace produce orders --key-separator : < lines.txt
  millrace consume orders --from start -e -f json | millrace produce orders-copy -f json`,
		Args: atLeast(1),
		RunE: func(cmd *cobra.Command, args []string) error { return p.run(cmd, args[0], args[1:]) },
	}
	p.client.register(cmd)
	p.input.register(cmd.Flags())
	cmd.Flags().StringVar(&p.compression, "compression", "none", "none, gzip, snappy, lz4 or zstd")
	cmd.Flags().BoolVarP(&p.verbose, "verbose", "v", false, "print the partition and offset of every record")
	return cmd
}

// producer is one run of produce.
type producer struct {
	client      clientOptions
	input       produceInput
	compression string
	verbose     bool
	batchMax    atomic.Int32 // size of the largest batch; the client reads it when it first sees a partition
}

// run writes the records of the command line, or without any the lines of the input.
func (p *producer) run(cmd *cobra.Command, topic string, records []string) error {
	if err := p.input.check(); err != nil {
		return err
	}
	for _, record := range records {
		if _, err := p.input.record(record); err != nil {
			return usagef("the record %.100q has %w", record, err)
		}
	}
	ctx := cmd.Context()
	out := &output{w: cmd.OutOrStdout(), notices: cmd.ErrOrStderr(), verbose: p.verbose, reasons: &refusals{connect: p.client.dial}}
	client, err := p.connect(ctx, topic, out)
	if err != nil {
		return err
	}
	defer client.Close()
	send := func(line string) error {
		r, err := p.input.record(line)
		if r != nil {
			out.begin()
			client.Produce(ctx, r, out.done)
		}
		return err
	}
	for _, record := range records {
		err = errors.Join(err, send(record))
	}
	if len(records) == 0 {
		err = eachLine(ctx, cmd.InOrStdin(), send)
	}
	return errors.Join(err, p.flush(ctx, client, out), out.result())
}

// connect opens a client that writes to topic, and looks the topic up.
func (p *producer) connect(ctx context.Context, topic string, out *output) (*kgo.Client, error) {
	codec, err := bench.Codec(p.compression)
	if err != nil {
		return nil, usagef("--%w", err)
	}
	var partitioner kgo.Partitioner = linePartitioner{missing: out.missingPartition}
	if p.input.partition != anyPartition {
		partitioner = kgo.ManualPartitioner()
	}
	p.batchMax.Store(batchBytesDefault)
	client, err := p.client.connect(ctx,
		kgo.Dialer(out.reasons.dial), kgo.DefaultProduceTopic(topic), kgo.AllowAutoTopicCreation(), kgo.RecordPartitioner(partitioner),
		kgo.ProducerBatchCompression(codec), kgo.ProducerBatchMaxBytesFn(func(string) int32 { return p.batchMax.Load() }),
		// A lasting error, such as a full disk, is then reported before the timeout, which would not name it.
		kgo.RecordRetries(refusalsMax), kgo.MetadataMinAge(time.Second),
	)
	if err != nil {
		return nil, err
	}
	ctx, cancel := p.client.within(ctx)
	defer cancel()
	out.newTopic = len(missingTopics(ctx, client, []string{topic})) > 0
	if p.input.json && !out.newTopic { // records that are copied may be as large as the topic allows
		p.batchMax.Store(batchLimit(ctx, client, topic))
	}
	return client, nil
}

const (
	batchBytesDefault = 1_000_012 // the client's default
	batchBytesMax     = 2 * lineMax
)

// batchLimit returns the max.message.bytes of a topic, or the client's default if that is larger or cannot be described.
func batchLimit(ctx context.Context, client *kgo.Client, topic string) int32 {
	limit := batchBytesDefault
	configs, _ := resource{kmsg.ConfigResourceTypeTopic, topic}.describe(ctx, client, "max.message.bytes")
	for _, c := range configs {
		if n, err := strconv.Atoi(wordsOf(c.Value)); err == nil {
			limit = max(limit, n)
		}
	}
	return int32(min(limit, batchBytesMax))
}

// flush waits for the responses to all records, for at most the timeout.
func (p *producer) flush(ctx context.Context, client *kgo.Client, out *output) error {
	flushing, cancel := p.client.within(ctx)
	defer cancel()
	err := client.Flush(flushing)
	if err == nil {
		out.sent.Wait() // Flush does not wait for records that the client rejects at once
	}
	if err == nil || ctx.Err() != nil {
		return nil
	}
	if reason := out.reasons.any(); reason != "" {
		err = fmt.Errorf("the broker has rejected records for %v: %s", time.Duration(p.client.timeout), reason)
	}
	return fmt.Errorf("not all records were acknowledged: %w", err)
}

// output counts what became of the records. Its methods may be called from the client's goroutines.
type output struct {
	w        io.Writer
	notices  io.Writer
	newTopic bool // the topic did not exist before the first record
	verbose  bool
	sent     sync.WaitGroup // records without an answer
	mu       sync.Mutex
	begun    int
	acked    int
	failed   int
	first    error
	reasons  *refusals
	moved    bool // the notice of missingPartition was printed
}

// begin counts a record that is about to be sent.
func (o *output) begin() {
	o.sent.Add(1)
	o.mu.Lock()
	defer o.mu.Unlock()
	o.begun++
}

func (o *output) done(r *kgo.Record, err error) {
	defer o.sent.Done()
	o.mu.Lock()
	defer o.mu.Unlock()
	if err != nil {
		if o.failed++; o.first == nil || errors.Is(o.first, context.Canceled) {
			o.first = explain(err, o.reasons.of(r.Partition))
		}
		return
	}
	if o.acked++; o.acked == 1 && o.newTopic {
		notef(o.notices, "topic %s did not exist and was created", r.Topic)
	}
	if o.verbose {
		fmt.Fprintf(o.w, "%s\t%d\t%d\n", r.Topic, r.Partition, r.Offset)
	}
}

// missingPartition prints a notice for the first record that names a partition that the topic does not have.
func (o *output) missingPartition(partition int32, partitions int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.moved {
		o.moved = true
		notef(o.notices, "a line names partition %d, but the topic has %d partition(s): such records are placed by key; --partition -1 does that for all", partition, partitions)
	}
}

// result prints how many records were acknowledged. It returns an error unless all were.
func (o *output) result() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	fmt.Fprintf(o.notices, "%d record(s) acknowledged\n", o.acked)
	var failed, open error
	if o.failed > 0 {
		failed = fmt.Errorf("%d record(s) failed: %w", o.failed, o.first)
	}
	if n := o.begun - o.acked - o.failed; n > 0 {
		open = fmt.Errorf("%d record(s) had no response yet: they may or may not have been written", n)
	}
	return errors.Join(failed, open)
}
