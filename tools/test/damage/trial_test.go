package damage

import (
	"bytes"
	"context"
	"maps"
	"os"
	"os/exec"
	"slices"
	"testing"

	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
)

// role says which replicas are damaged, and who comes to the damage first. That is a new replica where there is a node for one.
type role string

const (
	standalone  role = "standalone"
	leader      role = "leader"
	consumed    role = "consumed" // the leader is damaged, and consumers must get through without any command
	follower    role = "follower"
	member      role = "member" // the node leads half of the partitions
	threePlaces role = "three-places"
	samePlace   role = "same-place"
)

// state is that of a node when it is damaged.
type state string

const (
	running state = "running"
	stopped state = "stopped"
	killed  state = "killed"
)

// column is a column of the matrix.
type column struct {
	role  role
	state state
}

func (c column) victimCount() int {
	if c.role == threePlaces || c.role == samePlace {
		return 3
	}
	return 1
}

func (c column) leaderOf(p partition) int32 {
	if c.role == follower || c.role == member && p.index%2 == 1 {
		return 2
	}
	return 1
}

// trial is the life of one clone of a template.
type trial struct {
	*cluster
	*template
	column
	cells []*cell

	acknowledged ledger
	destroyed    map[partition]map[int64]uint // by offset, a bit for each node on which the fault has hit the batch
	reported     []loss                       // by the commands that the operator has run
	failed       map[partition]bool           // no later step waits for these
}

const recentBatches = 4

// runTrial gives each cell its outcome.
func runTrial(test *testing.T, s shape, col column, cells []*cell) {
	finished := false
	defer func() { results.add(test, col, cells, finished) }()
	t := newTrial(test, s, col, cells)
	t.startAll()
	t.arrange(t.leaderOf)
	var before []byte
	for round := range recentBatches {
		before = t.node[0].checkpoints()
		t.acknowledged.add(t.produce(t.client, t.partitionsOf(recent), round))
	}
	if c := cells[0]; col.role == standalone && c.file == wal && c.fault == remove {
		// Only a frame of the checkpoint shows that the newest WAL file had records. It follows them within two seconds.
		eventually.True(t.t, "a frame behind the recent records", func() bool { return !bytes.Equal(t.node[0].checkpoints(), before) })
	}
	t.strike()
	if t.role == consumed {
		t.judgeConsumers()
	}
	if t.nodes > len(t.replicas) {
		t.addReplica()
	}
	t.operate()
	if t.state == running { // some files are only read by a start, and a start must not bring damage back
		t.judgeReplica(1)
		t.stop(t.node[0])
		t.start(t.node[0])
		t.operate()
	}
	t.judgeAppends()
	for _, id := range t.replicas {
		t.judgeReplica(id)
	}
	t.judgeDirectories()
	finished = true
}

func newTrial(test *testing.T, s shape, col column, cells []*cell) *trial {
	t := &trial{
		template: templateOf(test, s), column: col, cells: cells,
		acknowledged: ledger{}, destroyed: map[partition]map[int64]uint{}, failed: map[partition]bool{},
	}
	for p, records := range t.written {
		t.acknowledged[p] = maps.Clone(records)
	}
	root, addresses := must.Get(os.MkdirTemp(scratch, "trial-")), takeAddresses()
	test.Cleanup(func() {
		spareAddresses <- addresses
		if test.Failed() {
			test.Logf("the data and the logs are in %s", root)
		} else {
			must.OK(test, os.RemoveAll(root))
		}
	})
	must.OK(test, exec.Command("cp", "-a", t.template.root+"/.", root).Run())
	mounted := 0
	if cells[0].fault == eio {
		mounted = col.victimCount()
	}
	t.cluster = newCluster(test, s, root, addresses, mounted)
	return t
}

func (t *trial) victims() []*node { return t.node[:t.victimCount()] }

// strike damages the victims in the column's state. They run afterwards.
func (t *trial) strike() {
	switch t.state {
	case stopped:
		t.stop(t.victims()...)
	case killed:
		for _, n := range t.victims() {
			must.OK(t.t, n.Kill())
		}
	}
	for _, c := range t.cells {
		c.strike(t)
	}
	switch {
	case t.state != running:
		t.start(t.victims()...)
	case t.cells[0].endsBroker():
		t.restartAfterEnd(t.node[0])
	}
}

// restartAfterEnd waits until the broker exits, and starts it. A broker that was replacing its meta file at the moment of the
// removal has that file again, and goes on.
func (t *trial) restartAfterEnd(n *node) {
	ended := false
	eventually.True(t.t, "the broker's end", func() bool {
		ended = n.Alive() != nil
		return ended || t.cells[0].field == "meta" && len(n.glob("meta")) > 0
	})
	if ended {
		t.start(n)
	}
}

// endsBroker reports whether a running broker takes the fault for an unmounted disk, and exits.
func (c *cell) endsBroker() bool { return c.fault == remove && (c.file == wal || c.field == "meta") }

// damage causes the fault of a cell at one place, and notes the batches that it hits in any partition.
func (t *trial) damage(c *cell, n *node, at place) {
	batches := map[partition][]stored{}
	for _, p := range t.all {
		batches[p] = slices.Concat(t.layouts[n.id-1][p.String()]...)
		if p.topic == recent && (t.state == killed || c.endsBroker()) { // otherwise the memory or a segment has them too
			batches[p] = n.inWAL(p)
		}
	}
	hit, err := n.inflict(c.fault, at)
	must.OK(t.t, err)
	c.places = append(c.places, at)
	for p := range batches {
		if t.destroyed[p] == nil {
			t.destroyed[p] = map[int64]uint{}
		}
		for _, b := range batches[p] {
			for offset := b.base; offset <= b.last && (hit.overlaps(b.extent) || hit.overlaps(b.kept)); offset++ {
				t.destroyed[p][offset] |= 1 << n.id
			}
		}
	}
}

// addReplica lets node 4 copy all partitions, before any check has looked for the damage. It must get those of which each record is intact somewhere.
func (t *trial) addReplica() {
	_, _ = t.lead(t.t.Context(), t.all, t.leaderOf) // a restarted victim leads again unless it knows of its damage
	t.replicas = []int32{1, 2, 3, 4}
	var pending []partition
	_ = t.retry(func(ctx context.Context) error {
		_, _ = t.lead(ctx, t.all, t.leaderOf)
		m, err := t.admin.Metadata(ctx)
		pending = slices.DeleteFunc(t.judged(), func(p partition) bool {
			return t.lacksCopy(p) || slices.Contains(m.Topics[p.topic].Partitions[p.index].ISR, 4)
		})
		if len(pending) > 0 {
			return errPending
		}
		return err
	})
	for _, p := range pending {
		t.forbid(p, "a new replica does not get in sync")
	}
}
