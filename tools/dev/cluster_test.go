package dev

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"millrace/internal/testkit/must"
)

// printingNode stands in for the broker. It prints how it was started and exits, which ends make cluster.
const printingNode = `#!/bin/sh
echo "$*"
`

func TestMakeClusterPassesItsArgumentsToTheNodes(t *testing.T) {
	if _, err := exec.LookPath("make"); err != nil {
		t.Skip("SKIPPED: make is not installed")
	}
	for _, c := range []struct{ args, dir, port, end string }{
		{"", "data/cluster", "9092", "--admin-records"},
		{"other", "other", "9092", "--admin-records"},
		{"other 19092 -- --log-level warn", "other", "19092", "--admin-records --log-level warn"},
		{"-- --log-level warn", "data/cluster", "9092", "--admin-records --log-level warn"},
		{"--log-level warn", "data/cluster", "9092", "--admin-records --log-level warn"},
	} {
		t.Run("ARGS="+c.args, func(t *testing.T) {
			dir := t.TempDir()
			must.OK(t, os.MkdirAll(filepath.Join(dir, "tools/dev"), 0o755))
			for name, text := range map[string][]byte{
				"Makefile": must.Get(os.ReadFile("../../Makefile")), "tools/dev/cluster.sh": must.Get(os.ReadFile("cluster.sh")), "node": []byte(printingNode),
				"tools/dev/ci.mk": must.Get(os.ReadFile("ci.mk")), "tools/dev/release.mk": must.Get(os.ReadFile("release.mk")),
			} {
				must.OK(t, os.WriteFile(filepath.Join(dir, name), text, 0o755))
			}
			cmd := exec.CommandContext(t.Context(), "make", "--old-file=build", "cluster", "BIN=./node", "ARGS="+c.args)
			cmd.Dir, cmd.Env = dir, []string{"PATH=" + os.Getenv("PATH"), "SOCKET_TABLES=/dev/null"} // a broker may run on the usual ports
			out, _ := cmd.CombinedOutput()
			log, err := os.ReadFile(filepath.Join(dir, c.dir, "node-1.log"))
			if got := string(log); !strings.HasPrefix(got, "--node-id 1 --kafka-port "+c.port+" ") || !strings.HasSuffix(got, c.end+"\n") {
				t.Errorf("node 1 was started as %q (%v), and make printed:\n%s", got, err, out)
			}
		})
	}
}

func TestClusterDoesNotStartOnAPortThatIsInUse(t *testing.T) {
	l := must.Get(new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0"))
	defer func() { _ = l.Close() }()
	port, dir := fmt.Sprint(l.Addr().(*net.TCPAddr).Port), filepath.Join(t.TempDir(), "cluster")
	out, err := exec.CommandContext(t.Context(), "./cluster.sh", "false", dir, port).CombinedOutput()
	if _, missing := os.Stat(dir); err == nil || missing == nil || !strings.HasPrefix(string(out), "port "+port+" is in use") {
		t.Errorf("%v, %v:\n%s", err, missing, out)
	}
}
