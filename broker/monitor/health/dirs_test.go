package health

import (
	"slices"
	"strings"
	"testing"

	"millrace/engine/dirs"
)

func TestDataDirectoriesAreNamedWithWhatToDo(t *testing.T) {
	s := healthy()
	s.Nodes[0].Dirs = []dirs.Status{{Path: "/mnt/a", Condition: dirs.Online}, {Path: "/mnt/old", Condition: dirs.Removed}}
	if got := append(Problems(s, now), Warnings(s, now)...); len(got) > 0 || HasOfflineDir(&s.Nodes[0]) {
		t.Errorf("directories that are online or given up: %q", got)
	}

	s.Nodes[1].DiskFull = true
	s.Nodes[1].Dirs = []dirs.Status{
		{Path: "/mnt/a", Condition: dirs.Online, Full: true, Replicas: 1},
		{Path: "/mnt/b", Condition: dirs.Failed, Full: true, Replicas: 2, Reason: "write /mnt/b/wal: EIO", Advice: "repair /mnt/b"},
		{Path: "/mnt/c", Condition: dirs.Hanging, Replicas: 3, Reason: "slow", Advice: "wait"},
		{Path: "/mnt/d", Condition: dirs.Missing, Replicas: 4, Reason: "empty", Advice: "mount it"},
		{Path: "/mnt/e", Condition: dirs.Unused, Reason: "it is empty"},
	}
	want := []string{
		"the data directory /mnt/b of node 2 has failed (write /mnt/b/wal: EIO): 2 replica(s) are offline; repair /mnt/b",
		"the data directory /mnt/c of node 2 hangs (slow): 3 replica(s) are offline; wait",
		"the data directory /mnt/d of node 2 is missing (empty): 4 replica(s) are offline; mount it",
		"the data directory /mnt/a of node 2 is full: its 1 replica(s) refuse records",
	}
	if got := Problems(s, now); !slices.EqualFunc(got, want, strings.HasPrefix) || !HasOfflineDir(&s.Nodes[1]) {
		t.Errorf("problems %q", got)
	}
	if got := Warnings(s, now); !slices.Equal(got, []string{"node 2 does not use the path /mnt/e in log.dirs: it is empty"}) {
		t.Errorf("warnings %q", got)
	}

	problems, warnings := Public(s, now)
	if all := strings.Join(append(problems, warnings...), "\n"); len(problems) != len(want) || len(warnings) != 1 ||
		strings.Contains(all, "/mnt") || !strings.Contains(all, "a data directory of node 2 hangs: 3 replica(s)") {
		t.Errorf("for unauthenticated readers:\n%s", all)
	}
}
