package records

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/tools/millrace/bench"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/command/connect"
	"millrace/tools/millrace/units"
)

// refusalsMax is how often a record is sent again after a broker has refused it, about once a second.
const refusalsMax = 10

// NewProduceCommand returns the command millrace produce.
func NewProduceCommand() *cobra.Command {
	p := new(producer)
	cmd := &cobra.Command{
		Use: "produce TOPIC [RECORD...]", GroupID: cli.GroupClient, Short: "Write records: the arguments, whole files, or the lines of the input",
		Long: `Write records: the arguments, whole files, or the lines of the input. A line that cannot be read, or that is larger than the
topic's max.message.bytes allows, ends the command after the lines before it were written. So does a record that the broker rejects.
Lines end with LF or CR LF, and in text without any LF with CR. With --key-separator or JSON, blank lines are skipped.

With --format json each line is an object with "value" and optionally "key", "headers", "timestamp" and "partition". The output
of consume --format json is written back byte for byte, with its timestamps and partitions. The output of kcat -J is accepted, too.
A value that is an object or a number is written as its JSON text.

If the lines come from a topic with another number of partitions, --partition -1 places the records by key, as Java's producer does.
For a topic whose producers use librdkafka's default partitioner, write --partitioner crc32. Without these flags a notice says if the
lines put keys into other partitions than producers would.`,
		Example: `  millrace produce orders 'first record' 'second record'
  millrace produce orders --key customer-7 -H source=web '{"total": 12}'
  millrace produce orders --file order.json
  millrace produce orders --key-separator : < lines.txt
  millrace consume orders --from start -e -f json | millrace produce orders-copy -f json`,
		Args: cli.AtLeast(1),
		RunE: func(cmd *cobra.Command, args []string) error { return p.run(cmd, args[0], args[1:]) },
	}
	p.client.Register(cmd)
	p.input.register(cmd.Flags())
	cmd.Flags().StringArrayVar(&p.files, "file", nil, "write this whole `file` as one record (-: the input); may be repeated")
	cmd.Flags().StringVar(&p.delimiter, "delimiter", "", `text that ends a record of the input, instead of a line's end; with escapes such as \n and \x00`)
	cmd.Flags().StringVar(&p.compression, "compression", "none", "none, gzip, snappy, lz4 or zstd")
	cmd.Flags().BoolVarP(&p.verbose, "verbose", "v", false, "print the partition and offset of every record")
	return cmd
}

// producer is one run of produce.
type producer struct {
	client      connect.ClientOptions
	input       produceInput
	files       []string
	delimiter   string
	compression string
	verbose     bool
	batchMax    atomic.Int32 // size of the largest batch; the client reads it when it first sees a partition

	limit      sizeLimit
	line       int       // number of the last line or argument that was read
	document   bool      // the first line is like the beginning of one document
	endsBlank  bool      // that line is blank, and has become a record
	unflushed  int       // upper bound for the bytes of the records since the last flush
	oldest     time.Time // earliest timestamp that a line had; zero if none had one
	oldestLine int
}

// run writes the records of the command line, or without any the lines of the input.
func (p *producer) run(cmd *cobra.Command, topic string, records []string) error {
	records, err := p.prepare(cmd, records)
	if err != nil {
		return err
	}
	ctx := cmd.Context()
	out := &output{unit: "line", w: cmd.OutOrStdout(), notices: cmd.ErrOrStderr(), verbose: p.verbose, reasons: &refusals{connect: p.client.Dial}}
	client, err := p.connect(ctx, topic, out)
	if err != nil {
		return err
	}
	defer client.Close()
	send := func(line string) error { return p.send(ctx, client, out, line) }
	if len(records) == 0 {
		err = eachLine(ctx, cmd.InOrStdin(), p.delimiter, out.notices, send)
	} else if len(p.files) > 0 {
		out.unit = "file"
	} else {
		out.unit = "record argument"
	}
	for i := 0; i < len(records) && err == nil; i++ {
		err = send(records[i])
	}
	if errors.Is(err, errFailedBefore) {
		err = nil // result reports it
	}
	if out.waited == nil {
		p.flush(ctx, client, out)
	}
	if len(records) == 0 && p.endsBlank && p.line > 1 && err == nil {
		cli.Notef(out.notices, "line %d, the last one, is blank and counts as a record", p.line)
	}
	if len(records) == 0 && p.delimiter == "" && p.document && p.line > 1 {
		cli.Notef(out.notices, "each line of the input is a record: --file - writes all of it as one")
	}
	p.noteRetention(ctx, client, topic, out)
	return errors.Join(err, out.waited, out.result())
}

