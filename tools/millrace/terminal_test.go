package main

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"millrace/internal/printable"
	"millrace/tools/millrace/admin"
	"millrace/tools/millrace/cli"
)

const (
	hostileName = "a\x1b[31m\nb\t\u202e\a"
	escapedName = `a\x1b[31m\nb\t\u202e\a`
)

func TestNamesReachTheTerminalEscaped(t *testing.T) {
	b := startLocalBroker(t, t.TempDir())
	s := shell{t, b.kafka}
	s.run("topic", "create", "a", "-p", "1")
	s.run("produce", "a", hostileName)
	if got := s.run("consume", "a", "--from", "start", "-e"); got != hostileName+"\n" {
		t.Errorf("the record is %q", got)
	}
	expectEscaped := func(args ...string) {
		t.Helper()
		out, said, err := s.try("", args...)
		if err != nil {
			said += errorText(err)
		}
		all := strings.ReplaceAll(out+said, "\n", " ")
		if printable.Escape(all) != all || !strings.Contains(all, escapedName) || strings.Contains(out+said, "\nb") {
			t.Errorf("%q prints %q and %q", args, out, said)
		}
	}
	expectEscaped("group", "describe", hostileName)
	expectEscaped("group", "reset-offsets", hostileName, "--topic", "a", "--to", "start", "--execute")
	var groups []struct{ Group string }
	if decode(t, s.run("group", "list", "--json"), &groups); len(groups) != 1 || groups[0].Group != hostileName {
		t.Errorf("the JSON has %q", groups)
	}
	expectEscaped("group", "list")
	expectEscaped("group", "describe", "--all")
	expectEscaped("group", "delete", hostileName)
	expectEscaped("quota", "set", "--client-id", hostileName, "--produce", "1MB")
	expectEscaped("quota", "list")
	expectEscaped("txn", "abort", hostileName)
}

func TestOutputWithoutItsOwnEscapingIsEscapedToo(t *testing.T) {
	var out strings.Builder
	cmd := newRootCommand()
	cmd.SetOut(&out)
	cmd.SetErr(&out)
	escapeOutput(cmd)
	fmt.Fprintln(cmd.OutOrStdout(), "\x1b]0;title\a")
	fmt.Fprintln(cmd.ErrOrStderr(), "\r")
	if err := cli.WriteJSON(cmd.OutOrStdout(), "\x7f"); err != nil || out.String() != `\x1b]0;title\a`+"\n"+`\r`+"\n\"\x7f\"\n" {
		t.Errorf("%q, %v", out.String(), err)
	}
}

func TestErrorsHaveOneLineForEachCause(t *testing.T) {
	named := errors.New(hostileName)
	for want, err := range map[string]error{
		escapedName: named,
		escapedName + ": x\n" + escapedName + "!": cli.Usagef("%s: %w!", hostileName, errors.Join(errors.New("x"), named)),
		escapedName + "; " + escapedName:          fmt.Errorf("%w; %w", named, named),
		"refused: first\n  second" + `\a`:         fmt.Errorf("refused: %w", &admin.Refusal{Code: 409, Text: "first\nsecond\a"}),
	} {
		if got := errorText(err); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestHelpPrintsSwitchesWithoutValues(t *testing.T) {
	for _, args := range []string{"--help", "bench --help", "help mirror start"} {
		if help := runCommand(t, strings.Fields(args)...); strings.Contains(help, "true|false") || strings.Contains(help, "default false") || !strings.Contains(help, "--help  ") {
			t.Errorf("%s:\n%s", args, help)
		}
	}
}
