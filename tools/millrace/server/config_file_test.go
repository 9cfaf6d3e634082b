package server

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"millrace/broker/config"
	"millrace/engine"
	"millrace/internal/testkit/must"
	"millrace/tools/millrace/cli"
)

// beginDataDir makes a data directory as a broker leaves it.
func beginDataDir(t *testing.T, dir string, node int32) {
	t.Helper()
	e, err := engine.Open(engine.Options{Dir: dir, NodeID: node, WALBytes: 1 << 20, WALFileBytes: 256 << 10, RingBytes: 256 << 10, CommitBytesMax: 64 << 10})
	must.OK(t, err)
	must.OK(t, e.Close(t.Context()))
}

func TestTheOrderOfLogDirsDoesNotHideTheData(t *testing.T) {
	a, b := filepath.Join(t.TempDir(), "a"), filepath.Join(t.TempDir(), "b")
	name := file(t, "log.dirs="+a+","+b+"\n")
	uses := func(want string) {
		t.Helper()
		p, err := planOf(t, "--config", name)
		must.OK(t, err)
		if p.config.DataDir() != want || len(p.config.DataDirs()) != 2 || len(p.warnings) != 0 {
			t.Errorf("directory %s, want %s; warnings %q", p.config.DataDir(), want, p.warnings)
		}
	}
	uses(a)
	beginDataDir(t, b, 1)
	uses(b)
	beginDataDir(t, a, 1)
	if _, err := planOf(t, "--config", name); !cli.IsUsage(err) || !strings.Contains(err.Error(), "name only the directories of this broker") {
		t.Errorf("two directories with data: %v", err)
	}
	if p, err := planOf(t, "--data-dir", a, "--data-dir", b); !cli.IsUsage(err) {
		t.Errorf("two flags for directories with data: %+v, %v", p, err)
	}
}

func TestAControllersFileStartsNoBroker(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	name := file(t, "process.roles=controller\nnode.id=3000\nlisteners=CONTROLLER://:9093\ncontroller.listener.names=CONTROLLER\ncontroller.quorum.voters=3000@a:9093\nlog.dirs="+dir+"\n")
	refused := func(directory string) {
		t.Helper()
		if _, err := planOf(t, "--config", name); !cli.IsUsage(err) || !strings.Contains(err.Error(), "Do not start this node") {
			t.Fatalf("%s: %v", directory, err)
		}
	}
	refused("no directory")
	must.OK(t, os.Mkdir(dir, 0o755))
	refused("an empty directory")
	must.OK(t, os.Mkdir(filepath.Join(dir, "lost+found"), 0o755))
	refused("a new volume")
	must.OK(t, os.WriteFile(filepath.Join(dir, "meta.properties"), nil, 0o644))
	refused("the directory of Kafka's controller")
	must.OK(t, os.Remove(filepath.Join(dir, "meta.properties")))
	// What an earlier version has begun goes on.
	beginDataDir(t, dir, 3000)
	p, err := planOf(t, "--config", name)
	if err != nil || len(p.warnings) != 1 || !strings.Contains(p.warnings[0], "continues as a broker") {
		t.Errorf("%+v, %v", p, err)
	}
}

func TestABrokerOfACluster(t *testing.T) {
	for text, warn := range map[string]bool{
		"process.roles=broker\nnode.id=2\ncontroller.quorum.voters=1@a:9093":                                      true,
		"process.roles=broker,controller\nnode.id=1\ncontroller.quorum.voters=1@a:9093,2@b:9093,3@c:9093":         true,
		"process.roles=broker,controller\nnode.id=1\ncontroller.quorum.bootstrap.servers=localhost:9093":          false,
		"process.roles=broker,controller\nnode.id=1\ncontroller.quorum.voters=1@localhost:9093\nnum.partitions=3": false,
	} {
		p, err := planOf(t, "--config", file(t, text+"\n"))
		if err != nil || strings.Contains(fmt.Sprint(p.warnings), "runs standalone, but the file belongs to a cluster") != warn {
			t.Errorf("%s: %+v, %v", text, p, err)
		}
		p, err = clusterPlanOf(t, "raft-cluster", "--config", file(t, text+"\n"))
		if err != nil || len(p.warnings) != 0 {
			t.Errorf("%s in a cluster: %+v, %v", text, p, err)
		}
	}
}

func TestWhatAFlagReplacesIsNoMistakeInTheFile(t *testing.T) {
	name := file(t, "log.dirs=,\nbroker.id=-1\n")
	if p, err := planOf(t, "--config", name, "--data-dir", "/c", "--node-id", "2"); err != nil || p.config.DataDir() != "/c" || p.config.NodeID() != 2 {
		t.Errorf("%+v, %v", p, err)
	}
	if _, err := planOf(t, "--config", name); !cli.IsUsage(err) || !strings.Contains(err.Error(), name+":1: ") || !strings.Contains(err.Error(), name+":2: ") {
		t.Error(err)
	}
}

func TestUnusualNumbersOfLoopsAreWarnedOf(t *testing.T) {
	for name, c := range map[string]struct {
		cores int
		text  string
		warn  bool
	}{
		"few":   {32, "num.network.threads=3", true},
		"many":  {2, "num.network.threads=3", true},
		"half":  {32, "num.network.threads=12", false},
		"stock": {32, "num.network.threads=3\nnum.io.threads=8", false},
		"none":  {32, "num.partitions=3", false},
	} {
		f, err := config.Parse(strings.NewReader(c.text), "f")
		if err != nil {
			t.Fatal(err)
		}
		b, err := config.New(f.Values)
		if err != nil {
			t.Fatal(err)
		}
		m := config.Machine{Cores: c.cores, MemoryBytes: 64 << 30, DiskBytes: 1 << 40}
		p := &plan{config: b, machine: m, sizes: b.Sizes(m)}
		if p.warnLoops(); (len(p.warnings) == 1) != c.warn {
			t.Errorf("%s: %q", name, p.warnings)
		}
	}
}
