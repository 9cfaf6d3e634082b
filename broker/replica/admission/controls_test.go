//go:build broken

package admission

import (
	"strings"
	"testing"

	"millrace/internal/disabledrules"
)

func TestAnyDiskNoticesAGuessedLatency(t *testing.T) {
	disabledrules.Disable(t, &disabledrules.LatencyIsGuessed)
	idle := 0
	for _, c := range sample() {
		if strings.Contains(strings.Join(c.faults(t), "; "), "of the disk is used") {
			if idle++; idle == 10 {
				return
			}
		}
	}
	t.Fatalf("only %d disks are left idle", idle)
}
