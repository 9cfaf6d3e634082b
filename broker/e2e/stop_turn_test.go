package e2e

import (
	"context"
	"slices"
	"testing"
	"time"

	"millrace/internal/testkit/testcluster"
)

func TestNodesThatAreAskedToStopAtOnceTakeTurns(t *testing.T) {
	f := testcluster.StartThree(t)
	f.Create(1, testcluster.NewTopic("orders", 6, 3))
	f.Agree(1, 2, 3)
	stays, ctx := f.Broker(1), testcluster.Context(t)
	// Each node reports the smallest ISR that its stop leaves.
	type turn struct {
		node int32
		left int
	}
	turns := make(chan turn, 2)
	for _, id := range []int32{2, 3} {
		b := f.Broker(id)
		go func() {
			b.AwaitTurnToStop(ctx)
			left := 3
			for _, p := range b.Meta.Image().Topic("orders").Partitions.All() {
				left = min(left, len(slices.DeleteFunc(slices.Clone(p.ISR), func(n int32) bool { return n == id })))
			}
			turns <- turn{id, left}
		}()
	}
	first := <-turns
	f.StopNode(first.node)
	select {
	case second := <-turns:
		t.Fatalf("node %d may stop while node %d is down", second.node, first.node)
	default:
	}
	f.Start(nil, first.node)
	if second := <-turns; first.left != 2 || second.left != 2 || ctx.Err() != nil {
		t.Fatalf("turns %+v and %+v, %v", first, second, ctx.Err())
	}

	// The second node has its turn and still runs, so that this one is needed. Its wait ends with the context.
	limited, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
	defer cancel()
	if stays.AwaitTurnToStop(limited); limited.Err() == nil {
		t.Error("two nodes have the turn")
	}
}
