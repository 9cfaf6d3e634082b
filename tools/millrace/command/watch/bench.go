package watch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"

	"millrace/tools/millrace/bench"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/command/connect"
	"millrace/tools/millrace/internal/commandline"
)

// NewBenchCommand returns the command millrace bench.
func NewBenchCommand() *cobra.Command {
	c := new(connect.ClientOptions)
	o := bench.Options{}
	var mode, acks, jsonFile string
	var inflight int
	var others otherClusters
	batch, size := cli.ByteSize(0), cli.ByteSize(256)
	duration, warmup, drain, every := cli.Seconds(30*time.Second), cli.Seconds(2*time.Second), cli.Seconds(10*time.Second), cli.Seconds(time.Second)
	linger := cli.Milliseconds(0)
	cmd := &cobra.Command{
		Use: "bench", GroupID: cli.GroupClient, Short: "Load a broker and measure it", Args: cli.NoArgs,
		Long: `Load a broker and measure it.

Without --rate it is a closed loop: --concurrency tasks on one client, each waits for its record before it sends
the next. With --rate it is an open loop: records are sent when they are due, and latency counts from that
moment. --verify reads every acknowledged record back at its acknowledged offset.

The result begins with the durability that was measured: records were flushed (on disk when acknowledged), cached (only
in memory when acknowledged), or not acknowledged. It ends with the evidence for what limited the run: the client, the
network, an event loop (a network thread of the broker), the flush, the disk's bandwidth or a follower.

With --against, two clusters get the load in turn, in new topics that are deleted afterwards. Each is warmed up for --warmup
(60 s), or up to twice as long while it improves, and then measured for --duration (50 s) in ten slices. The topics have the
partitions of the replayed one, or 16 with --sample. Unless --raw is typed, a replay has the defaults --raw -c 8 --inflight 5
--request-partitions 16.`,
		Example: `  millrace bench --duration 30 --concurrency 128 --message-size 256
  millrace bench --rate 20000 --message-size 1024 --partitions 16 --json result.json
  millrace bench --topic cached --write-caching
  millrace bench --mode end-to-end --rate 5000
  millrace bench --raw --concurrency 4 --inflight 5 --batch 64KiB --message-size 1024 --partitions 4
  millrace bench --raw -c 8 --inflight 5 -p 48 --request-partitions 16 --idempotent --replay orders
  millrace bench --replay orders --replay-from prod:9092 --against kafka-test:9092
  millrace bench --mode consume --raw`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := others.complete(cmd.Flags(), &o); err != nil {
				return err
			}
			o.BootstrapServers, o.Mode = c.Bootstrap, bench.Mode(mode)
			if mode == "e2e" || mode == "round-trip" {
				o.Mode = bench.EndToEnd
			}
			switch acks {
			case "all", "-1":
				o.Acks = -1
			case "0":
				o.Acks = 0
			case "1":
				o.Acks = 1
			default:
				return cli.Usagef("--acks %s: use 0, 1 or all", acks)
			}
			o.Inflight = inflight
			if inflight == 0 {
				o.Inflight = 5
				if o.Raw {
					o.Inflight = 1
				}
			}
			o.BatchBytes, o.MessageSize = int(batch), int(size)
			o.Duration, o.Warmup, o.Drain = time.Duration(duration), time.Duration(warmup), time.Duration(drain)
			o.Linger, o.ProgressEvery, o.Timeout = time.Duration(linger), time.Duration(every), time.Duration(c.Timeout)
			o.Progress = cmd.ErrOrStderr()
			if o.Replay != "" && cmd.Flags().Changed("message-size") {
				return cli.Usagef("--replay sends batches as they are: leave out --message-size")
			}
			return runBench(cmd, c, o, &others, jsonFile)
		},
	}
	c.Register(cmd)
	fs := cmd.Flags()
	fs.SortFlags = false
	fs.StringVarP(&mode, "mode", "m", string(bench.Produce), "produce, consume or end-to-end")
	fs.StringVarP(&o.Topic, "topic", "t", "bench", "topic; created if it is not there")
	fs.Int32VarP(&o.Partitions, "partitions", "p", 0, "partitions of the topic (0: as it is, or 1 when it is created)")
	fs.Int16VarP(&o.Replicas, "replication-factor", "r", 0, "replicas of the topic when it is created (0: the broker's default)")
	fs.BoolVar(&o.WriteCaching, "write-caching", false, "create the topic with write.caching=true, so that records are acknowledged from memory")
	fs.VarP(&duration, "duration", "d", "measured time: 30, 30s or 5m")
	fs.VarP(&warmup, "warmup", "w", "how long to run the load before the measurement begins")
	fs.IntVarP(&o.Concurrency, "concurrency", "c", 128, "tasks of the closed loop, all on one client")
	fs.IntVar(&o.Clients, "clients", 1, "clients that the tasks share")
	fs.BoolVar(&o.Stream, "stream", false, "send from one task that does not wait, with --concurrency records in flight, so that the client fills its batches")
	fs.Float64Var(&o.Rate, "rate", 0, "records a second: an open loop (0: closed loop)")
	fs.VarP(&size, "message-size", "s", "bytes of a record's value")
	fs.BoolVar(&o.JSON, "json-values", false, "fill values with JSON text, which can be compressed, instead of random bytes")
	fs.IntVar(&o.Keys, "keys", 0, "number of different keys (0: no keys)")
	fs.StringVar(&acks, "acks", "all", "0, 1 or all")
	fs.Var(&linger, "linger", "how long the client waits for more records before it sends: 5, 5ms")
	fs.Var(&batch, "batch", "largest batch in bytes (0: the client's default, 1 MB; with --raw one record)")
	fs.IntVar(&inflight, "inflight", 0, "requests in flight on each connection, with --raw or without --idempotent (0: 5; with --raw 1)")
	fs.BoolVar(&o.Idempotent, "idempotent", false, "idempotent producer")
	fs.StringVar(&o.Compression, "compression", "none", "none, gzip, snappy, lz4 or zstd")
	fs.IntVar(&o.Consumers, "consumers", 1, "readers, each of which reads everything")
	fs.BoolVar(&o.Raw, "raw", false, "use no client library: send pre-encoded requests on --concurrency connections, with --inflight requests on each")
	fs.IntVar(&o.Threads, "threads", 1, "with --raw: threads that share the connections")
	fs.IntVar(&o.Topics, "topics", 1, "with --raw: topics to write to; the others are called TOPIC-1 and so on")
	fs.IntVar(&o.BatchRecords, "batch-records", 0, "with --raw: records of a batch, in place of --batch")
	fs.IntVar(&o.RequestPartitions, "request-partitions", 0, "with --raw: batches in a request, at most one per partition; each connection then writes to all partitions its broker leads")
	fs.IntVar(&o.Headers, "headers", 0, "with --raw: headers of a record")
	others.register(fs)
	fs.BoolVar(&o.Verify, "verify", false, "read every acknowledged record back at its offset afterwards")
	fs.BoolVar(&o.Explain, "explain", true, "end with what limited the run; the brokers are watched for up to 10 s, as by millrace producers")
	fs.IntVar(&o.BrokerPID, "broker-pid", 0, "process whose CPU time and memory are reported, too")
	fs.Var(&drain, "drain", "how long to wait for the last responses")
	fs.Var(&every, "progress", "time between progress lines (0: none)")
	fs.StringVar(&jsonFile, "json", "", "write the result as JSON to this `file` (- or no name: to the output, instead of text)")
	_ = fs.SetAnnotation("json", commandline.AnnotationBare, []string{"-"}) // fails only if there is no such flag
	return cmd
}

