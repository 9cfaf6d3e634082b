package server

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"millrace/engine"
	"millrace/internal/testkit/must"
	"millrace/tools/millrace/cli"
)

func TestOverriddenSettingsAreNamed(t *testing.T) {
	config := file(t, "log.dirs=/a\nmillrace.shards=2\nnode.id=7\nlisteners=PLAINTEXT://127.0.0.1:9000\nmillrace.log.level=warn\n")
	t.Setenv("MILLRACE_DATA_DIR", t.TempDir())
	t.Setenv("MILLRACE_LOG_LEVEL", "debug")
	p, err := planOf(t, "--config", config, "--shards", "1", "--node-id", "7", "--kafka-port", "9001", "--log-level", "warn")
	must.OK(t, err)
	want := []string{
		config + ":4: listeners=PLAINTEXT://127.0.0.1:9000 is overridden by --kafka-port: the broker uses PLAINTEXT://127.0.0.1:9001",
		config + ":1: log.dirs=/a is overridden by MILLRACE_DATA_DIR: the broker uses " + os.Getenv("MILLRACE_DATA_DIR"),
		config + ":2: millrace.shards=2 is overridden by --shards: the broker uses 1",
		"environment variable MILLRACE_LOG_LEVEL is overridden by --log-level",
	}
	if !slices.Equal(p.warnings, want) {
		t.Errorf("the warnings are\n%s\nwant\n%s", strings.Join(p.warnings, "\n"), strings.Join(want, "\n"))
	}
}

func TestServiceUsesLogDirsUnlessItsDataIsElsewhere(t *testing.T) {
	defer func(own []string) { privateDirs = own }(privateDirs)
	privateDirs = []string{"/private/"}
	used, alsoUsed, empty, a, b := usedDir(t), usedDir(t), t.TempDir(), t.TempDir(), t.TempDir()
	for name, c := range map[string]struct {
		state, file string
		want        []string
		warning     string
	}{
		"a new service":             {empty, "log.dirs=" + a + "," + b, []string{a, b}, ""},
		"log.dir":                   {empty, "log.dir=" + a, []string{a}, ""},
		"no log.dirs":               {empty, "num.partitions=2", []string{empty}, ""},
		"data that has been moved":  {empty, "log.dirs=" + used, []string{used}, ""},
		"a disk beside the default": {used, "log.dirs=" + a + "," + used, []string{used, a}, ""},
		"an upgrade":                {used, "log.dirs=" + a + "," + b, []string{used}, "move everything in " + used + " to " + a},
		"data in both":              {used, "log.dirs=" + alsoUsed, []string{used}, "has the data of a broker too"},
		"a value that was ignored":  {used, "log.dirs=${file:/a:b}", []string{used}, "log.dirs is not used"},
		"the example of Kafka":      {empty, "log.dirs=/private/kafka-logs", []string{empty}, "systemd empties"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("MILLRACE_DATA_DIR", c.state)
			t.Setenv("STATE_DIRECTORY", c.state)
			p, err := planOf(t, "--config", file(t, c.file+"\n"))
			must.OK(t, err)
			warnings := strings.Join(p.warnings, "\n")
			if !slices.Equal(p.config.DataDirs(), c.want) || !strings.Contains(warnings, c.warning) || (c.warning == "") != (warnings == "") {
				t.Errorf("the directories are %q, want %q; the warnings are %q", p.config.DataDirs(), c.want, warnings)
			}
		})
	}
}

func TestSizeThatCannotWorkIsAMistakeInTheConfiguration(t *testing.T) {
	_, err := planOf(t, "--data-dir", t.TempDir(), "--config", file(t, "millrace.wal.file.bytes=8388608\n"))
	if !cli.IsUsage(err) {
		t.Errorf("the error is %#v", err)
	}
}

func TestDoctorChecksWhatTheServiceWouldUse(t *testing.T) {
	bin, state, a := t.TempDir(), t.TempDir(), t.TempDir()
	shown := "LoadState=loaded\nProtectSystem=strict\nEnvironment=MILLRACE_DATA_DIR=" + state + " STATE_DIRECTORY=" + state + " MILLRACE_CONFIG=" + file(t, "log.dirs="+a+"\n")
	must.OK(t, os.WriteFile(filepath.Join(bin, "systemctl"), []byte("#!/bin/sh\necho '"+shown+"'\n"), 0o755))
	t.Setenv("PATH", bin)
	for _, variable := range []string{"MILLRACE_DATA_DIR", "STATE_DIRECTORY", "MILLRACE_CONFIG"} {
		t.Setenv(variable, "") // the command sets them
	}
	defer func(own []string) { privateDirs = own }(privateDirs)
	privateDirs = nil
	var out strings.Builder
	root := NewCommands(Users{}).Doctor("")
	root.SilenceErrors, root.SilenceUsage = true, true
	root.SetOut(&out)
	root.SetArgs([]string{"--service", "millrace", "--measure", "0", "--kafka-port", "0", "--admin-addr", "off"})
	if err := root.ExecuteContext(t.Context()); err != cli.ErrReported || !strings.Contains(out.String(), "add ReadWritePaths=-"+a) {
		t.Errorf("doctor ended with %v:\n%s", err, &out)
	}
}

// usedDir returns a data directory that a broker has opened.
func usedDir(t *testing.T) string {
	dir := t.TempDir()
	e := must.Get(engine.Open(engine.Options{
		Dir: dir, CommitBytesMax: 256 << 10, RingBytes: 2 << 20, WALFileBytes: 1 << 20, WALBytes: 4 << 20, DiskReserveBytes: 1, Warn: t.Logf,
	}))
	e.Start()
	must.OK(t, e.Close(t.Context()))
	return dir
}
