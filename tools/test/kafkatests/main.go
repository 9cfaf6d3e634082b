package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"
)

// The folder of this command in the project, from whose root it runs.
const here = "tools/test/kafkatests"

type options struct {
	binary, suite, class, only, work string
	ports, release                   string
	jobs                             int
	limit                            time.Duration
	decisions                        int
	short, update, kafka, keep, once bool
	sample                           bool
}

func main() {
	var o options
	flag.StringVar(&o.binary, "bin", "bin/millrace", "the broker's binary")
	flag.StringVar(&o.suite, "suite", ".", "regular expression of suites: clients, core, server, storage, tools, streams, connect, mirror")
	flag.StringVar(&o.release, "release", "", "only the classes that come from this version of Kafka")
	flag.StringVar(&o.class, "class", ".", "regular expression of test classes")
	flag.StringVar(&o.only, "only", "", "only tests whose expected outcome and reason match this regular expression, as \"missing KIP-848\"")
	flag.BoolVar(&o.short, "short", false, "only the tests that the list marks as short")
	flag.BoolVar(&o.sample, "sample", false, "only the short tests of the classes that CI runs; each must pass at the first attempt")
	flag.BoolVar(&o.update, "update", false, "write what has been seen into the list")
	flag.BoolVar(&o.kafka, "kafka", false, "run against Kafka's own brokers inside the JVM, and compare with nothing")
	flag.BoolVar(&o.keep, "keep", false, "keep the logs even if nothing failed")
	flag.BoolVar(&o.once, "once", false, "do not run again what failed")
	flag.StringVar(&o.work, "work", "/var/tmp/millrace-kafkatests", "folder for logs, and for data unless TMPDIR is set")
	flag.StringVar(&o.ports, "ports", "20000-31999", "ports for brokers")
	flag.IntVar(&o.jobs, "jobs", 2, "test classes that run at a time")
	flag.DurationVar(&o.limit, "limit", 0, "how long to run tests before those that failed run again (10m with --short, otherwise 8h)")
	flag.IntVar(&o.decisions, "decisions", 0, "run no tests, but compare so many decisions of Kafka's authorizer with Millrace's")
	seed := flag.Uint64("seed", 1, "what the rules and questions of --decisions follow from")
	flag.Parse()
	if o.sample {
		o.short, o.once = true, true
	}
	if o.limit <= 0 {
		o.limit = 8 * time.Hour
		if o.short {
			o.limit = 10 * time.Minute
		}
	}

	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	run := o.run
	if o.decisions > 0 {
		run = func(ctx context.Context) error { return o.compareDecisions(ctx, *seed) }
	}
	err := run(ctx)
	switch {
	case errors.Is(err, errNotToBeHad):
		fmt.Println("SKIPPED: Kafka's own tests", err)
		fmt.Println(verdict{})
	case errors.Is(err, errFailed): // the verdict has said so
		os.Exit(1)
	case err != nil:
		fmt.Fprintln(os.Stderr, "kafkatests:", err)
		os.Exit(1)
	}
}

func (o options) run(ctx context.Context) error {
	expected, err := readExpected(filepath.Join(here, "expected.txt"))
	if err != nil {
		return err
	}
	if err := os.MkdirAll(o.work, 0o755); err != nil {
		return err
	}
	removeOld(o.work)
	r := &run{kafka: o.kafka, testLimit: testLimit}
	if o.short {
		r.testLimit = shortTestLimit
	}
	if r.binary, err = filepath.Abs(o.binary); err != nil {
		return err
	}
	if r.firstPort, r.lastPort, err = o.portRange(); err != nil {
		return err
	}
	if r.library, err = fetchLibrary(ctx, o.work); err != nil {
		return err
	}
	jobs, err := o.plan(r.library, expected)
	if err != nil {
		return err
	}
	if err := r.prepare(ctx, o.work); err != nil {
		return err
	}
	if r.results, err = os.MkdirTemp(o.work, time.Now().Format("0102-150405-")); err != nil {
		return err
	}
	if r.data, err = os.MkdirTemp(cmp.Or(os.Getenv("TMPDIR"), r.results), "data"); err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(r.data) }()

	first, err := r.pass(ctx, jobs, o.jobs, o.limit)
	if err != nil {
		return err
	}
	if o.kafka {
		fmt.Println("logs:", r.results)
		return nil
	}
	v := judge(first, expected)
	if o.sample {
		for _, test := range v.unreached {
			v.failed[test] = "not reached in time"
		}
		v.unreached = nil
	}
	if again := v.again(); len(again) > 0 && !o.once {
		fmt.Println("\nclasses with tests that failed run these again, one at a time:")
		second, err := r.pass(ctx, again, 1, min(secondLimit*time.Duration(len(again)), max(secondLimit, o.limit)))
		if err != nil {
			return err
		}
		v = v.after(judge(second, expected))
	}
	if o.update {
		if err := v.record(expected); err != nil {
			return err
		}
	}
	v.print()
	if v.clean() && !o.keep {
		_ = os.RemoveAll(r.results) // removeOld gets what is left
	} else {
		fmt.Println("\nlogs:", r.results)
	}
	fmt.Println(v)
	if len(v.failed) > 0 {
		return errFailed
	}
	return nil
}

