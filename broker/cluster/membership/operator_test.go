package membership

import (
	"context"
	"errors"
	"testing"
)

func TestBrokerThatRunsAloneHasNoNodesToManage(t *testing.T) {
	ctx, o := context.Background(), New(Options{}).Operator()
	_, balance := o.Balance(ctx, false)
	for call, err := range map[string]error{
		"promote": o.Promote(ctx, 1), "remove": o.Remove(ctx, 2, true), "drain": o.Drain(ctx, 1, true), "balance": balance,
		"set-rf": o.SetReplicationFactor(ctx, nil, 1),
	} {
		if !errors.Is(err, ErrAlone) {
			t.Errorf("%s: %v", call, err)
		}
	}
}
