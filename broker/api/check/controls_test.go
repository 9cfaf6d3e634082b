//go:build broken

package check

import (
	"errors"
	"testing"

	"millrace/internal/disabledrules"
)

func TestTheSimulationDetectsARequestThatOvertakes(t *testing.T) {
	disabledrules.Disable(t, &disabledrules.AppendWhenChecked)
	for seed := range uint64(50) {
		if errors.Is(simulate(seed), errOrder) {
			return
		}
	}
	t.Error("no seed has detected it")
}