// prepare validates the flags, and returns the text of the records that the command line names.
func (p *producer) prepare(cmd *cobra.Command, args []string) (records []string, err error) {
	if err := p.input.check(); err != nil {
		return nil, err
	}
	switch {
	case len(args) > 0 && len(p.files) > 0:
		return nil, cli.Usagef("write either records or --file, once for each file")
	case p.delimiter != "" && len(args)+len(p.files) > 0:
		return nil, cli.Usagef("--delimiter splits the standard input: leave the records and --file out")
	case slices.Contains(p.files[slices.Index(p.files, "-")+1:], "-"):
		return nil, cli.Usagef("--file - is given more than once, but the input can be read only once")
	case len(p.files) > 0:
		if records, err = cli.ReadFiles(cmd.Context(), "--file", p.files, cmd.InOrStdin()); err != nil {
			return nil, err
		}
	default:
		records = args
		noteFileName(cmd.ErrOrStderr(), args)
	}
	if p.delimiter, err = strconv.Unquote(`"` + strings.NewReplacer(`"`, `\"`, "\n", `\n`).Replace(p.delimiter) + `"`); err != nil {
		return nil, cli.Usagef(`--delimiter has an unknown escape: write \n, \r, \t, \\, or a byte as \x00`)
	}
	for i, record := range records {
		what := fmt.Sprintf("the record %.100q", record)
		if len(p.files) > 0 {
			what = "the file " + p.files[i]
		}
		switch r, err := p.input.record(record); {
		case err != nil:
			return nil, cli.Usagef("%s has %w", what, err)
		case r == nil && !p.input.json:
			return nil, cli.Usagef("%s has %w", what, p.input.noSeparator())
		case r == nil && len(p.files) > 0:
			return nil, cli.Usagef("%s has no JSON", what)
		}
	}
	return records, nil
}

// errFailedBefore ends the input because a record has failed.
var errFailedBefore = errors.New("an earlier record has failed")

// send hands the record of a line to the client. A record that may be too large is sent alone and waited for, so that
// no later one is written if it fails.
func (p *producer) send(ctx context.Context, client *kgo.Client, out *output, line string) error {
	if p.line++; p.line == 1 {
		p.document = beginsDocument(line)
	}
	r, err := p.input.record(line)
	if p.endsBlank = r != nil && strings.TrimSpace(line) == ""; r == nil {
		return err
	}
	size := recordBytesMax(r)
	alone := !p.limit.holds(size)
	if alone || p.limit.belowBatchSize() && !p.limit.holds(p.unflushed+size) {
		p.flush(ctx, client, out)
	}
	if out.hasFailed() {
		out.stopped = p.line
		return errFailedBefore
	}
	if !r.Timestamp.IsZero() && r.Timestamp.UnixMilli() >= 0 && (p.oldest.IsZero() || r.Timestamp.Before(p.oldest)) {
		p.oldest, p.oldestLine = r.Timestamp, p.line
	}
	p.unflushed += size
	client.Produce(ctx, r, out.begin(p.line))
	if alone {
		p.flush(ctx, client, out)
	}
	return nil
}

// connect opens a client that writes to topic, and looks the topic up.
func (p *producer) connect(ctx context.Context, topic string, out *output) (*kgo.Client, error) {
	codec, err := bench.Codec(p.compression)
	if err != nil {
		return nil, cli.Usagef("--%w", err)
	}
	var partitioner kgo.Partitioner = linePartitioner{hash: p.input.hash, out: out}
	if p.input.partition != anyPartition {
		partitioner = kgo.ManualPartitioner()
	}
	p.batchMax.Store(batchBytesDefault)
	client, err := p.client.Connect(ctx,
		kgo.Dialer(out.reasons.dial), kgo.DefaultProduceTopic(topic), kgo.AllowAutoTopicCreation(), kgo.RecordPartitioner(partitioner),
		kgo.ProducerBatchCompression(codec), kgo.ProducerBatchMaxBytesFn(func(string) int32 { return p.batchMax.Load() }),
		// A lasting error, such as a full disk, is then reported before the timeout, which would not name it.
		kgo.RecordRetries(refusalsMax), kgo.MetadataMinAge(time.Second),
	)
	if err != nil {
		return nil, err
	}
	p.client.NoteUnusedSettings(map[string]string{"compression.type": "--compression"}, p.client.SettingsInForce("acks=all", "acks=-1", "enable.idempotence=true")...)
	ctx, cancel := p.client.Within(ctx)
	defer cancel()
	out.newTopic = len(connect.MissingTopics(ctx, client, []string{topic})) > 0
	if !out.newTopic {
		p.limit = describeSizeLimit(ctx, client, topic)
	}
	out.limit = p.limit
	p.batchMax.Store(p.limit.batchSize())
	return client, nil
}

// flush waits for the responses to all records, for at most the timeout. It sets out.waited if the timeout passes.
func (p *producer) flush(ctx context.Context, client *kgo.Client, out *output) {
	flushing, cancel := p.client.Within(ctx)
	defer cancel()
	p.unflushed = 0
	err := client.Flush(flushing)
	if err == nil {
		out.sent.Wait() // Flush does not wait for records that the client rejects at once
	}
	if err == nil || ctx.Err() != nil {
		return
	}
	if reason := out.reasons.any(); reason != nil {
		err = fmt.Errorf("the broker has rejected records for %v: %w", time.Duration(p.client.Timeout), reason)
	}
	out.waited = fmt.Errorf("not all records were acknowledged: %w", err)
}

// noteRetention says that records were written with timestamps for which the topic deletes them at once.
func (p *producer) noteRetention(ctx context.Context, client *kgo.Client, topic string, out *output) {
	if p.oldest.IsZero() || out.waited != nil {
		return
	}
	ctx, cancel := p.client.Within(ctx)
	defer cancel()
	if retention, deletes := describeRetention(ctx, client, topic); deletes && time.Since(p.oldest) > retention {
		cli.Notef(out.notices, "%s %d has the timestamp %s, and retention.ms of %s is %s: the broker may delete such records at once",
			out.unit, p.oldestLine, units.FormatTime(p.oldest), topic, units.FormatDuration(retention))
	}
}
