package compat

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"millrace/internal/testkit/process"
)

// readyTimeout is the time limit for a running cluster to create a topic or to get its replicas in sync.
const readyTimeout = 30 * time.Second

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

	command    string // standalone or raft-cluster
	admin, dir string
	args       []string
	process    process.Process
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
	t.Cleanup(s.stop)
	s.start()
	return s
}

func (s *server) start() {
	s.t.Helper()
	s.launch()
	s.await()
}

// ownFolder stands for the server's folder in its flags.
const ownFolder = "{folder}"

func (s *server) launch() {
	s.t.Helper()
	s.process = process.Process{
		Binary: binary(s.t), Mode: []string{s.command}, Dir: s.dir, Admin: s.admin, LogFile: filepath.Join(s.dir, "broker.log"), InSync: true,
	}
	for _, arg := range s.args {
		s.process.AddArgs(strings.ReplaceAll(arg, ownFolder, s.dir))
	}
	if err := s.process.Launch(); err != nil {
		s.t.Fatal(err)
	}
}

// await waits until the broker serves clients.
func (s *server) await() {
	s.t.Helper()
	if err := s.process.AwaitReady(s.t.Context()); err != nil {
		s.t.Fatal(err)
	}
}

// kill ends the broker with SIGKILL.
func (s *server) kill() {
	s.t.Helper()
	if err := errors.Join(s.process.Alive(), s.process.Kill()); err != nil {
		s.t.Fatal(err)
	}
}

// stop stops the broker gracefully if it is running, and shows its log if the test has failed.
func (s *server) stop() {
	s.t.Helper()
	if !s.process.Running() {
		return
	}
	if _, err := s.process.Terminate(); err != nil {
		s.t.Error(errors.Join(err, s.process.Alive(), s.process.Kill()))
	}
	if s.t.Failed() {
		text, _ := os.ReadFile(s.process.LogFile) // an unreadable log is not another failure
		s.t.Logf("the broker's log:\n%s", tail(text, 16<<10))
	}
}

// freeAddress returns a loopback address on which nothing listens.
func freeAddress(t testing.TB) string {
	t.Helper()
	addresses, err := process.FreeAddresses(1)
	if err != nil {
		t.Fatal(err)
	}
	return addresses[0]
}

var buildOnce = sync.OnceValues(func() (string, error) {
	root, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "millrace").Output()
	if err != nil {
		return "", fmt.Errorf("find the broker's module: %w", err)
	}
	out := filepath.Join(os.TempDir(), fmt.Sprintf("millrace-compat-%d", os.Getuid()), "millrace")
	cmd := exec.Command("go", "build", "-tags=uring", "-ldflags=-checklinkname=0", "-o", out, "./tools/millrace")
	cmd.Dir = strings.TrimSpace(string(root))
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
