package cluster

import (
	"strings"
	"testing"

	"millrace/broker/tier"
	"millrace/broker/tier/check"
	"millrace/tools/millrace/admin"
)

func TestTierCheckProbesAURLWithoutABroker(t *testing.T) {
	check := func(url string) (string, error) {
		var out strings.Builder
		cmd := NewTierCommand()
		cmd.SetArgs([]string{"check", url})
		cmd.SetOut(&out)
		cmd.SetErr(&out)
		err := cmd.ExecuteContext(t.Context())
		return out.String(), err
	}
	url := "file://" + t.TempDir()
	if out, err := check(url); err != nil || strings.Count(out, " ok\n") != 4 {
		t.Errorf("%v\n%s", err, out)
	}
	if out, err := check(url + "/missing"); err == nil || !strings.Contains(out, "no such file or directory") {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestTierStatusKeepsTheStoresErrorsAsText(t *testing.T) {
	node := tier.NodeStatus{ID: 2}
	node.LastError, node.Failing = "slow\x1b[2J\ndown", true
	var out strings.Builder
	err := printTierStatus(&out, &tier.Status{Nodes: []tier.NodeStatus{node}, Partitions: []tier.PartitionStatus{{Topic: "orders", Leader: 2, LocalStart: -1, HighWatermark: -1}}})
	if text := out.String(); err != nil || !strings.Contains(text, "slow [2J down") || strings.Contains(text, " -1 ") {
		t.Errorf("%v\n%s", err, text)
	}
}

func TestTierCheckCountsRefusalsAndAdvisesNoDeletionForThem(t *testing.T) {
	node := tier.NodeStatus{ID: 2}
	node.LastError, node.Failing = "no credentials", true
	a := admin.TierCheckAnswer{
		Largest: &check.Step{Operation: "upload", Error: "413"}, Nodes: []tier.NodeStatus{node},
		Partitions: []admin.CheckedPartition{{Topic: "orders", Result: check.Result{Refused: []check.Damage{{End: 10, Error: "InvalidObjectState"}}}}},
	}
	var out strings.Builder
	printTierCheck(&out, &a, false)
	for _, want := range []string{"413", "node 2: the store fails", "orders-0, offsets 0 to 9: the store refuses to send them: InvalidObjectState"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is missing in:\n%s", want, &out)
		}
	}
	if n := tierCheckProblems(&a); n != 3 || strings.Contains(out.String(), "trim") {
		t.Errorf("%d problems:\n%s", n, &out)
	}
}

func TestTierCheckAdvisesGivingUpRecordsOnlyIfNoReplicaCanRepair(t *testing.T) {
	const trim = "millrace topic trim orders:3 --before 10"
	for name, c := range map[string]struct {
		result   check.Result
		problems int
		want     string
	}{
		"repaired":  {check.Result{Repaired: []check.Damage{{End: 10}}}, 0, "uploaded the object again"},
		"postponed": {check.Result{Damage: []check.Damage{{End: 10, Obstacle: "node 2: no route"}}}, 1, "node 2: no route"},
		"lost":      {check.Result{Damage: []check.Damage{{End: 10, Final: true}, {Begin: 20, End: 30, Obstacle: "node 2: no route"}}}, 2, trim},
	} {
		a := admin.TierCheckAnswer{Partitions: []admin.CheckedPartition{{Topic: "orders", Partition: 3, Result: c.result}}}
		var out strings.Builder
		printTierCheck(&out, &a, true)
		if text := out.String(); tierCheckProblems(&a) != c.problems || !strings.Contains(text, c.want) || strings.Contains(text, "trim") != (c.want == trim) {
			t.Errorf("%s: %d problems:\n%s", name, tierCheckProblems(&a), text)
		}
	}
}
