package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

func newConsumeCommand() *cobra.Command {
	var c consumer
	o := new(clientOptions)
	cmd := &cobra.Command{
		Use: "consume TOPIC...", GroupID: groupClient, Short: "Read records and print them", Args: atLeast(1),
		Long: `Read records and print their values, one a line.

--format prints other things: %t topic, %p partition, %o offset, %k key, %v value, %T timestamp (ms), %h headers,
%n newline, \t tab, %% a percent sign. --format json prints an object a line. A key or a value that is not UTF-8, of
the record or of a header, is in base64, and "key_encoding" or "value_encoding" beside it is "base64".

--from takes: start, end, an offset, -N before the end, a time (2026-01-31T12:00:00Z, or @1769860800000 in milliseconds), or an age (15m).

With --group or --share a record counts as consumed once it is written to the output. A program such as head reads more of a pipe
than it shows: use --max to take a number of records.`,
		RunE: func(cmd *cobra.Command, topics []string) error {
			c.topics, c.notices = topics, cmd.ErrOrStderr()
			return delaySIGPIPE(cmd.OutOrStdout(), func() error { return c.run(cmd.Context(), o, cmd.OutOrStdout()) })
		},
	}
	o.register(cmd)
	cmd.Flags().StringVarP(&c.from, "from", "o", "end", "where to start: start, end, an offset, -N before the end, a time or an age")
	cmd.Flags().BoolVar(&c.fromBeginning, "from-beginning", false, "the same as --from start")
	cmd.Flags().Int64VarP(&c.count, "max", "n", 0, "stop after so many records (0: never)")
	cmd.Flags().BoolVarP(&c.exitAtEnd, "exit-at-end", "e", false, "stop at the end that the topic has now")
	cmd.Flags().StringVarP(&c.group, "group", "g", "", "read as a member of this consumer group and commit")
	cmd.Flags().StringVar(&c.share, "share", "", "take records as a member of this share group, and acknowledge each that was printed")
	cmd.Flags().Int32VarP(&c.partition, "partition", "p", -1, "only this partition")
	cmd.Flags().StringVarP(&c.format, "format", "f", "%v%n", "what to print of a record, or json")
	cmd.Flags().BoolVar(&c.committed, "read-committed", false, "leave out what open and aborted transactions wrote")
	return cmd
}

// consumer is one run of consume.
type consumer struct {
	topics        []string
	from          string
	fromBeginning bool
	count         int64
	exitAtEnd     bool
	group         string
	share         string
	partition     int32
	format        string
	committed     bool
	notices       io.Writer
}

// delaySIGPIPE lets f leave its group when the reader of w has gone. Otherwise the next member would wait until the session of
// this one has timed out. Afterwards the process ends by SIGPIPE, as a filter does.
func delaySIGPIPE(w io.Writer, f func() error) error {
	caught := make(chan os.Signal, 1)
	signal.Notify(caught, syscall.SIGPIPE)
	err := f()
	signal.Stop(caught)
	if errors.Is(err, syscall.EPIPE) {
		_, _ = w.Write([]byte{'\n'}) // raises the signal again
	}
	return err
}

func (c *consumer) run(ctx context.Context, o *clientOptions, w io.Writer) error {
	switch {
	case c.fromBeginning && c.from != "end" && c.from != "start":
		return usagef("--from-beginning and --from %s differ: leave one out", c.from)
	case c.fromBeginning:
		c.from = "start"
	}
	switch {
	case c.partition < -1:
		return usagef("--partition %d: partitions are counted from 0", c.partition)
	case c.count < 0:
		return usagef("--max %d: write how many records, or 0 for all", c.count)
	case c.share != "":
		return c.runShare(ctx, o, w)
	case c.group != "" && c.partition >= 0:
		return usagef("a group decides about partitions itself: leave --partition out")
	case c.group != "" && !slices.Contains([]string{"start", "earliest", "end", "latest"}, c.from):
		return usagef("a group goes on where it was, and else at the start or the end: --from %s is for millrace group reset-offsets", c.from)
	}
	opts, ends, err := c.plan(ctx, o)
	if err != nil {
		return err
	}
	if c.exitAtEnd && len(ends) == 0 {
		return nil
	}
	clients, abort := context.WithCancel(context.WithoutCancel(ctx))
	defer abort()
	client, err := o.connect(ctx, append(opts, kgo.WithContext(clients))...)
	if err != nil {
		return err
	}
	defer func() {
		leaving, cancel := context.WithTimeout(clients, leaveTimeout)
		defer cancel()
		if client.LeaveGroupContext(leaving) != nil {
			abort() // it still tries to join: Close would wait for that
		}
		client.Close()
	}()
	if c.group != "" && !c.exitAtEnd {
		noteMissingTopics(ctx, o, client, c.notices, c.topics)
	}
	out := bufio.NewWriter(w)
	for left := c.most(); left > 0 && ctx.Err() == nil && (!c.exitAtEnd || len(ends) > 0); {
		fetches := client.PollFetches(ctx)
		if fetches.IsClientClosed() {
			break
		}
		if err := fetchErrors(fetches); errors.Is(err, kerr.InconsistentGroupProtocol) {
			return explain(err, c.group+" is a share group, which --share reads, or its members use another protocol or assignor")
		} else if err != nil {
			return err
		}
		records, passed := c.pick(fetches, left, ends)
		if err := c.printAll(out, records); err != nil {
			return err
		}
		client.MarkCommitRecords(passed...) // not before the flush: leaving the group commits the marks
		left -= int64(len(records))
	}
	if c.group != "" {
		committing, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Duration(o.timeout))
		defer cancel()
		if err := client.CommitMarkedOffsets(committing); err != nil {
			return fmt.Errorf("commit: %w", err)
		}
	}
	return nil
}

