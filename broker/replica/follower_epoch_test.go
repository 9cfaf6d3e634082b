package replica

import (
	"errors"
	"testing"

	"millrace/engine/batch"
)

func TestFollowerRefusesAnImpossibleEpoch(t *testing.T) {
	const leaderEpoch = 5
	for epochs, want := range map[[2]int32]error{{3, 5}: nil, {3, 3 + 1<<16}: ErrCorrupt, {5, 4}: ErrCorrupt} {
		var run Run
		for _, epoch := range epochs {
			b := batch.NewBuilder(run.End, epoch)
			b.Append(0, nil, []byte("value"), nil)
			run.Batches, run.End = append(run.Batches, b.Build()...), run.End+1
		}
		if _, err := checkRun(&run, leaderEpoch); !errors.Is(err, want) {
			t.Errorf("epochs %v: %v, want %v", epochs, err, want)
		}
	}
}
