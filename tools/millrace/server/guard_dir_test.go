package server

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"millrace/internal/testkit/must"
	"millrace/tools/millrace/cli"
)

// guardedPlan returns the plan of a small standalone broker, with the guard that a start gives it.
func guardedPlan(t *testing.T, args ...string) *plan {
	t.Helper()
	o, cmd := newServerOptions(), new(cobra.Command)
	cmd.Flags().AddFlagSet(o.flagSet())
	must.OK(t, cmd.ParseFlags(append(args, "--kafka-port=0", "--shards=1", "--wal-bytes=64MiB")))
	must.OK(t, cli.SetFromEnvironment(cmd))
	p := must.Get(o.plan())
	p.guard = o.guard(p)
	return p
}

// serveOnce starts and stops a broker.
func serveOnce(t *testing.T, args ...string) error {
	t.Helper()
	n, err := startNode(t.Context(), guardedPlan(t, args...), slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	return n.Shutdown(t.Context())
}

func TestNoNewStartWhereABrokerHasServed(t *testing.T) {
	data := filepath.Join(t.TempDir(), "data")
	flags := []string{"--guard-dir", filepath.Join(t.TempDir(), "guard"), "--data-dir", data}
	must.OK(t, serveOnce(t, flags...))
	must.OK(t, serveOnce(t, flags...))

	must.OK(t, os.Rename(data, data+".disk"))
	must.OK(t, os.Mkdir(data, 0o750))
	err := serveOnce(t, flags...)
	if err == nil || !strings.Contains(err.Error(), "mount its disk") || len(must.Get(os.ReadDir(data))) > 0 {
		t.Fatalf("a start on the mount point: %v", err)
	}
	for how, refused := range map[string]bool{"--bootstrap": true, "--join": false} {
		p := must.Get(clusterPlanOf(t, append(flags, "--node-id=1", "raft-cluster", "--raft-addr=127.0.0.1:1", "--peers=2@localhost:2", how)...))
		p.guard = guardedPlan(t, flags...).guard
		if err := p.checkGuard(); (err != nil) != refused {
			t.Errorf("%s: %v", how, err)
		}
	}

	must.OK(t, serveOnce(t, "--guard-dir=", "--data-dir", data))
	if err = serveOnce(t, flags...); err == nil || !strings.Contains(err.Error(), "the data of another broker") {
		t.Fatalf("a start after one without the guard: %v", err)
	}
	_, notes, _ := strings.Cut(err.Error(), "run: rm ")
	for note := range strings.FieldsSeq(notes) {
		must.OK(t, os.Remove(note))
	}
	must.OK(t, serveOnce(t, flags...))
}

func TestServiceDoesNotStartEmptyWithoutItsLogDirs(t *testing.T) {
	defer func(own []string) { privateDirs = own }(privateDirs)
	privateDirs = nil
	state, data := t.TempDir(), t.TempDir()
	t.Setenv("MILLRACE_GUARD_DIR", t.TempDir())
	t.Setenv("MILLRACE_DATA_DIR", state)
	t.Setenv("STATE_DIRECTORY", state)
	config := file(t, "log.dirs="+data+"\n")
	must.OK(t, serveOnce(t, "--config", config))
	if err := serveOnce(t); err == nil || !strings.Contains(err.Error(), data+" before: name that directory in log.dirs") {
		t.Fatalf("a start without the line: %v", err)
	}
	if p := guardedPlan(t, "--config", config); p.config.DataDir() != data || p.checkGuard() != nil {
		t.Errorf("with the line, the service uses %s: %v", p.config.DataDir(), p.checkGuard())
	}
}

func TestGuardIsADefault(t *testing.T) {
	home, data := t.TempDir(), t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("XDG_STATE_HOME", "")
	t.Setenv("MILLRACE_GUARD_DIR", "")
	must.OK(t, os.Unsetenv("MILLRACE_GUARD_DIR"))
	must.OK(t, serveOnce(t, "--data-dir", data))
	if notes := must.Get(os.ReadDir(filepath.Join(home, ".local/state/millrace"))); len(notes) == 0 {
		t.Error("the broker has left no note")
	}
	must.OK(t, os.RemoveAll(data))
	must.OK(t, guardedPlan(t, "--data-dir", data).checkGuard())

	for name, variable := range map[string]string{"MILLRACE_GUARD_DIR": "", cli.ImageDataDir: data, "HOME": data} {
		t.Run(name, func(t *testing.T) {
			t.Setenv(name, variable)
			if g := guardedPlan(t, "--data-dir", data).guard; g != nil {
				t.Errorf("the guard is %+v", g)
			}
		})
	}
}

func TestServicesGuardTheirDataDirectories(t *testing.T) {
	const dir = "/var/lib/millrace-guard\n"
	for _, unit := range []string{"millrace.service", "millrace@.service"} {
		text := string(must.Get(os.ReadFile("../../systemd/" + unit)))
		for _, line := range []string{" -m 750 " + dir, "\nReadWritePaths=-" + dir, "\nEnvironment=MILLRACE_GUARD_DIR=" + dir} {
			if !strings.Contains(text, line) {
				t.Errorf("%s lacks %q", unit, line)
			}
		}
	}
}
