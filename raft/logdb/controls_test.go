//go:build broken

package logdb

import (
	"testing"

	"millrace/disabledrules"
)

func TestTrustInAStaleCopyIsNoticed(t *testing.T) {
	if disabledrules.Disable(t, &disabledrules.StaleCopyTrusted); !opensAfterOldRelease(t) {
		t.Error("nothing was noticed")
	}
}
