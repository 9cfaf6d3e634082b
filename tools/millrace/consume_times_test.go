package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"millrace/tools/millrace/cli"
)

func TestConsumeBetweenTimesThatAreOutOfOrder(t *testing.T) {
	t.Parallel()
	s := newRealShell(t)
	s.run("topic", "create", "a", "-p", "1")
	var lines strings.Builder
	for _, minutes := range []int{-300, -60, 2, -50, -200, -40, 3} {
		fmt.Fprintf(&lines, `{"value":%d,"timestamp":%d}`+"\n", minutes, time.Now().Add(time.Duration(minutes)*time.Minute).UnixMilli())
	}
	if _, said, err := s.try(lines.String(), "produce", "a", "--json"); err != nil {
		t.Fatal(err, said)
	}
	for _, c := range []struct{ args, want, note string }{
		{"--from 2h --until now", "-60,-50,-40,", ""},
		{"--from 2h --until now --max 2", "-60,-50,", ""},
		{"--from 4h --until 3h", "-200,", ""},
		{"--until 45m", "-300,-60,-50,-200,", ""},
		{"--from 3 --until now", "-50,-200,-40,", ""},
		{"--from 2h --until end", "-60,2,-50,-200,-40,3,", ""},
		{"--from 2h --until now --assume-ordered", "-60,", ""},
		{"--group g --until now", "-300,-60,", "the 5 offset(s) from there on may have earlier timestamps"},
	} {
		got, said, err := s.try("", strings.Fields("consume a -f %v, "+c.args)...)
		if err != nil || got != c.want || !strings.Contains(said, c.note) || c.note == "" && said != "" {
			t.Errorf("%s printed %q, want %q: %v, %s", c.args, got, c.want, err, said)
		}
	}
	if _, _, err := s.try("", "consume", "a", "--until", "end", "--assume-ordered"); !cli.IsUsage(err) {
		t.Errorf("--assume-ordered without a time: %v", err)
	}
}
