//go:build broken

package logdb

import (
	"testing"

	"millrace/engine/disabledrules"
)

func TestTrustInAStaleCopyIsNoticed(t *testing.T) {
	d := withEntries(t)
	if disabledrules.Disable(t, &disabledrules.StaleCopyTrusted); !opensAfterOldRelease(t, d) {
		t.Error("nothing was noticed")
	}
}
