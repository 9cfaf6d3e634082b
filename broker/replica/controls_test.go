//go:build broken

package replica

import (
	"testing"

	"millrace/internal/disabledrules"
)

func TestRebuildInsideTheISRIsNoticed(t *testing.T) {
	if disabledrules.Disable(t, &disabledrules.RebuildInSync); rebuildFollower(t) == nil {
		t.Error("nothing was noticed")
	}
}
