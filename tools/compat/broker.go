package compat

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// Time limits for a broker to start and to stop.
const (
	readyTimeout = 30 * time.Second
	endTimeout   = 20 * time.Second
)

// Broker starts the binary with an empty data directory and returns its host:port. At the end of the test the broker must
// exit with status 0 after SIGTERM.
func Broker(t testing.TB, args ...string) string {
	t.Helper()
	if running := os.Getenv("MILLRACE_COMPAT_BROKER"); running != "" {
		return running
	}
	return newServer(t, args...).addr
}

// server is a broker that a test may stop and start again with the same port and data.
type server struct {
	t    testing.TB
	addr string
	stop func() // stops the broker cleanly; further calls do nothing

	command    string // standalone or raft-cluster
	admin, dir string
	args       []string
	process    *os.Process
	exited     chan error
}

func newServer(t testing.TB, args ...string) *server {
	t.Helper()
	addr := freeAddress(t)
	_, port, err := net.SplitHostPort(addr)
	if err != nil {
		t.Fatal(err)
	}
	s := newServerWith(t, append([]string{"--kafka-port", port}, args...)...)
	s.addr = addr
	return s
}

// newServerWith is like newServer, but args must configure the listeners.
func newServerWith(t testing.TB, args ...string) *server {
	t.Helper()
	s := &server{t: t, command: "standalone", admin: freeAddress(t), dir: t.TempDir(), args: args}
	s.start()
	t.Cleanup(func() { s.stop() })
	return s
}

func (s *server) start() {
	s.t.Helper()
	s.launch()
	s.await()
}

func (s *server) launch() {
	t := s.t
	t.Helper()
	log, err := os.OpenFile(filepath.Join(s.dir, "broker.log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(binary(t), append([]string{s.command, "--data-dir", filepath.Join(s.dir, "data"), "--admin-addr", s.admin}, s.args...)...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()
	_ = log.Close() // the process has its own descriptor
	s.process, s.exited, s.stop = cmd.Process, exited, sync.OnceFunc(func() { end(t, cmd, exited, log.Name()) })
}

// kill ends the broker with SIGKILL.
func (s *server) kill() {
	s.t.Helper()
	if err := s.process.Kill(); err != nil {
		s.t.Fatalf("the broker cannot be killed: %v", err)
	}
	<-s.exited // the error is that the process was killed
	s.stop = func() {}
}

// await waits until the broker serves clients.
func (s *server) await() {
	t := s.t
	t.Helper()
	deadline := time.Now().Add(readyTimeout)
	for !ready(s.admin) {
		select {
		case err := <-s.exited:
			s.exited <- err
			t.Fatalf("the broker ended instead of starting: %v", err)
		case <-time.After(10 * time.Millisecond):
		}
		if time.Now().After(deadline) {
			t.Fatalf("the broker is not ready after %v", readyTimeout)
		}
	}
}

func end(t testing.TB, cmd *exec.Cmd, exited chan error, log string) {
	t.Helper()
	_ = cmd.Process.Signal(syscall.SIGTERM) // fails only if the broker has exited, which Wait reports
	select {
	case err := <-exited:
		if err != nil {
			t.Errorf("the broker ended with %v", err)
		}
	case <-time.After(endTimeout):
		t.Errorf("the broker is still there %v after SIGTERM", endTimeout)
		_ = cmd.Process.Signal(syscall.SIGQUIT) // writes the stacks of all goroutines to the log
		time.Sleep(time.Second)
		_ = cmd.Process.Kill()
		<-exited // the error is that the process was killed
	}
	if t.Failed() {
		text, _ := os.ReadFile(log) // an unreadable log is not another failure
		t.Logf("the broker's log:\n%s", tail(text, 16<<10))
	}
}

func ready(admin string) bool {
	resp, err := http.Get("http://" + admin + "/readyz")
	if err != nil {
		return false
	}
	_, _ = io.Copy(io.Discard, resp.Body)
	_ = resp.Body.Close()
	return resp.StatusCode == http.StatusOK
}

// Brokers listen below the ports that the kernel gives to outgoing connections, so that no client takes the port of a
// broker that is down.
const (
	firstPort = 20000
	ports     = 12000
)

// portsTried counts from a random start, so that a process gives no port twice and rarely one that another process gives.
var portsTried = func() *atomic.Int32 {
	var n atomic.Int32
	n.Store(rand.Int32N(ports))
	return &n
}()

// freeAddress returns a loopback address on which nothing listens.
func freeAddress(t testing.TB) string {
	t.Helper()
	var err error
	for range ports {
		var l net.Listener
		if l, err = net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", firstPort+portsTried.Add(1)%ports)); err == nil {
			_ = l.Close() // it has accepted nothing
			return l.Addr().String()
		}
	}
	t.Fatal(err)
	return ""
}

var buildOnce = sync.OnceValues(func() (string, error) {
	out := filepath.Join(os.TempDir(), fmt.Sprintf("millrace-compat-%d", os.Getuid()), "millrace")
	cmd := exec.Command("go", "build", "-tags=uring", "-ldflags=-checklinkname=0", "-o", out, "./tools/millrace")
	_, self, _, _ := runtime.Caller(0)
	cmd.Dir = filepath.Join(filepath.Dir(self), "../..")
	if text, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build: %w\n%s", err, text)
	}
	return out, nil
})

// binary returns the path of the broker's binary.
func binary(t testing.TB) string {
	t.Helper()
	if bin := os.Getenv("MILLRACE_BIN"); bin != "" {
		return bin
	}
	bin, err := buildOnce()
	if err != nil {
		t.Fatal(err)
	}
	return bin
}

// Run runs a program and returns its output. The test fails if the program does.
func Run(t testing.TB, timeout time.Duration, stdin io.Reader, dir, name string, args ...string) string {
	t.Helper()
	out, err := Try(t.Context(), timeout, stdin, dir, name, args...)
	if err != nil {
		t.Fatalf("%s %v: %v\n%s", filepath.Base(name), args, err, tail([]byte(out), 8<<10))
	}
	return out
}

// Try runs a program and returns its output, with stderr.
func Try(ctx context.Context, timeout time.Duration, stdin io.Reader, dir, name string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir, cmd.Stdin = dir, stdin
	cmd.WaitDelay = 5 * time.Second
	out, err := cmd.CombinedOutput()
	if ctx.Err() != nil {
		err = fmt.Errorf("not done after %v: %w", timeout, ctx.Err())
	}
	return string(out), err
}

func tail(text []byte, n int) []byte {
	if len(text) > n {
		return text[len(text)-n:]
	}
	return text
}

// Topic returns a unique topic name.
func Topic(prefix string) string { return fmt.Sprintf("%s-%d", prefix, time.Now().UnixNano()) }

// fastGroups are flags for tests that create many groups. Other tests cover the default delay of the first rebalance.
var fastGroups = []string{"--config", "testdata/fast-groups.properties"}
