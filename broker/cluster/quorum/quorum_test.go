package quorum

import (
	"fmt"
	"strings"
	"testing"
)

// cluster has a node for each letter: V a voter, D a dead one, A one that is away, f a fit follower, u an unfit one,
// x a dropped node, r one that has returned.
func cluster(roles, racks string) (all Nodes) {
	for i, role := range roles {
		is := func(letters string) bool { return strings.ContainsRune(letters, role) }
		n := Node{ID: int32(i + 1), Voter: is("VDA"), Up: is("Vfu"), Fit: is("Vf"), Dead: is("D"), Dropped: is("xr"), Returned: is("r")}
		if racks != "" {
			n.Rack = racks[i : i+1]
		}
		all = append(all, n)
	}
	return all
}

// settle takes steps until there is none. No step may turn a failure of one or two nodes that the quorum survives into one that it does not.
func settle(t *testing.T, all Nodes) (_ Nodes, steps []string) {
	for step := all.Next(); step.Action != Wait; step = all.Next() {
		next := all.with(step.Node, step.Action == Promote)
		next[step.Node-1].Dropped = step.Action == Drop
		for _, a := range all {
			for _, b := range all {
				if all.Survives(a.ID, b.ID) && !next.Survives(a.ID, b.ID) {
					t.Fatalf("%+v makes the nodes %d and %d of %+v indispensable", step, a.ID, b.ID, all)
				}
			}
		}
		all, steps = next, append(steps, fmt.Sprint([]string{Drop: "drop ", Promote: "promote ", Retire: "retire "}[step.Action], step.Node))
	}
	return all, steps
}

func TestSteps(t *testing.T) {
	for _, c := range []struct{ name, roles, racks, want string }{
		{"three voters", "VVDff", "", "drop 3, promote 4, retire 3"},
		{"not dead yet", "VVAff", "", ""},
		{"no successor", "VVDu", "", ""},
		{"no quorum", "VADff", "", ""},
		{"one at a time", "VVVDDff", "", "drop 4, promote 6, retire 4, drop 5, promote 7, retire 5"},
		{"a fourth voter needs no successor", "VVVD", "", "drop 4, retire 4"},
		{"the rack keeps its vote", "VVDfff", "abcabc", "drop 3, promote 6, retire 3"},
		{"no rack gets a majority", "VVDff", "abcab", ""},
		{"between an operator's two promotions", "VVDVf", "abcab", "promote 5"},
		{"a fifth voter would not help the racks", "VVDVf", "abcaa", "drop 3, retire 3"},
		{"one of two racks always has it", "VDVf", "aabb", "drop 2, promote 4, retire 2"},
		{"the successor has gone", "VVxu", "", ""},
		{"the dropped node does not wait for a successor", "VVru", "", "retire 3"},
	} {
		if _, steps := settle(t, cluster(c.roles, c.racks)); strings.Join(steps, ", ") != c.want {
			t.Errorf("%s: %q, want %q", c.name, steps, c.want)
		}
	}
}

func TestNoClusterOfSixGetsWeaker(t *testing.T) {
	for code := range 1 << 12 {
		var roles []byte
		for i := range 6 {
			roles = append(roles, "VDAf"[code>>(2*i)&3])
		}
		for _, racks := range []string{"", "aabbcc", "aaabbc", "aaabbb", "aabcde"} {
			before := cluster(string(roles), racks)
			after, _ := settle(t, before)
			if len(after.CriticalRacks()) > len(before.CriticalRacks()) || after.count(func(n Node) bool { return n.Dropped }) > 0 {
				t.Fatalf("%s in the racks %q ends as %+v", roles, racks, after)
			}
		}
	}
}
