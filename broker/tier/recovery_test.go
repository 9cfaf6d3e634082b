package tier

import (
	"testing"

	"millrace/broker/tier/object"
	"millrace/engine"
)

// A recovery raises the leader epochs by 65,536, in every copy of the cluster alike.
func TestOnlyObjectsFromBeforeARecoverySupersedeALog(t *testing.T) {
	const leaderEpoch = 1<<16 + 7
	for uploadEpoch, want := range map[int32]bool{5: true, leaderEpoch - 1: false, leaderEpoch + 1: false} {
		ix := new(object.Index)
		ix.Key.Epoch = uploadEpoch
		if got, err := new(Manager).supersedes(t.Context(), ix, new(engine.Log), leaderEpoch); got != want || err != nil {
			t.Errorf("an object of epoch %d: %v, %v", uploadEpoch, got, err)
		}
	}
}
