package topic

import (
	"maps"
	"slices"
	"testing"

	"millrace/tools/millrace/cli"
)

func TestReplicaLists(t *testing.T) {
	got, err := parseReplicas(" 0:1,2,3; 1: 2,3,1;")
	if err != nil || !maps.EqualFunc(got, map[int32][]int32{0: {1, 2, 3}, 1: {2, 3, 1}}, slices.Equal) {
		t.Errorf("%v, %v", got, err)
	}
	for _, bad := range []string{"1,2,3", "0:", "0:1,x", "x:1", "0:1;0:2", "0:1,1", ";", "-1:2", "0:-1"} {
		if _, err := parseReplicas(bad); !cli.IsUsage(err) {
			t.Errorf("%q: %v", bad, err)
		}
	}
}
