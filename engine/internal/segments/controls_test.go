//go:build broken

package segments

import (
	"testing"

	"millrace/internal/disabledrules"
)

func TestPunchingUnderAReaderIsNoticed(t *testing.T) {
	disabledrules.Disable(t, &disabledrules.PunchUnderReader)
	if during, _ := deadUnderAReader(t); len(during) == 0 {
		t.Error("nothing was noticed")
	}
}
