package compat

import (
	"bufio"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"millrace/internal/testkit/must"
)

// temporaryBroker is a process of millrace --temporary.
type temporaryBroker struct {
	*exec.Cmd
	out     io.Closer
	printed map[string]string
}

// startTemporary starts a broker whose TMPDIR is parent, and reads what it prints.
func startTemporary(t *testing.T, parent string, args ...string) *temporaryBroker {
	t.Helper()
	b := &temporaryBroker{Cmd: exec.CommandContext(within(t, patience), binary(t), append(args, "--temporary")...), printed: map[string]string{}}
	b.Env = append(os.Environ(), "TMPDIR="+parent)
	out := must.Get(b.StdoutPipe())
	b.out, b.Stderr = out, b.Stdout // both go to the pipe, as with 2>&1
	must.OK(t, b.Start())
	var all []string
	for lines := bufio.NewScanner(out); b.printed["DATA_DIR"] == ""; {
		if !lines.Scan() {
			t.Fatalf("the broker has ended with %v after %q", b.Wait(), all)
		}
		all = append(all, lines.Text())
		name, value, _ := strings.Cut(lines.Text(), "=")
		b.printed[name] = value
	}
	return b
}

func requireEmpty(t *testing.T, dir string) {
	t.Helper()
	if left := must.Get(os.ReadDir(dir)); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

func TestTemporaryBrokersRunSideBySideAndLeaveNothing(t *testing.T) {
	parent := t.TempDir()
	killed := startTemporary(t, parent)
	must.OK(t, killed.Process.Kill())
	_ = killed.Wait() // reports the signal

	signalled, abandoned := startTemporary(t, parent), startTemporary(t, parent, "standalone", "--log-level", "info")
	for i, b := range []*temporaryBroker{signalled, abandoned} {
		address, value := b.printed["BOOTSTRAP_SERVERS"], strings.Repeat("x", i+1)
		millrace(t, "produce", "orders", value, "-b", address)
		if got := millrace(t, "consume", "orders", "--group", "billing", "--from-beginning", "--exit-at-end", "-b", address); !slices.Contains(strings.Fields(got), value) {
			t.Errorf("the group has read %q, and not %q", got, value)
		}
		response := must.Get(http.Get(b.printed["ADMIN_URL"] + "/readyz"))
		if response.Body.Close(); response.StatusCode != http.StatusOK {
			t.Errorf("/readyz: %s", response.Status)
		}
	}
	must.OK(t, signalled.Process.Signal(syscall.SIGTERM))
	must.OK(t, signalled.Wait())
	must.OK(t, abandoned.out.Close()) // the broker's next log line meets a closed pipe
	must.OK(t, abandoned.Wait())
	requireEmpty(t, parent)
}

func TestTemporaryBrokerPrintsNothingBeforeItsAddresses(t *testing.T) {
	parent := t.TempDir()
	t.Setenv("TMPDIR", parent)
	if _, err := tryMillrace(t, "--temporary", "--audit-file", "stdout"); err == nil || !strings.Contains(err.Error(), "audit trail to a file") {
		t.Errorf("with the audit trail on stdout: %v", err)
	}
	requireEmpty(t, parent)
}

func TestTemporaryBrokerOpensNoOtherDirectory(t *testing.T) {
	parent, precious := t.TempDir(), t.TempDir()
	if _, err := tryMillrace(t, "--temporary", "--data-dir", precious); err == nil || !strings.Contains(err.Error(), "remove --data-dir") {
		t.Errorf("with --data-dir: %v", err)
	}
	settings := filepath.Join(t.TempDir(), "server.properties")
	must.OK(t, os.WriteFile(settings, []byte("log.dirs="+precious+"\nmillrace.wal.dir="+precious+"\nnum.partitions=7\n"), 0o600))
	t.Setenv("MILLRACE_DATA_DIR", precious)
	t.Setenv("MILLRACE_WAL_DIR", precious)
	b := startTemporary(t, parent, "--config", settings)
	requireEmpty(t, precious)
	address := b.printed["BOOTSTRAP_SERVERS"]
	millrace(t, "produce", "orders", "first", "--partition", "6", "-b", address) // the file's other settings apply
	must.OK(t, b.out.Close())
	must.OK(t, b.Wait())
	requireEmpty(t, parent)
}

// runApplicationTest runs a test of the manual as it is printed. command returns the command line for the directory with the
// sources, and passed is what the test runner prints for one test that has passed.
func runApplicationTest(t *testing.T, passed string, command func(dir string) []string) {
	_, dir := savePrograms(t, "application-tests.md")
	args, path, parent := command(dir), t.TempDir(), t.TempDir()
	must.OK(t, os.Symlink(must.Get(filepath.Abs(binary(t))), filepath.Join(path, "millrace")))
	cmd := exec.CommandContext(within(t, javaRun), args[0], args[1:]...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "TMPDIR="+parent, "PATH="+path+":"+os.Getenv("PATH"))
	if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), passed) {
		t.Fatalf("%v\n%s", err, out)
	}
	requireEmpty(t, parent)
}

func TestApplicationTestInGo(t *testing.T) {
	need(t, "go")
	runApplicationTest(t, "--- PASS: TestOrder", func(dir string) []string {
		Run(t, javaRun, nil, "", "go", "test", "-vet=off", "-c", "-o", filepath.Join(dir, "orders"), filepath.Join(dir, "orders_test.go")) // with the franz-go of this module
		return []string{"./orders", "-test.v"}
	})
}

func TestApplicationTestInPython(t *testing.T) {
	interpreter := python(t, pythonPackages...)
	runApplicationTest(t, "1 passed", func(string) []string { return []string{interpreter, "-m", "pytest"} })
}

func TestApplicationTestInJava(t *testing.T) {
	libraries := jars(t, "junit", "org.apache.kafka:kafka-clients:"+kafkaVersion, "org.junit.platform:junit-platform-console-standalone:6.1.3")
	runApplicationTest(t, " 1 tests successful", func(dir string) []string {
		Run(t, javaRun, nil, dir, "javac", "-proc:none", "-cp", libraries, "OrdersTest.java")
		return slices.Concat([]string{"java"}, javaArguments(libraries+":."), []string{"org.junit.platform.console.ConsoleLauncher", "execute", "--select-class", "OrdersTest"})
	})
}
