package membership

import (
	"testing"

	"millrace/broker/cluster/handover"
	"millrace/broker/replica"
)

func TestAnAnswerInPartsKeepsWhatTheBrokerSaysOfItself(t *testing.T) {
	for _, moves := range []int{0, 1, 2*askedMax + 1} {
		all, err := askInParts(handover.Question{Moves: make([]replica.Move, moves)}, func(q handover.Question) (handover.Answer, error) {
			return handover.Answer{Moves: make([]replica.Readiness, len(q.Moves)), Stopping: true, SteppedBack: true}, nil
		})
		if err != nil || len(all.Moves) != moves || !all.Stopping || !all.SteppedBack {
			t.Errorf("%d moves: %d answered, stopping %t, stepped back %t, %v", moves, len(all.Moves), all.Stopping, all.SteppedBack, err)
		}
	}
}
