package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcluster"
	"millrace/tools/millrace/bench"
)

func TestBenchReplaysAThirdClusterOnTwoOthers(t *testing.T) {
	var all [3]shell
	for i := range all {
		b, _ := testcluster.StartBroker(t, t.TempDir())
		all[i] = shell{t, b.Addr().String()}
	}
	first, source := all[0], all[2]
	second, from := all[1].seeds, source.seeds
	source.run("topic", "create", "orders", "--partitions", "3")
	source.run("produce", "orders", "a", "b", "c")
	state := func() (s string) {
		for _, c := range all {
			s += c.run("topic", "list") + c.run("group", "list")
		}
		return s + source.run("topic", "describe", "orders")
	}
	before, picture := state(), filepath.Join(t.TempDir(), "result.svg")

	var result bench.Comparison
	eventually.NoError(t, "a comparison whose slices all have records", func() error { // on a busy machine, a brief one can end before that
		out, notices, err := first.try("", strings.Fields("bench --replay orders --replay-from "+from+" --against "+second+
			" --write-caching --rate 1000 -d 1s -w 100ms --explain=false --json - --picture "+picture)...)
		if err == nil {
			decode(t, out, &result)
		}
		if announced, _, _ := strings.Cut(notices, "warm-up"); !strings.Contains(announced, second+" gets the full load") {
			t.Errorf("the command begins with: %s", announced)
		}
		return err
	})
	for _, s := range result.Sides {
		if len(s.Slices) != bench.Rounds || s.Promise != "cached" || s.Unflushed != "" || s.Replicas != 1 || s.Slices[0].Settings.Partitions != 3 || len(s.Warmup.Slices) == 0 {
			t.Errorf("%+v", s)
		}
	}
	if !strings.Contains(string(must.Get(os.ReadFile(picture))), second) {
		t.Error("the picture lacks the second cluster")
	}

	alias := strings.Replace(from, "127.0.0.1", "localhost", 1)
	for _, c := range []struct {
		on          shell
		flags, want string
	}{
		{first, "--replay orders --replay-from " + from + " --against " + alias, "is the cluster of --replay-from"},
		{source, "--replay orders --replay-from " + alias, "is the cluster of --replay-from"},
		{source, "--replay orders --replay-from " + from + " --topic orders", "which it replays"},
		{first, "--replay absent --replay-from " + from + " --against " + second, "UNKNOWN_TOPIC"},
		{first, "--against " + second + " --verify", "leave out --mode, --verify"},
		{first, "--against " + second + " --picture absent/result.svg", "absent/result.svg cannot be written"},
		{first, "--json absent/result.json", "absent/result.json cannot be written"},
		{first, "--flush", "--flush needs --against"},
	} {
		if _, _, err := c.on.try("", strings.Fields("bench -d 1s -w 0 "+c.flags)...); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v", c.flags, err)
		}
	}
	if after := state(); after != before {
		t.Errorf("the clusters had\n%s\nand now have\n%s", before, after)
	}
}