// runBench reaches the clusters and reads the sample, before it loads any.
func runBench(cmd *cobra.Command, c *connect.ClientOptions, o bench.Options, others *otherClusters, jsonFile string) error {
	ctx, compares, check := cmd.Context(), len(others.against) > 0, o
	if compares || len(others.source) > 0 || others.sampleFile+others.saveSample != "" {
		check.Sample = new(bench.Sample) // the topic that is loaded may have the name of the source
	}
	validate := check.Validate
	if compares {
		validate = check.ValidateComparison
	}
	if err := validate(); err != nil {
		return cli.Usage(err)
	}
	for _, file := range []string{jsonFile, others.picture} { // a result must not be lost after minutes of load
		if err := unix.Access(filepath.Dir(file), unix.W_OK); err != nil && file != "" && file != "-" && unix.Access(file, unix.W_OK) != nil {
			return fmt.Errorf("%s cannot be written: %w", file, err)
		}
	}
	if others.saveSample != "" {
		return others.save(cmd, c, o)
	}
	own, err := others.reach(ctx, c, func(client *kgo.Client) {
		c.NoteUnusedSettings(map[string]string{
			"acks": "--acks", "linger.ms": "--linger", "batch.size": "--batch", "compression.type": "--compression", "enable.idempotence": "--idempotent",
			"max.in.flight.requests.per.connection": "--inflight",
		})
		if !compares {
			noteOtherReplicas(ctx, c, client, o.Topic, int(o.Replicas))
		}
	})
	if err != nil {
		return err
	}
	o.Endpoint = own.Endpoint
	loaded := []reached{own}
	if compares {
		second, err := others.reachOther(ctx, c, "--against", others.against, "--against-config", others.againstConfig)
		if err != nil {
			return err
		}
		loaded = append(loaded, second)
	}
	if o.Sample, err = others.readSample(ctx, c, o, loaded); err != nil {
		return err
	}
	if compares {
		return others.compare(cmd, o, loaded, jsonFile)
	}
	report, err := bench.Run(ctx, o)
	if report != nil && (err == nil || report.Records+report.Failed > 0) {
		err = errors.Join(err, writeReport(cmd.OutOrStdout(), report, jsonFile))
	}
	if err == nil && report.Failed > 0 {
		err = fmt.Errorf("%d record(s) failed", report.Failed)
	}
	return err
}

// noteOtherReplicas says that the topic exists with another number of replicas than --replication-factor asks for.
func noteOtherReplicas(ctx context.Context, c *connect.ClientOptions, client *kgo.Client, topic string, wanted int) {
	if wanted <= 0 {
		return
	}
	ctx, cancel := c.Within(ctx)
	defer cancel()
	topics, _ := kadm.NewClient(client).ListTopics(ctx, topic) // the run reports the error
	if has := topics[topic].Partitions.NumReplicas(); has > 0 && has != wanted {
		cli.Notef(c.Notices(), "--replication-factor has no effect: topic %s exists with %s; name another --topic", topic, cli.NumberOf(has, "replica"))
	}
}

func writeReport(w io.Writer, r interface{ WriteText(io.Writer) error }, jsonFile string) error {
	if jsonFile == "-" {
		return cli.WriteJSON(w, r)
	}
	err := r.WriteText(w)
	if jsonFile != "" {
		var b strings.Builder
		err = errors.Join(err, cli.WriteJSON(&b, r), os.WriteFile(jsonFile, []byte(b.String()), 0o644))
	}
	return err
}
