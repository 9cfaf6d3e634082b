package main

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"millrace/tools/millrace/cli"
)

func TestDiskCommandsNameCordonsAndLosses(t *testing.T) {
	home, second := t.TempDir(), t.TempDir()
	b := startLocalBroker(t, home, second)
	s := shell{t, b.kafka}
	s.run("config", "set", "broker:1", "cordoned.log.dirs="+second)
	s.run("topic", "create", "safe", "-p", "1")
	s.run("config", "set", "broker:1", "cordoned.log.dirs="+home)
	s.run("topic", "create", "doomed", "-p", "2")
	s.run("config", "set", "broker:1", "cordoned.log.dirs="+second)
	if got := runCommand(t, "disk", "list", "--data-dir", home); !strings.HasPrefix(got, "PATH") || strings.Count(got, "cordoned") != 1 || !strings.Contains(got, "present,cordoned  2") {
		t.Errorf("the list is:\n%s", got)
	}
	var rows []struct {
		State    string
		Cordoned bool
	}
	if decode(t, runCommand(t, "disk", "list", "--data-dir", home, "--json"), &rows); fmt.Sprint(rows) != "[{home false} {present true}]" {
		t.Errorf("the JSON has %v", rows)
	}

	const lost = "all records are lost in 2 partitions without another replica: doomed:0, doomed:1\n"
	for _, when := range []string{"running", "stopped"} {
		if out, _, err := tryCommand(t, "disk", "remove", second, "--data-dir", home); !errors.Is(err, cli.ErrReported) || !strings.Contains(out, lost) {
			t.Errorf("%s: %v\n%s", when, err, out)
		}
		b.stop()
	}
	if out := runCommand(t, "disk", "remove", second, "--data-dir", home, "--accept-loss"); !strings.Contains(out, lost) {
		t.Errorf("the removal prints:\n%s", out)
	}
}