// pick returns the records of a poll to print, at most limit, and those that the group has passed once these are printed,
// which include control records. It removes the partitions that reach their end from ends.
func (c *consumer) pick(fetches kgo.Fetches, limit int64, ends map[place]int64) (records, passed []*kgo.Record) {
	for iter := fetches.RecordIter(); !iter.Done() && int64(len(records)) < limit; {
		r := iter.Next()
		at := place{r.Topic, r.Partition}
		end, bounded := ends[at]
		if c.exitAtEnd && (!bounded || r.Offset >= end) {
			continue // it came after the end, or its partition is done
		}
		if passed = append(passed, r); !r.Attrs.IsControl() {
			records = append(records, r)
		}
		if bounded && r.Offset == end-1 {
			delete(ends, at)
		}
	}
	return records, passed
}

// leaveTimeout is how long the end of consume may take to leave the group. Without that the group misses the member after its session.
const leaveTimeout = 2 * time.Second

type place struct {
	topic     string
	partition int32
}

// plan finds where to start and, when the end matters, where the topic ends now.
func (c *consumer) plan(ctx context.Context, o *clientOptions) (opts []kgo.Opt, ends map[place]int64, err error) {
	ends = map[place]int64{}
	target, err := parseReset("--from", c.from, time.Now())
	if err != nil {
		return nil, nil, err
	}
	// The last offset of a partition may be the marker of a transaction.
	opts = []kgo.Opt{kgo.FetchMaxWait(time.Second), kgo.KeepControlRecords()}
	if c.committed {
		opts = append(opts, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	if c.group != "" {
		start := kgo.NewOffset().AtEnd()
		if c.from == "start" || c.from == "earliest" {
			start = kgo.NewOffset().AtStart()
		}
		opts = append(opts, kgo.ConsumerGroup(c.group), kgo.ConsumeTopics(c.topics...), kgo.ConsumeResetOffset(start), kgo.AutoCommitMarks())
		if !c.exitAtEnd {
			return opts, ends, nil
		}
	}
	err = o.admin(ctx, func(ctx context.Context, admin *kadm.Client) error {
		has, err := rangesOf(ctx, admin, target, c.topics)
		if err != nil {
			return err
		}
		var committed kadm.OffsetResponses
		if c.group != "" {
			if committed, err = admin.FetchOffsets(ctx, c.group); err != nil {
				return fmt.Errorf("%s: %w", c.group, err)
			}
		}
		if c.committed { // an open transaction is behind the end
			stable, err := admin.ListCommittedOffsets(ctx, c.topics...)
			if err := errors.Join(err, stable.Error()); err != nil {
				return err
			}
			stable.Each(func(o kadm.ListedOffset) { has.ends[o.Topic][o.Partition] = o })
		}
		from := map[string]map[int32]kgo.Offset{}
		for _, topic := range c.topics {
			from[topic] = map[int32]kgo.Offset{}
			for p, end := range has.ends[topic] {
				if c.partition >= 0 && p != c.partition {
					continue
				}
				at := has.find(topic, p, end.Offset)
				if was, ok := committed.Lookup(topic, p); ok && was.At >= 0 {
					at = has.within(topic, p, was.At)
				}
				from[topic][p] = kgo.NewOffset().At(at)
				if end.Offset > at {
					ends[place{topic, p}] = end.Offset
				}
			}
			if len(from[topic]) == 0 {
				return fmt.Errorf("%s has no partition %d", topic, c.partition)
			}
		}
		if c.group == "" {
			opts = append(opts, kgo.ConsumePartitions(from))
		}
		return has.check(c.notices)
	})
	return opts, ends, err
}

// print writes one record in the wanted format.
func (c *consumer) print(w *bufio.Writer, r *kgo.Record) error {
	if c.format == "json" {
		return json.NewEncoder(w).Encode(newJSONRecord(r))
	}
	for i := 0; i < len(c.format); i++ {
		if pair := c.format[i:min(i+2, len(c.format))]; len(pair) == 2 {
			if text, ok := formatField(pair, r); ok {
				if _, err := w.WriteString(text); err != nil {
					return err
				}
				i++
				continue
			}
		}
		if err := w.WriteByte(c.format[i]); err != nil {
			return err
		}
	}
	return nil
}

func formatField(pair string, r *kgo.Record) (string, bool) {
	switch pair {
	case "%t":
		return r.Topic, true
	case "%p":
		return strconv.Itoa(int(r.Partition)), true
	case "%o":
		return strconv.FormatInt(r.Offset, 10), true
	case "%k":
		return string(r.Key), true
	case "%v":
		return string(r.Value), true
	case "%T":
		return strconv.FormatInt(r.Timestamp.UnixMilli(), 10), true
	case "%h":
		var all []string
		for _, h := range r.Headers {
			all = append(all, h.Key+"="+string(h.Value))
		}
		return strings.Join(all, ","), true
	case "%n", `\n`:
		return "\n", true
	case `\t`:
		return "\t", true
	case "%%":
		return "%", true
	}
	return "", false
}

// fetchErrors returns the errors of a poll, except those of the command's own end. Errors of the group have no partition.
func fetchErrors(fetches kgo.Fetches) (failed error) {
	fetches.EachError(func(topic string, p int32, err error) {
		if errors.Is(err, context.Canceled) || errors.Is(err, kgo.ErrClientClosed) {
			return
		}
		if topic != "" {
			err = fmt.Errorf("%s:%d: %w", topic, p, err)
		}
		failed = errors.Join(failed, err)
	})
	return failed
}
