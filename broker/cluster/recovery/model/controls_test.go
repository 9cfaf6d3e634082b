//go:build broken

package model

import (
	"testing"

	"millrace/internal/disabledrules"
)

func TestModelNoticesAWinnerThatAStaleLeaderTruncates(t *testing.T) {
	disabledrules.Disable(t, &disabledrules.StaleLeaderCutsWinner)
	if staleLeaderCutsWinner(t) == "" {
		t.Error("nothing was noticed")
	}
}
