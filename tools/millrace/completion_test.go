package main

import (
	"io"
	"maps"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"millrace/tools/millrace/cli"
)

// completions returns what the shell is offered after a command line, whose last word is being typed.
func completions(t *testing.T, line string) string {
	t.Helper()
	var out strings.Builder
	root := newRootCommand()
	root.SetArgs(strings.Split("__completeNoDesc "+line, " "))
	root.SetOut(&out)
	root.SetErr(io.Discard)
	if err := root.ExecuteContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	words := strings.Fields(out.String())
	return strings.Join(words[:len(words)-1], " ") // the last one is the directive for the shell
}

func TestCompletedNamesBelongToCommands(t *testing.T) {
	root := newRootCommand()
	for _, where := range slices.AppendSeq(slices.Collect(maps.Keys(completedNames)), maps.Keys(completedWords)) {
		path, flag, _ := strings.Cut(where, " --")
		cmd, _, err := root.Find(strings.Fields(path))
		if err != nil || cli.NameOf(cmd) != path || flag != "" && cmd.Flag(flag) == nil || cmd.Flag("bootstrap-servers") == nil {
			t.Errorf("there is no client command %s", where)
		}
	}
}

func TestShellIsOfferedTopicsAndGroups(t *testing.T) {
	s := newRealShell(t)
	defer func(before time.Duration) { cli.CompletionTimeout = before }(cli.CompletionTimeout)
	cli.CompletionTimeout = time.Minute // the machine may be busy
	s.run("topic", "create", "orders", "offers", "payments", "-r", "1")
	for _, group := range []string{"billing", "b$(date)"} {
		s.run("group", "reset-offsets", group, "--topic", "orders", "--to", "start", "--execute")
	}
	t.Setenv("MILLRACE_BOOTSTRAP_SERVERS", s.seeds)
	for line, want := range map[string]string{
		"consume o": "offers orders", "consume orders o": "offers", "produce orders ": "", "consume orders --group ": "billing", "group describe ": "billing",
		"group reset-offsets billing --topic p": "payments", "config set topic:or": "topic:orders", "consume orders --from ": "start end", "comp": "completion",
		"config set topic:orders retention.m": "retention.ms=", "config unset broker log.retention.h": "log.retention.hours",
	} {
		if got := completions(t, line); got != want {
			t.Errorf("%q is completed to %q, want %q", line, got, want)
		}
	}
}

func TestCompletionGivesUpOnASilentBroker(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = silent.Close() }()
	if got := completions(t, "consume --timeout 1h -b "+silent.Addr().String()+" o"); got != "" {
		t.Errorf("got %q", got)
	}
}
