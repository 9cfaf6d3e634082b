package cluster

import (
	"strings"
	"testing"

	"millrace/broker/cluster/membership"
)

func TestVerifyNamesDifferencesAndWhatItHasNotCompared(t *testing.T) {
	v := membership.Verification{Nodes: []membership.NodeVerification{
		{Node: 1, Done: true},
		{Node: 2, Done: true, Compared: &membership.Comparison{Replicas: 3, Incomplete: 2, Reason: "t:1: a replica is out of sync"}},
	}}
	want := func(fails bool, lines ...string) {
		t.Helper()
		var out strings.Builder
		writeVerification(&out, &v, false)
		for _, line := range lines {
			if err := verdictOf(&v); err != nil != fails || !strings.Contains(out.String(), line) {
				t.Errorf("%v, and no %q in:\n%s", err, line, &out)
			}
		}
	}
	want(false, "2 comparison(s), such as t:1: a replica is out of sync", "only log starts and the keys of compacted topics")
	v.Nodes[1].Compared.Differences = []membership.Difference{{Topic: "t", Other: 1, Text: "the log starts at 0"}}
	want(true, "! the replicas of t:0 disagree: the log starts at 0")
}
