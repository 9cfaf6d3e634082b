package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"millrace/tools/millrace/cli"
)

func TestConsumeUntil(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits for a group's first rebalance")
	}
	t.Parallel()
	s, first := timedShell(t)
	second := fmt.Sprint("@", first.Add(time.Second).UnixMilli())
	for _, c := range []struct{ args, want string }{
		{"--until 2", "01"},
		{"--until 0", ""},
		{"--until 99", "012"},
		{"--until end", "012"},
		{"--until -1", "01"},
		{"--from 1 --until +1", "1"},
		{"--until " + second, "0"},
		{"--from " + second + " --until 1m", "12"},
		{"--until 2999-01-01", "012"},
		{"--group g --until 1", "0"},
		{"--group g --until end", "12"}, // the group has not committed what it did not print
	} {
		if got := s.run(strings.Fields("consume a -f %v " + c.args)...); got != c.want {
			t.Errorf("%s printed %q, want %q", c.args, got, c.want)
		}
	}
	for _, args := range []string{"--from 1h --until 2h", "--until " + second[1:], "--until 1 --share q", "--until="} {
		if _, _, err := s.try("", strings.Fields("consume a "+args)...); !cli.IsUsage(err) {
			t.Errorf("%s: %v", args, err)
		}
	}
}
