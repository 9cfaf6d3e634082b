package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/tools/millrace/bench"
)

// refusalsMax is how often a record is sent again after a broker has refused it, about once a second.
const refusalsMax = 10

func newProduceCommand() *cobra.Command {
	var separator, compression string
	var headers []string
	var partition int32
	var verbose, tombstones bool
	o := new(clientOptions)
	cmd := &cobra.Command{
		Use: "produce TOPIC [RECORD...]", GroupID: groupClient, Short: "Write records: the arguments, or the lines of the input",
		Long: `Write records: the arguments, or the lines of the input. With --key-separator each line needs the separator; the first one
without it ends the command, after the lines before it were written.`,
		Example: `  millrace produce orders 'first record' 'second record'
  millrace produce orders --key-separator : < lines.txt`,
		Args: atLeast(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			codec, err := bench.Codec(compression)
			if err != nil {
				return usagef("--%w", err)
			}
			separator = strings.ReplaceAll(separator, `\t`, "\t") // as consume's --format has it
			for _, record := range args[1:] {
				if !strings.Contains(record, separator) {
					return usagef("record %q has no %q between key and value (--key-separator)", record, separator)
				}
			}
			reasons := &refusals{connect: o.dial}
			opts := []kgo.Opt{
				kgo.Dialer(reasons.dial),
				kgo.DefaultProduceTopic(args[0]), kgo.AllowAutoTopicCreation(), kgo.ProducerBatchCompression(codec),
				// A refusal that lasts, as of a full disk, is then told before the timeout, which has no reason.
				kgo.RecordRetries(refusalsMax), kgo.MetadataMinAge(time.Second),
			}
			if partition >= 0 {
				opts = append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()))
			}
			if partition < -1 {
				return usagef("--partition %d: partitions are counted from 0", partition)
			}
			parsed, err := parseHeaders(headers)
			if err != nil {
				return err
			}
			client, err := o.connect(cmd.Context(), opts...)
			if err != nil {
				return err
			}
			defer client.Close()
			out := &output{w: cmd.OutOrStdout(), notices: cmd.ErrOrStderr(), verbose: verbose, reasons: reasons}
			looking, cancelLook := o.within(cmd.Context())
			out.newTopic = len(missingTopics(looking, client, args[:1])) > 0
			cancelLook()
			send := func(line string) error {
				r := &kgo.Record{Value: []byte(line), Headers: parsed, Partition: max(partition, 0)}
				if separator != "" {
					key, value, ok := strings.Cut(line, separator)
					if !ok {
						return fmt.Errorf("no %q between key and value (--key-separator)", separator)
					}
					r.Key, r.Value = []byte(key), []byte(value)
				}
				if tombstones && len(r.Value) == 0 {
					r.Value = nil
				}
				out.begin()
				client.Produce(cmd.Context(), r, out.done)
				return nil
			}
			for _, record := range args[1:] {
				err = errors.Join(err, send(record))
			}
			if len(args) == 1 {
				err = eachLine(cmd.Context(), cmd.InOrStdin(), send)
			}
			flushing, cancel := o.within(cmd.Context())
			defer cancel()
			if flushErr := client.Flush(flushing); flushErr == nil {
				out.sent.Wait() // a record that is refused at once is not what a flush waits for
			} else if cmd.Context().Err() == nil {
				if words := reasons.any(); words != "" {
					flushErr = fmt.Errorf("for %v the broker has refused records: %s", time.Duration(o.timeout), words)
				}
				err = errors.Join(err, fmt.Errorf("not everything was acknowledged: %w", flushErr))
			}
			return errors.Join(err, out.result())
		},
	}
	o.register(cmd)
	cmd.Flags().StringVar(&separator, "key-separator", "", `what stands between key and value in a line; \t is a tab`)
	cmd.Flags().BoolVar(&tombstones, "tombstones", false, "write an empty value as none: a compacted topic forgets its key")
	cmd.Flags().StringArrayVarP(&headers, "header", "H", nil, "header `key=value` of every record; may be repeated")
	cmd.Flags().Int32VarP(&partition, "partition", "p", -1, "partition (-1: by key, or spread)")
	cmd.Flags().StringVar(&compression, "compression", "none", "none, gzip, snappy, lz4 or zstd")
	cmd.Flags().BoolVarP(&verbose, "verbose", "v", false, "print the partition and offset of every record")
	return cmd
}

func parseHeaders(texts []string) ([]kgo.RecordHeader, error) {
	var headers []kgo.RecordHeader
	for _, t := range texts {
		key, value, ok := strings.Cut(t, "=")
		if !ok {
			return nil, usagef("--header %s: write key=value", t)
		}
		headers = append(headers, kgo.RecordHeader{Key: key, Value: []byte(value)})
	}
	return headers, nil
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
