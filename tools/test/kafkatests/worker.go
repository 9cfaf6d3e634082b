package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// The limits of one test. The slowest ones, of MirrorMaker, take more than five minutes on busy processors. The short run has
// none of them, and must notice a stuck test before its own time is over.
const (
	testLimit      = 10 * time.Minute
	shortTestLimit = 5 * time.Minute
)

// silence is how long a JVM may tell nothing before it counts as stuck.
const silence = testLimit + 5*time.Minute

// job is a test class to run, or some methods of it.
type job struct {
	class   string
	methods []string // names, perhaps with firstOnly behind them
}

// firstOnly stands behind the name of a method that runs several times, if the job has its first invocation alone.
const firstOnly = "#1"

// has reports whether the job runs a test.
func (j job) has(test string) bool {
	method := methodOf(test)
	return j.class == classOf(test) &&
		(j.methods == nil || slices.Contains(j.methods, method) || !strings.Contains(test, "#") && slices.Contains(j.methods, method+firstOnly))
}

// worker is a JVM that runs one job after the other.
type worker struct {
	version string // of Kafka
	cmd     *exec.Cmd
	orders  io.WriteCloser
	results chan string // closed when the JVM has ended
	log     *os.File
	works   bool // it has told a result
}

// errNoJVM says that a JVM ended before it had run anything, as the next one would.
var errNoJVM = errors.New("the JVM does not start")

// startWorker starts a JVM. Its brokers listen on the ports from first to last.
func (r *run) startWorker(version string, number, first, last int) (*worker, error) {
	read, write, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer func() { _ = write.Close() }()
	log, err := os.OpenFile(filepath.Join(r.results, fmt.Sprintf("java%d.log", number)), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return nil, err
	}
	data := filepath.Join(r.data, fmt.Sprint(number))
	if err := os.MkdirAll(data, 0o755); err != nil {
		return nil, err
	}
	w := &worker{version: version, log: log, results: make(chan string)}
	w.cmd = exec.Command("java", "-Xmx1500m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:+UnlockDiagnosticVMOptions", "-XX:-BytecodeVerificationRemote", "-Djava.io.tmpdir="+data,
		"-Dkafkatests.binary="+r.binary, "-Dkafkatests.data="+data, fmt.Sprintf("-Dkafkatests.ports=%d-%d", first, last),
		fmt.Sprintf("-Dkafkatests.kafka=%v", r.kafka), fmt.Sprintf("-Dkafkatests.limit=%.0f", r.testLimit.Seconds()),
		"--add-opens=java.security.jgss/sun.security.krb5=ALL-UNNAMED", "-Dnet.sf.ehcache.skipUpdateCheck=true", // for MiniKdc
		"-cp", strings.Join(r.classPaths[version], string(filepath.ListSeparator)), "kafkatests.Worker", "/dev/fd/3")
	w.cmd.Stdout, w.cmd.Stderr = log, log
	w.cmd.ExtraFiles = []*os.File{write}
	w.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if w.orders, err = w.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	if err := w.cmd.Start(); err != nil {
		return nil, err
	}
	go func() {
		defer close(w.results)
		for lines := bufio.NewScanner(read); lines.Scan(); {
			w.results <- lines.Text()
		}
		_ = read.Close()
	}()
	return w, nil
}

// end kills the JVM and the brokers that it has started.
func (w *worker) end() {
	_ = w.orders.Close()
	_ = syscall.Kill(-w.cmd.Process.Pid, syscall.SIGKILL) // it may have ended by itself
	for range w.results {                                 // until the pipe is closed
	}
	_ = w.cmd.Wait() // it says that the process was killed
	_ = w.log.Close()
}

// do runs one job and calls note with each result. It returns an error if the JVM can do no further one.
func (w *worker) do(ctx context.Context, j job, logs string, note func(result)) error {
	order := strings.Join(append([]string{logs, j.class}, j.methods...), "\t")
	_, _ = fmt.Fprintln(w.orders, order) // if the JVM has ended, its results have, too
	running := j.class
	lost := func(why string) error {
		note(result{test: running, outcome: outcomeFail, reason: why})
		return fmt.Errorf("%s: %s", running, why)
	}
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(silence):
			return lost(fmt.Sprintf("no sign of life for %v", silence))
		case line, ok := <-w.results:
			if !ok && !w.works {
				return fmt.Errorf("%w, see %s", errNoJVM, w.log.Name())
			}
			if !ok {
				return lost("the JVM ended")
			}
			w.works = true
			if line == "done" {
				return nil
			}
			res, err := parseResult(line)
			if err != nil {
				return err
			}
			running = res.test
			if res.outcome != outcomeStart {
				note(res)
			}
		}
	}
}
