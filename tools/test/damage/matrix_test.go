package damage

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"testing"

	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
)

var (
	binary   = flag.String("binary", "", "absolute path of the broker's binary; without it no trial runs")
	patience = flag.Duration("patience", 2*eventually.Patience, "how long a trial waits for each event")
)

// scratch has the templates and the trials. It is kept after a failure.
var scratch string

func TestMain(m *testing.M) {
	scratch = must.Get(os.MkdirTemp("", "damage-"))
	if m.Run() == 0 {
		_ = os.RemoveAll(scratch)
	}
	results.print(os.Stdout)
}

func needBinary(t *testing.T) {
	if *binary == "" {
		t.Skip("make damage-test runs it")
	}
}

func TestMatrix(t *testing.T) {
	needBinary(t)
	for _, f := range allFaults {
		tryPartitions(t, column{consumed, running}, f)
		for _, s := range []state{running, stopped} {
			for _, r := range []role{standalone, leader, follower, threePlaces, samePlace} {
				tryPartitions(t, column{r, s}, f)
			}
		}
	}
	for _, site := range nodeSites {
		down := stopped
		if site.file == wal { // a graceful stop leaves nothing in it
			down = killed
		}
		for _, f := range site.faults {
			for _, col := range []column{{standalone, running}, {standalone, down}, {member, running}, {member, down}} {
				tryNode(t, col, site, f)
			}
		}
	}
	everyWAL := &cell{file: wal, field: "records", fault: flip}
	everyWAL.strike = func(t *trial) { t.damageEveryWAL(everyWAL) }
	try(t, "WAL records", nodeShape(member), column{threePlaces, killed}, []*cell{everyWAL})
	t.Run("coverage", func(t *testing.T) {
		t.Parallel()
		checkCoverage(t, templateOf(t, nodeShape(standalone)).root+"/node-1")
		checkCoverage(t, templateOf(t, nodeShape(member)).root+"/node-1")
	})
}

// tryPartitions runs one trial with a fault at every site of every kind of topic.
func tryPartitions(t *testing.T, col column, f fault) {
	s := shape{nodes: nodesMax, partitions: 4}
	if col.role == standalone {
		s.nodes = 1
	}
	var cells []*cell
	for _, k := range kinds {
		p := partition{topic: k.topic}
		for _, site := range partitionSites(k.topic) {
			if slices.Contains(site.faults, f) && !(col.role == threePlaces && site.takesAll(f)) {
				c := &cell{file: site.file, field: site.field, fault: f, partitions: []partition{p}}
				c.strike = func(t *trial) { t.damagePartition(c, site) }
				cells = append(cells, c)
				p.index++
			}
		}
		s.partitions = max(s.partitions, p.index)
	}
	try(t, "partitions", s, col, cells)
}

func nodeShape(r role) shape {
	if r == standalone {
		return shape{nodes: 1, partitions: 2, allFiles: true}
	}
	return shape{nodes: 3, partitions: 2, allFiles: true}
}

func tryNode(t *testing.T, col column, site nodeSite, f fault) {
	c := &cell{file: site.file, field: site.field, fault: f}
	c.strike = func(t *trial) { t.damageNode(c, site) }
	try(t, site.file+" "+site.field, nodeShape(col.role), col, []*cell{c})
}

func try(t *testing.T, what string, s shape, col column, cells []*cell) {
	t.Run(fmt.Sprintf("%s,%s,%s,%s", what, col.role, col.state, cells[0].fault), func(t *testing.T) {
		t.Parallel()
		runTrial(t, s, col, cells)
	})
}
