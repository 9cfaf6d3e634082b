package broker_test

import (
	"fmt"
	"os"
	"testing"

	"millrace/broker"
	"millrace/engine/numa"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/testcluster"

	"golang.org/x/sys/unix"
)

func TestThreadsRunOnTheirNodes(t *testing.T) {
	cpus := numa.Allowed()
	if len(cpus) < 2 {
		t.Skip("SKIPPED: this process has one CPU")
	}
	dir := t.TempDir()
	broker.UseSysfs(t, broker.TwoSockets(t, dir, fmt.Sprint(cpus[0]), fmt.Sprint(cpus[1])))
	b, _ := testcluster.StartBroker(t, dir, func(o *broker.Options) { o.Config = shapeConfig(t, 8, 1) })
	want := map[string][]int{"driver-0\n": cpus[1:2]}
	for i, n := range b.LoopNodes() {
		want[fmt.Sprintf("loop-%d\n", i)] = n.CPUs
	}
	eventually.True(t, "all threads are bound", func() bool {
		found := map[string]bool{}
		tasks, _ := os.ReadDir("/proc/self/task")
		for _, task := range tasks {
			var tid int
			var set unix.CPUSet
			name, _ := os.ReadFile("/proc/self/task/" + task.Name() + "/comm")
			_, _ = fmt.Sscan(task.Name(), &tid)
			if on := want[string(name)]; on != nil && unix.SchedGetaffinity(tid, &set) == nil && set.Count() == 1 && set.IsSet(on[0]) {
				found[string(name)] = true
			}
		}
		return len(found) == 9
	})
}
