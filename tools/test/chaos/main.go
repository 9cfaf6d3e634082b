package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"millrace/tools/test/chaos/cluster"
	"millrace/tools/test/chaos/history"
)

func main() {
	code, err := command()
	if err != nil {
		fmt.Fprintf(os.Stderr, "chaos: FAILED: %v\n", err)
	}
	os.Exit(code)
}

// command parses the command line, runs the command and returns the exit code.
func command() (int, error) {
	o := defaults()
	var (
		faults, expect, check  string
		failover, crash, power bool
	)
	flag.StringVar(&o.binary, "bin", "bin/millrace", "the broker's binary")
	flag.StringVar(&o.other, "other", "", "binary of another version: nodes start with it first, and change the version at each further start")
	flag.StringVar(&o.dir, "dir", "", "directory for data and logs (default: the system's temporary directory)")
	flag.DurationVar(&o.duration, "duration", o.duration, "duration of the faults; the checks after them take additional time")
	flag.Uint64Var(&o.seed, "seed", uint64(time.Now().UnixNano()), "seed for all random decisions")
	flag.IntVar(&o.nodes, "nodes", o.nodes, "number of nodes; 1 is a standalone broker")
	flag.IntVar(&o.partitions, "partitions", o.partitions, "partitions per topic")
	flag.IntVar(&o.producers, "producers", o.producers, "number of producers: half are idempotent, a quarter use acks=all, a quarter acks=1")
	flag.Float64Var(&o.rate, "rate", o.rate, "records per second of each producer; 0 means no limit")
	flag.IntVar(&o.size, "message-size", o.size, "maximum size of a value in bytes")
	flag.BoolVar(&o.network, "network", false, "a network namespace for each node, and partitions between them (root, ip)")
	flag.BoolVar(&o.disks, "disks", false, "a disk for each node, with power cuts and full disks (root, FUSE, loop devices)")
	flag.BoolVar(&o.logDisk, "log-disk", false, "a directory of its own for the WAL, and with -disks or -power a disk")
	flag.IntVar(&o.dataDirs, "data-dirs", 1, "data directories of each node; with -disks they share its disk")
	flag.BoolVar(&crash, "crash", false, "crash test of a standalone broker: frequent kill -9 with an immediate restart; implies -nodes 1")
	flag.BoolVar(&power, "power", false, "the crash test with power cuts in place of kill -9; implies -crash and -disks")
	flag.BoolVar(&o.lie, "lie", false, "with -disks: flushes do nothing and succeed; the run must detect that")
	flag.StringVar(&faults, "faults", "", "comma-separated faults, or with -failover kinds of outages (default: all that this machine supports)")
	flag.StringVar(&expect, "expect-violation", "", "exit with 0 only if one of these rules is violated: comma-separated, or any (all but harness)")
	flag.StringVar(&check, "check", "", "check this recorded history instead of a cluster")
	flag.BoolVar(&failover, "failover", false, "measure how long acknowledgements pause for each kind of fault, and print JSON")
	flag.IntVar(&o.rounds, "rounds", 0, "stop after this number of faults; with -failover, the number of each kind (default 20)")
	flag.StringVar(&o.librdkafka, "librdkafka", "bin/rdkafkaload", "program of tools/test/compat/rdkafkaload, for additional clients with librdkafka; ignored if it does not exist")
	flag.BoolVar(&o.idempotence, "idempotence", false, "only idempotent producers, restarts and pauses, and also a topic with one replica")
	flag.Func("producer", "`command` of a further idempotent producer that behaves like rdkafkaload; may be repeated", func(command string) error {
		words := strings.Fields(command)
		if len(words) == 0 {
			return errors.New("the command is empty")
		}
		o.programs = append(o.programs, words)
		return nil
	})
	flag.BoolVar(&o.keptFiles, "kept-files", false, "make the brokers keep their WAL files, with a further load that retention and topic deletion remove")
	flag.BoolVar(&o.bulk, "bulk", false, "one producer sends bursts of megabytes, which the brokers must hold back in favour of the others")
	flag.BoolVar(&o.slow, "slow", false, "also slow links and disks, stalls of all disks, and bursts that a link cannot carry; implies -network and -disks")
	flag.BoolVar(&o.racks, "racks", false, "put the nodes into two racks; with -slow, the smaller one is lost while a node has stepped back; needs -nodes 5 or more")
	flag.BoolVar(&o.tiered, "tiered", false, "tier all topics to an S3 server on loopback, which is killed too")
	flag.BoolVar(&o.balance, "balance", false, "let the controller repair and balance after seconds; needs -nodes 4 or more")
	flag.BoolVar(&o.damage, "damage", false, "also damage blocks of stored records, which must heal; needs -nodes 3 or more")
	flag.BoolVar(&o.keep, "keep", false, "keep data, logs and history after a successful run, too")

	flag.Usage = func() {
		fmt.Fprintf(os.Stderr, "usage: chaos [flags] [-- flags of millrace]\n")
		flag.PrintDefaults()
	}
	flag.Parse()
	o.args = flag.Args()
	o.log = slog.New(slog.NewTextHandler(os.Stderr, nil))
	if faults != "" {
		o.faults = strings.Split(faults, ",")
	}
	if crash || power {
		o.crashTest(power)
	}
	if o.slow {
		o.network, o.disks = true, true
	}
	if o.idempotence {
		o.idempotenceTest()
	}
	for rule := range strings.SplitSeq(expect, ",") {
		switch rule {
		case "":
		case "any":
			o.anyRule = true
		default:
			o.expect = append(o.expect, history.Rule(rule))
		}
	}
	if check != "" {
		return checkFile(check)
	}
	if o.tiered && (o.network || o.keptFiles || o.other != "" || failover) {
		return 2, errors.New("-tiered cannot be combined with -network, -kept-files, -other or -failover")
	}
	if o.balance && o.nodes < 4 {
		return 2, errors.New("-balance needs -nodes 4 or more, because every partition has three replicas")
	}
	if o.damage && (o.nodes < 3 || o.other != "" || failover) {
		return 2, errors.New("-damage needs -nodes 3 or more, and cannot be combined with -other or -failover")
	}
	if o.slow && (o.nodes < 3 || o.balance || o.other != "" || failover) {
		return 2, errors.New("-slow needs -nodes 3 or more, and cannot be combined with -balance, -other or -failover")
	}
	if o.racks && (o.nodes < 5 || failover || slices.ContainsFunc(o.args, func(arg string) bool { return strings.HasPrefix(arg, "--config") })) {
		return 2, errors.New("-racks needs -nodes 5 or more, so that the quorum can lose two replicas of a partition, and cannot be combined with -failover or --config")
	}
	if o.network {
		if err := cluster.NamespacesAvailable(); err != nil {
			return 2, fmt.Errorf("no network of their own for nodes: %w", err)
		}
		if code, ran, err := cluster.Isolate(); ran || err != nil {
			return code, err
		}
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	var err error
	if failover {
		err = measure(ctx, o, cmp.Or(o.rounds, 20), os.Stdout)
	} else {
		err = run(ctx, o)
	}
	switch {
	case err == nil:
		return 0, nil
	case errors.Is(err, errBroken) || errors.Is(err, errNothingFound):
		return 1, fmt.Errorf("seed %d: %w", o.seed, err)
	default:
		return 2, fmt.Errorf("seed %d: %w", o.seed, err)
	}
}

// checkFile checks a recorded history again.
func checkFile(path string) (int, error) {
	f, err := os.Open(path)
	if err != nil {
		return 2, err
	}
	defer func() { _ = f.Close() }()
	violations, counts, err := history.Check(f)
	if err != nil {
		return 2, err
	}
	fmt.Printf("%+v\n", counts)
	for _, v := range violations {
		fmt.Println(v)
	}
	if len(violations) > 0 {
		return 1, errBroken
	}
	return 0, nil
}
