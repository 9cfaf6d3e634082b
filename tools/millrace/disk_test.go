package main

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"millrace/broker/cluster/membership"
	"millrace/engine/dirs"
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
		if out, _, err := tryCommand(t, "disk", "remove", second, "--data-dir", home); !errors.Is(err, errReported) || !strings.Contains(out, lost) {
			t.Errorf("%s: %v\n%s", when, err, out)
		}
		b.stop()
	}
	if out := runCommand(t, "disk", "remove", second, "--data-dir", home, "--accept-loss"); !strings.Contains(out, lost) {
		t.Errorf("the removal prints:\n%s", out)
	}
}

func TestOnlyACompleteReplicaElsewhereSavesAPartition(t *testing.T) {
	var out strings.Builder
	lossOf([]heldPartition{
		{"b", 0, []int32{3}, []int32{3}},
		{"a", 1, []int32{1, 3}, []int32{3}},
		{"a", 0, []int32{1, 3}, nil},
		{"a", 2, []int32{1, 3}, []int32{1}},
	}, 3).write(&out)
	if want := `all records are lost in 1 partition without another replica: b:0
records may be lost in 2 partitions without another replica in sync: a:0, a:1
by this node's metadata, another node has all records of 1 partition
`; out.String() != want {
		t.Errorf("got:\n%s", out.String())
	}
}

func TestClusterStatusMarksCordonsAndNodesThatCannotBeFenced(t *testing.T) {
	s := but(three(), 2, func(n *membership.NodeStatus) { n.Dirs = []dirs.Status{{}, {Cordoned: true}} })
	s = but(s, 3, func(n *membership.NodeStatus) { n.Reachable = false })
	s = but(s, 4, func(n *membership.NodeStatus) { n.Cordoned = true })
	for controller, third := range map[int32]string{1: "live", -1: "unreachable"} {
		s.Controller = controller
		for i, want := range []string{"live", "live, disk cordoned", third, "live, cordoned"} {
			if got := nodeState(&s, &s.Nodes[i]); got != want {
				t.Errorf("controller %d: node %d is %s, want %s", controller, i+1, got, want)
			}
		}
	}
}
