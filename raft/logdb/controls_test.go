//go:build broken

package logdb

import (
	"testing"

	"millrace/internal/disabledrules"
)

func TestTrustInAStaleCopyIsNoticed(t *testing.T) {
	d := withEntries(t)
	if disabledrules.Disable(t, &disabledrules.StaleCopyTrusted); !opensAfterOldRelease(t, d) {
		t.Error("nothing was noticed")
	}
}
