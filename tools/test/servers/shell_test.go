package servers

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
)

// blocks returns the commands of a page, or of the section whose heading ends with a text.
func blocks(page, heading string) (all []string) {
	text := string(must.Get(os.ReadFile("../../../docs/" + page)))
	if heading != "" {
		_, text, _ = strings.Cut(text, "# "+heading+"\n")
		text, _, _ = strings.Cut(text, "\n#")
	}
	for _, m := range regexp.MustCompile("(?s)```sh\n(.*?)\n```").FindAllStringSubmatch(text, -1) {
		all = append(all, m[1])
	}
	return all
}

// shell is root's shell on the first server.
type shell struct {
	t *testing.T
	// names is the line of docs/servers.md that names the servers. Every command follows it.
	names string
}

// exitUnavailable is the exit code of hosts.sh on a machine that cannot run the servers.
const exitUnavailable = 77

// bootServers starts three bare servers, the first of which has the package.
func bootServers(t *testing.T) shell {
	deb := os.Getenv("TEST_SERVERS")
	if deb == "" {
		t.Skip("takes minutes; make servers-test runs it")
	}
	t.Setenv("HOSTS_DIR", filepath.Join(t.TempDir(), "hosts"))
	t.Cleanup(func() { must.OK(t, exec.Command("./hosts.sh", "down").Run()) })
	up := exec.Command("./hosts.sh", "up", deb)
	if out, err := up.CombinedOutput(); up.ProcessState.ExitCode() == exitUnavailable {
		t.Skipf("SKIPPED: %s", out)
	} else if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	names, _, _ := strings.Cut(blocks("servers.md", "")[0], "\n")
	return shell{t, names}
}

// commandTimeout bounds one block of commands.
const commandTimeout = 5 * time.Minute

// strict makes the failure of any command end the shell, also in the background or before &&.
const strict = `set -e -o pipefail
wait() { for job in $(jobs -p); do builtin wait $job; done; }
`

func (s shell) try(commands string) (string, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), commandTimeout)
	defer cancel()
	script := strict + s.names + "\n" + regexp.MustCompile(`(?m)^((?:apt-get|tar|cp) .*?) && `).ReplaceAllString(commands, "$1; ")
	cmd := exec.CommandContext(ctx, "./hosts.sh", "run", "1", "bash", "-c", script)
	cmd.WaitDelay = time.Second
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// run runs commands, which must succeed at the first attempt, and returns their output.
func (s shell) run(commands string) string {
	s.t.Helper()
	out, err := s.try(commands)
	s.t.Logf("# %s\n%s", commands, out)
	if err != nil {
		logs, _ := s.try("for n in 1 2 3; do ssh -n ${NODE[n]} journalctl -n 25; done")
		s.t.Fatalf("%v\n%s", err, logs)
	}
	return out
}

// want runs commands whose output must match a pattern.
func (s shell) want(commands, pattern string) {
	s.t.Helper()
	if !regexp.MustCompile(pattern).MatchString(s.run(commands)) {
		s.t.Fatalf("no match for %s", pattern)
	}
}

// await repeats a command until its output matches a pattern.
func (s shell) await(command, pattern string) {
	s.t.Helper()
	eventually.Within(s.t, 2*time.Minute, command, func(context.Context) error {
		out, err := s.try(command)
		if err != nil || !regexp.MustCompile(pattern).MatchString(out) {
			return fmt.Errorf("no match for %s (%v) in:\n%s", pattern, err, out)
		}
		return nil
	})
}
