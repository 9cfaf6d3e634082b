package main

import (
	"io"
	"strings"
	"testing"

	"millrace/tools/millrace/cli"
)

func TestMistakenRulesAreUsageErrors(t *testing.T) {
	for _, c := range []struct{ args, want string }{
		{"allow alice", "no operation is given"},
		{"allow alice --consume a", "--group"},
		{"allow alice --topic a", "--operation is missing"},
		{"allow alice --produce a --operation read", "several operations"},
		{"allow alice --topic a --operation fly", "no such operation"},
		{"allow alice --produce a --host kafka", "address"},
		{"delete alice", "--all"},
	} {
		root := newRootCommand()
		root.SetArgs(append(strings.Fields("acl "+c.args), "--data-dir", t.TempDir()))
		root.SetOut(io.Discard)
		if err := root.ExecuteContext(t.Context()); !cli.IsUsage(err) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v", c.args, err)
		}
	}
}
