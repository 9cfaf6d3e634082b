package broker

import (
	"context"
	"slices"
	"testing"
	"time"
)

func TestNodesThatAreAskedToStopAtOnceTakeTurns(t *testing.T) {
	f := newFleet(t, 1, 2, 3)
	f.start(bootstrap, 1, 2, 3)
	f.create(1, newTopicRequest("orders", 6, 3))
	f.agree(1, 2, 3)
	stays, ctx := f.b(1), testContext(t)
	// Each node reports the smallest ISR that its stop leaves.
	type turn struct {
		node int32
		left int
	}
	turns := make(chan turn, 2)
	for _, id := range []int32{2, 3} {
		b := f.b(id)
		go func() {
			b.AwaitTurnToStop(ctx)
			left := 3
			for _, p := range b.meta.Image().Topic("orders").Partitions.All() {
				left = min(left, len(slices.DeleteFunc(slices.Clone(p.ISR), func(n int32) bool { return n == id })))
			}
			turns <- turn{id, left}
		}()
	}
	first := <-turns
	f.stopNode(first.node)
	select {
	case second := <-turns:
		t.Fatalf("node %d may stop while node %d is down", second.node, first.node)
	default:
	}
	f.start(nil, first.node)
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
