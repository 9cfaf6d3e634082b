package main

import (
	"errors"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"millrace/internal/testkit/powercut"
	"millrace/internal/testkit/testseed"
	"millrace/tools/test/chaos/cluster"
	"millrace/tools/test/chaos/history"
)

// programs is the directory of the programs that the tests build.
var programs string

func TestMain(m *testing.M) {
	var err error
	if programs, err = os.MkdirTemp("", "chaos-programs-"); err != nil {
		panic(err)
	}
	defer func() { _ = os.RemoveAll(programs) }()
	m.Run()
}

// building serializes the builds of parallel tests.
var building sync.Mutex

// build builds a program of the tree once; MILLRACE_BIN is the broker, if it is set.
func build(t *testing.T, name string) string {
	t.Helper()
	if bin := os.Getenv("MILLRACE_BIN"); bin != "" && name == "millrace" {
		return bin
	}
	building.Lock()
	defer building.Unlock()
	bin := filepath.Join(programs, filepath.Base(name))
	if _, err := os.Stat(bin); err == nil {
		return bin
	}
	if out, err := exec.Command("go", "build", "-tags=uring", "-ldflags=-checklinkname=0", "-o", bin, "millrace/tools/"+name).CombinedOutput(); err != nil {
		t.Fatalf("build: %v\n%s", err, out)
	}
	return bin
}

// testOptions are those of a short run. The runs mostly wait, so they overlap.
func testOptions(t *testing.T) options {
	t.Helper()
	if testing.Short() {
		t.Skip("runs real brokers for many seconds, and as root mounts disks and creates network namespaces")
	}
	t.Parallel()
	o := defaults()
	o.binary, o.dir, o.log = build(t, "millrace"), t.TempDir(), slog.New(slog.NewTextHandler(t.Output(), nil))
	o.duration, o.partitions, o.rate = 25*time.Second, 2, 50
	o.args = []string{"--ring-bytes", "24MiB", "--cache-bytes", "64MiB", "--wal-bytes", "128MiB"}
	o.seed = testseed.Get(t)
	return o
}

func TestAClusterThatIsTakenApartKeepsItsPromises(t *testing.T) {
	o := testOptions(t)
	o.faults = []string{"kill", "pause", "restart", "rolling restart", "drain", "replace"}
	if err := run(t.Context(), o); err != nil {
		t.Fatal(err)
	}
}

func TestCachedRecordsSurviveUnlessAllCopiesCrashAtOnce(t *testing.T) {
	for _, name := range []string{"kill a majority", "kill all with gaps", "kill all"} {
		t.Run(name, func(t *testing.T) {
			o := testOptions(t)
			o.faults, o.rounds, o.duration, o.rate = []string{name}, 1, time.Minute, 500
			if err := run(t.Context(), o); err != nil {
				t.Fatal(err)
			}
		})
	}
}

func TestAClusterGoesOnAfterABlackoutWithoutOneMachine(t *testing.T) {
	o := testOptions(t)
	o.faults, o.rounds, o.duration = []string{"blackout"}, 1, time.Minute
	if err := run(t.Context(), o); err != nil {
		t.Fatal(err)
	}
}

// TestABrokerThatIsKilledKeepsItsPromises has transactions, too: their coordinators and all of their partitions are gone at once.
func TestABrokerThatIsKilledKeepsItsPromises(t *testing.T) {
	o := testOptions(t)
	o.nodes, o.faults, o.duration = 1, []string{"kill"}, o.duration/2
	if err := run(t.Context(), o); err != nil {
		t.Fatal(err)
	}
}

// crashEachLayout runs a crash test with the WAL in the data directory, and with the WAL on a disk of its own.
func crashEachLayout(t *testing.T, rounds int, power bool) {
	for name, logDisk := range map[string]bool{"one disk": false, "a disk for the WAL": true} {
		t.Run(name, func(t *testing.T) {
			o := testOptions(t)
			o.crashTest(power)
			o.rounds, o.duration, o.logDisk = rounds, 2*time.Minute, logDisk
			o.partitions, o.rate, o.size = 4, 1000, 400
			if err := run(t.Context(), o); err != nil {
				t.Fatal(err)
			}
		})
	}
}

func TestNothingAcknowledgedIsLostToKill(t *testing.T) { crashEachLayout(t, 4, false) }