func (o options) portRange() (first, last int, err error) {
	if _, err := fmt.Sscanf(o.ports, "%d-%d", &first, &last); err != nil || first < 1024 || last > 32767 || last-first < 50*o.jobs {
		return 0, 0, fmt.Errorf("--ports %s: FROM-TO is needed, between 1024 and 32767, with 50 ports for each job", o.ports)
	}
	return first, last, nil
}

// prepare compiles our Java classes for each release and makes its class path, on which they come before Kafka's.
func (r *run) prepare(ctx context.Context, work string) error {
	folders := []string{"worker", "cluster"}
	if r.kafka {
		folders = folders[:1]
	}
	r.classPaths = map[string][]string{}
	for _, release := range releases {
		version, jars := release.version, r.library.jars[release.version]
		var ours []string
		for _, folder := range folders {
			classes, err := release.compile(ctx, slices.Concat(ours, jars), filepath.Join(here, "java", folder), work)
			if err != nil {
				return fmt.Errorf("for Kafka %s: %w", version, err)
			}
			ours = append(ours, classes)
		}
		r.classPaths[version] = slices.Concat(ours, jars)
	}
	return nil
}

// plan returns the jobs of a run, those with the most tests first, so that the JVMs end at about the same time.
// The jobs of one release stay together, because a JVM has the jars of only one.
func (o options) plan(l *library, expected map[string]expectation) ([]job, error) {
	suitePattern, err := regexp.Compile(o.suite)
	if err != nil {
		return nil, err
	}
	classPattern, err := regexp.Compile(o.class)
	if err != nil {
		return nil, err
	}
	only := o.only
	if o.short {
		only = "^" + outcomePass + " " + short + "$"
	}
	onlyPattern, err := regexp.Compile(only)
	if err != nil {
		return nil, err
	}
	tests, chosen := map[string]int{}, map[string][]string{}
	for _, test := range slices.Sorted(maps.Keys(expected)) {
		class, e := classOf(test), expected[test]
		tests[class]++
		method := methodOf(test)
		if second, several := expected[class+"."+method+"#2"]; o.short && several && second.reason != short {
			method += firstOnly
		}
		if only != "" && onlyPattern.MatchString(e.outcome+" "+e.reason) && !slices.Contains(chosen[class], method) {
			chosen[class] = append(chosen[class], method)
		}
	}
	var jobs []job
	for _, class := range l.classes {
		from := l.sources[class]
		if suitePattern.MatchString(from.suite) && (o.release == "" || o.release == from.version) && classPattern.MatchString(class) &&
			(only == "" || chosen[class] != nil) && (!o.sample || slices.Contains(sample, class)) {
			jobs = append(jobs, job{class, chosen[class]}) // no methods: all of them
		}
	}
	if len(jobs) == 0 {
		return nil, fmt.Errorf("no test class matches --suite %s --class %s", o.suite, o.class)
	}
	if o.short {
		slices.Reverse(jobs) // the classes of Streams and Connect, which take longest, are the last ones
	} else {
		slices.SortStableFunc(jobs, func(a, b job) int { return tests[b.class] - tests[a.class] })
	}
	slices.SortStableFunc(jobs, func(a, b job) int { return strings.Compare(l.sources[a.class].version, l.sources[b.class].version) })
	return jobs, nil
}
