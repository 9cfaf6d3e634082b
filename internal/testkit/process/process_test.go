package process

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestABrokerThatEndsIsReportedWithItsOutput(t *testing.T) {
	t.Setenv(ManyCoresVariable, "")
	addresses, err := FreeAddresses(1)
	if err != nil {
		t.Fatal(err)
	}
	for _, log := range []string{"", filepath.Join(t.TempDir(), "log")} {
		p := &Process{Command: []string{"sh", "-c", "echo no disk >&2; exit 3"}, LogFile: log, Kafka: addresses[0]}
		for _, err := range []error{p.Start(t.Context()), p.Alive(), p.Start(t.Context())} {
			if err == nil || !strings.Contains(err.Error(), "exit status 3") || !strings.Contains(err.Error(), "no disk") {
				t.Errorf("with the log file %q: %v", log, err)
			}
		}
		if err := errors.Join(p.Kill(), p.Alive()); err != nil || p.Running() {
			t.Errorf("after Kill: running %v, %v", p.Running(), err)
		}
	}
}

func TestStopKillsAChildThatIgnoresSIGTERM(t *testing.T) {
	printed := make(chan string, 1)
	c, err := Spawn(nil, func(line string) { printed <- line }, "sh", "-c", "trap '' TERM; echo ready >&2; exec sleep 600")
	if err != nil {
		t.Fatal(err)
	}
	if line := <-printed; line != "ready" {
		t.Errorf("the child printed %q", line)
	}
	c.Stop(time.Millisecond)
	if err := c.Wait(t.Context()); err == nil || !strings.Contains(err.Error(), "killed") {
		t.Errorf("the child ended with %v", err)
	}
}

func TestEachLaunchMakesTheCommandOfANode(t *testing.T) {
	p := &Process{Binary: "new", Other: "old", Dir: "d", Admin: "localhost:2", Wrapper: []string{"echo"}}
	launched := func(want string) {
		t.Helper()
		if err := p.Launch(); err != nil {
			t.Fatal(err)
		}
		if err := p.Child().Wait(t.Context()); err != nil || p.LogTail() != want {
			t.Errorf("%q (%v), want %q", p.LogTail(), err, want)
		}
	}
	launched("old standalone --data-dir d/data --admin-addr localhost:2")
	p.ID, p.Kafka, p.DataDirs, p.Mode = 2, "localhost:1", []string{"a", "b"}, BootstrapArgs(2, []string{"x:1", "y:1"})
	p.AddArgs("--shards", "3")
	launched("new raft-cluster --raft-addr y:1 --peers 1@x:1 --bootstrap --data-dir a,b --admin-addr localhost:2 --node-id 2 --kafka-port 1 --shards 3")
}
