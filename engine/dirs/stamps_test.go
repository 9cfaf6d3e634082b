package dirs

import (
	"slices"
	"testing"

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/internal/testkit/must"
)

const secondStamps = "/b/" + format.StampsName

// stampedNode returns a running node with two replicas on each of two disks, and the replicas on the second.
func stampedNode(t *testing.T) (*node, []Key) {
	n := newNode(t, "/a", "/b")
	n.start()
	must.OK(t, n.CreateLogs(specs(1, 4)))
	return n, slices.DeleteFunc(n.Keys(), func(k Key) bool { return n.Where(k).IsHome() })
}

// snapshot returns a function that puts the present stamp of the second disk back, as a revert of the disk does.
func (n *node) snapshot() (revert func()) {
	b, err := disk.ReadFile(n.disk("/b"), secondStamps, 1<<10)
	must.OK(n.t, err)
	return func() { must.OK(n.t, disk.WriteFileAtomic(n.disk("/b"), secondStamps, b)) }
}

func TestReplicasOfAnOldCopyAreReportedUntilTheClusterKnows(t *testing.T) {
	for name, goOn := range map[string]func(*node){
		"a stop":               func(n *node) { n.stop() },
		"a start":              func(n *node) { n.start(); n.kill() },
		"some time and a kill": func(n *node) { n.raiseStamps(); n.kill() },
	} {
		n, second := stampedNode(t)
		revert := n.snapshot()
		goOn(n)
		revert()
		must.OK(t, n.open())
		n.stop() // before a registration
		if lost := n.start().Damaged; len(second) != 2 || !slices.Equal(lost, second) || len(n.Repaired()) != 2 || n.log(second[0]) == nil {
			t.Errorf("after %s: %v are reported, want %v, with their logs in service", name, lost, second)
		}
		if lost := n.start().Damaged; len(lost) > 0 {
			t.Errorf("after %s: %v are reported again", name, lost)
		}
	}
}

func TestCopyFromBeforeTheFirstStampIsOld(t *testing.T) {
	n, second := stampedNode(t)
	n.stop()
	must.OK(t, n.disk("/b").Remove(secondStamps))
	if lost := n.start().Damaged; !slices.Equal(lost, second) {
		t.Errorf("%v are reported, want %v", lost, second)
	}
}

func TestCurrentDirectoryIsNoOldCopy(t *testing.T) {
	for name, happen := range map[string]func(*node){
		"a crash before the home has the stamp": func(n *node) {
			must.OK(t, n.list[1].writeStamps(format.Stamps{n.list[1].id: n.stamps.known[n.list[1].id] + 1}))
		},
		"a damaged stamp": func(n *node) { must.OK(t, disk.WriteFileAtomic(n.disk("/b"), secondStamps, []byte("x"))) },
		"a start without the disk": func(n *node) {
			n.stop()
			b := n.disks["/b"]
			n.disks["/b"] = nil
			n.start()
			n.stop()
			n.disks["/b"] = b
		},
	} {
		n, _ := stampedNode(t)
		happen(n)
		if lost := n.start().Damaged; len(lost) > 0 {
			t.Errorf("after %s: %v are reported", name, lost)
		}
	}
}

func TestStampsStayAsTheyAre(t *testing.T) {
	const want = "millrace stamps\n{\"format\":1,\"stamps\":{\"07000000000000000000000000000000\":3}}\ncrc32c 619e1568\n"
	if got := string(format.Stamps{{7}: 3}.Encode()); got != want {
		t.Errorf("the file is %q", got)
	}
}
