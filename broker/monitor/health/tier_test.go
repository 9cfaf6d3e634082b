package health

import (
	"slices"
	"strings"
	"testing"

	"millrace/broker/cluster/membership"
)

func TestTieredStorageShowsItsBacklogAndLastError(t *testing.T) {
	s := healthy()
	s.Nodes[0].Tier = membership.TierHealth{BacklogBytes: 5 << 20, BacklogMillis: 1000, LastError: "long ago"}
	if got := Problems(s, now); len(got) > 0 {
		t.Errorf("a usual backlog and an error that has passed: %q", got)
	}
	s.Nodes[1].Tier = membership.TierHealth{BacklogBytes: 3 << 20, BacklogMillis: 90_000, Failing: true, LastError: "s3://secret: 503"}
	want := []string{"tiered storage fails on node 2: 3 MiB wait for their upload, the oldest records for 1m30s; s3://secret: 503"}
	if got := Problems(s, now); !slices.Equal(got, want) {
		t.Errorf("%q", got)
	}

	s.Nodes[0].Tier = membership.TierHealth{Stopped: "topic secret is ahead", DamagedObjects: 1}
	public, _ := Public(s, now)
	if len(public) != 3 || strings.Contains(strings.Join(public, "\n"), "secret") {
		t.Errorf("public: %q", public)
	}
}
