package mirror

import (
	"testing"

	"millrace/broker/protocol/mirrorapi"
)

func TestMirrorCheckFailsWhileAPartitionIsUnverified(t *testing.T) {
	for unverified, fails := range []bool{false, true} {
		status := mirrorapi.Status{Topics: []mirrorapi.TopicStatus{{Name: "users", State: mirrorapi.Copying, Lag: 5, Unverified: unverified}}}
		if got := needsDecision(status); got != fails {
			t.Errorf("%d unverified partitions: %t", unverified, got)
		}
	}
}