// TestNothingAcknowledgedIsLostToAPowerCut puts the data on a disk that forgets what was not flushed: a real
// filesystem with a journal, real O_DIRECT and io_uring, and the broker as users run it.
func TestNothingAcknowledgedIsLostToAPowerCut(t *testing.T) {
	if err := powercut.Available(); err != nil {
		t.Skipf("SKIPPED, NO POWER WAS CUT: %v", err)
	}
	crashEachLayout(t, 6, true)
}

// TestAClusterThatIsCutApartKeepsItsPromises runs the program itself: it needs a network namespace of its own.
func TestAClusterThatIsCutApartKeepsItsPromises(t *testing.T) {
	o := testOptions(t)
	if err := cluster.NamespacesAvailable(); err != nil {
		t.Skipf("SKIPPED, NO NETWORK WAS CUT: %v", err)
	}
	cmd := exec.CommandContext(t.Context(), build(t, "test/chaos"), "-network", "-bin", o.binary, "-dir", o.dir, "-duration", (o.duration / 2).String(),
		"-seed", strconv.FormatUint(o.seed, 10), "-partitions", "2", "-rate", "50", "-faults", "isolate,mute,deafen,bridge,unplug")
	cmd.Args = append(append(cmd.Args, "--"), o.args...)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	out, err := cmd.CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		t.Fatal(err)
	}
}

// TestALyingDiskIsFoundOut shows that a loss would be seen: acknowledged records that were never on the disk.
func TestALyingDiskIsFoundOut(t *testing.T) {
	if err := powercut.Available(); err != nil {
		t.Skipf("SKIPPED, NO LOSS WAS MADE AND FOUND: %v", err)
	}
	o := testOptions(t)
	o.nodes, o.disks, o.lie, o.faults = 1, true, true, []string{"power"}
	o.rounds, o.duration = 1, 2*time.Minute
	o.expect = []history.Rule{history.LostWrite, history.Short}
	if err := run(t.Context(), o); err != nil {
		t.Fatal(err)
	}
}

// Another program had stopped all processes for minutes; the run ended with "no progress within 30s".
func TestWhatTimesOutInAStandstillIsNotBlamedOnTheCluster(t *testing.T) {
	for name, c := range map[string]struct {
		kind   history.Kind
		failed error
		want   error
	}{
		"nobody answers":   {history.Broken, nil, errStoodStill},
		"no node starts":   {0, os.ErrDeadlineExceeded, errStoodStill},
		"records are lost": {history.Lost, nil, errBroken},
	} {
		recorder, err := history.NewRecorder("")
		if err != nil {
			t.Fatal(err)
		}
		if c.kind != 0 {
			recorder.Add(history.Event{Kind: c.kind})
		}
		x := &test{o: options{log: slog.New(slog.DiscardHandler)}, recorder: recorder}
		x.stoodStill.Store(true)
		if err := x.verdict(false, c.failed); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
}

func TestAVerdictIsWhatIsExpected(t *testing.T) {
	for name, c := range map[string]struct {
		expect []history.Rule
		any    bool
		events []history.Event
		want   error
	}{
		"all is well":                   {nil, false, nil, nil},
		"something was found":           {nil, false, []history.Event{{Kind: history.Lost}}, errBroken},
		"a control, something":          {nil, true, []history.Event{{Kind: history.Lost}}, nil},
		"a control, nothing":            {nil, true, nil, errNothingFound},
		"a control, stuck":              {nil, true, []history.Event{{Kind: history.Broken}}, errNothingFound},
		"a control, the right rule":     {[]history.Rule{history.DataLoss}, false, []history.Event{{Kind: history.Lost}}, nil},
		"a control, another rule":       {[]history.Rule{history.LostWrite}, false, []history.Event{{Kind: history.Lost}}, errNothingFound},
		"a control that expects a halt": {[]history.Rule{history.Harness}, false, []history.Event{{Kind: history.Broken}}, nil},
	} {
		recorder, err := history.NewRecorder("")
		if err != nil {
			t.Fatal(err)
		}
		w := history.Where{Topic: "t"}
		recorder.Add(history.Event{Kind: history.Send, Where: w}, history.Event{Kind: history.Ack, Where: w, Acks: history.All}, history.Event{Kind: history.Poll, Where: w},
			history.Event{Kind: history.Final, Where: w}, history.Event{Kind: history.FinalEnd, Where: w, Offset: 1})
		recorder.Add(c.events...)
		x := &test{o: options{expect: c.expect, anyRule: c.any, log: slog.New(slog.DiscardHandler)}, recorder: recorder}
		if err := x.verdict(true, nil); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
}
