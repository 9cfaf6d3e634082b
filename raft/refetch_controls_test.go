//go:build broken

package raft

import (
	"errors"
	"testing"

	"millrace/internal/disabledrules"
)

func TestReturnOfAForgottenReplicaIsNoticed(t *testing.T) {
	disabledrules.Disable(t, &disabledrules.ForgottenReplicaReturns)
	if _, n, err := refetched(t); !errors.Is(err, ErrOldCopy) && (err != nil || n.ReplicaID() != firstReplica(3)) {
		t.Errorf("nothing was noticed: %v", err)
	}
}
