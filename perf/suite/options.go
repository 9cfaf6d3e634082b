package main

import (
	"cmp"
	"errors"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// options has the values of the command line.
type options struct {
	binDir      string
	out         string
	dir         string
	rows        list
	systems     list
	kafka       string
	binary      string // path of the Millrace binary, if it is not the one in binDir
	other       string // path of another Millrace binary
	settings    list   // further settings of the Millrace under test, as name=value
	ram         string // directory on a RAM disk
	port        int    // first port of the brokers; 0 means free ones
	quick       bool
	flames      bool
	loop        bool
	rounds      int
	profileNull bool // null brokers are profiled too
	every       bool // run all rows in all rounds

	// unpinned lets event loops run on any CPU. Only the first Millrace on a machine gets the CPU of the disk's interrupts, which would
	// favour it over a second one.
	unpinned bool

	survey       bool   // run the survey in place of rows
	brokers      string // bootstrap servers of running brokers, for the survey
	clientConfig string // file with the client settings for those
	replicas     int    // of the survey's topics on those; 0 means their default

	roundsSaid bool // --rounds is set
	warmup     time.Duration
	duration   time.Duration
	fill       time.Duration
	probe      time.Duration // duration of a profile
	slice      time.Duration // duration of one measurement of the limits
	warmupCap  time.Duration // longest warm-up of one system for one row of the comparison
	soak       time.Duration // window of W9; 0 means the same as for other rows

	cluster    bool  // run the rows of clusters
	windows    bool  // use the windows of the rows
	backlog    int64 // bytes that a follower must replicate
	partitions int   // partitions of W7-partitions
	kills      int   // faults of each kind
}

func parseOptions(args []string) (*options, error) {
	o := &options{}
	return o, o.parse(flag.NewFlagSet("suite run", flag.ContinueOnError), args)
}

// parse adds the flags of the profile to fs, and parses args.
func (o *options) parse(fs *flag.FlagSet, args []string) error {
	o.addFlags(fs, systemOrder)
	fs.BoolVar(&o.quick, "quick", false, "the survey of three minutes; with rows, systems or rounds: one short round of fewer rows")
	fs.StringVar(&o.brokers, "brokers", "", "run the survey against these running brokers, host:port separated by commas")
	fs.StringVar(&o.clientConfig, "command-config", "", "with --brokers: file with Kafka's client settings for TLS and SASL")
	fs.IntVar(&o.replicas, "replicas", 0, "with --brokers: replicas of the topics (default: that of the brokers)")
	fs.BoolVar(&o.flames, "flames", true, "flame graphs, where perf is there")
	fs.BoolVar(&o.loop, "loop", true, "disk rows also on an ext4 with a journal in a file, where root may (not with --quick)")
	fs.IntVar(&o.rounds, "rounds", 0, "rounds of every row (default: 3 of the rows of --quick, 1 of the others; with --quick 1)")
	fs.DurationVar(&o.duration, "duration", 0, "window of one run (default 3s; with --quick 2s)")
	fs.DurationVar(&o.warmup, "warmup", 0, "load before that (default 1s; with --quick 800ms)")
	fs.DurationVar(&o.probe, "probe", time.Second, "length of the profiles, which are taken before the window")
	fs.DurationVar(&o.slice, "slice", 0, "length of one measurement of the limits (default 400ms; with --quick 150ms)")
	fs.DurationVar(&o.soak, "soak", 0, "window of W9, 30m for the soak of record (default: as the others)")
	fs.BoolVar(&o.cluster, "cluster", false, "the rows of a cluster of three brokers, W7, and those of one broker beside them")
	fs.Int64Var(&o.backlog, "backlog", 0, "bytes that a follower has to catch up in W7-catchup (default 1000000000; with --quick 200000000)")
	fs.IntVar(&o.partitions, "partitions", 0, "partitions of W7-partitions (default 3000; with --quick 300)")
	fs.IntVar(&o.kills, "kills", 0, "faults of each kind in W7-kill and W7-failover (default 20; with --quick 2)")
	if err := fs.Parse(args); err != nil {
		return err
	}
	o.profileNull = len(o.systems) > 0
	said := map[string]bool{}
	fs.Visit(func(f *flag.Flag) { said[f.Name] = true })
	selects := o.cluster || said["rows"] || said["systems"] || said["kafka"] || said["rounds"]
	switch {
	case o.brokers != "" && selects:
		return errors.New("--brokers runs only the survey: leave out --rows, --systems, --rounds, --cluster and --kafka")
	case o.brokers == "" && (said["command-config"] || said["replicas"]):
		return errors.New("--command-config and --replicas need --brokers")
	}
	if o.survey = o.brokers != "" || o.quick && !selects; o.survey {
		o.quick, o.duration, o.warmup = true, cmp.Or(o.duration, 4*time.Second), cmp.Or(o.warmup, time.Second)
	}
	if o.quick { // slow parts only if they are set explicitly
		o.flames, o.loop = o.flames && said["flames"], o.loop && said["loop"]
	}
	o.defaults()
	return nil
}

// addFlags adds the flags that all modes have. systems has the names that --systems takes.
func (o *options) addFlags(fs *flag.FlagSet, systems []string) {
	fs.IntVar(&o.port, "port", 0, "first of the consecutive ports of the brokers (default: free ones)")
	fs.StringVar(&o.binary, "binary", "", "the Millrace binary (default: that in --bin)")
	fs.StringVar(&o.binDir, "bin", "bin", "directory of the programs")
	fs.StringVar(&o.out, "out", filepath.Join("perf", "out", time.Now().Format("20060102-150405")), "directory for the results")
	fs.StringVar(&o.dir, "dir", os.TempDir(), "directory on the disk to measure")
	fs.Var(&o.rows, "rows", "rows to run, separated by commas; W1* means all that begin so")
	fs.Var(&o.systems, "systems", "systems to run: "+strings.Join(systems, ", "))
	fs.StringVar(&o.kafka, "kafka", "", "compare with the Apache Kafka whose jars are in libs/ of this directory")
}

// list is the value of a flag whose items are separated by commas.
type list []string

func (l *list) String() string { return strings.Join(*l, ",") }

func (l *list) Set(text string) error {
	*l = strings.FieldsFunc(text, func(r rune) bool { return r == ',' })
	return nil
}

// javaWarmup is the time in which a new Java virtual machine compiles the most used code.
const javaWarmup = 4 * time.Second

// defaults sets options that are not on the command line.
func (o *options) defaults() {
	o.roundsSaid = o.rounds > 0
	o.every = o.cluster || o.roundsSaid || o.kafka != "" || len(o.rows) > 0
	o.windows = o.cluster && !o.quick && o.duration == 0
	o.loop = o.loop && !o.cluster
	if o.cluster { // clusters are slower, so they need more time
		pick(o, &o.duration, 10*time.Second, 4*time.Second)
		pick(o, &o.rounds, 5, 1)
		if o.kafka != "" { // three virtual machines compile at the same time
			pick(o, &o.warmup, 10*time.Second, javaWarmup)
		}
		pick(o, &o.warmup, 5*time.Second, 800*time.Millisecond)
	}
	if o.kafka != "" {
		pick(o, &o.warmup, javaWarmup, javaWarmup) // the same for all systems
	}
	pick(o, &o.duration, 3*time.Second, 2*time.Second)
	pick(o, &o.warmup, time.Second, 800*time.Millisecond)
	pick(o, &o.rounds, 3, 1)
	pick(o, &o.fill, 8*time.Second, 3*time.Second)
	pick(o, &o.slice, 400*time.Millisecond, 150*time.Millisecond)
	pick(o, &o.backlog, 1e9, 2e8)
	pick(o, &o.partitions, 3000, 300)
	pick(o, &o.kills, 20, 2)
}

// pick sets an option that has no value yet, for a full or a quick run.
func pick[T int | int64 | time.Duration](o *options, v *T, full, quick T) {
	switch {
	case *v > 0:
	case o.quick:
		*v = quick
	default:
		*v = full
	}
}
