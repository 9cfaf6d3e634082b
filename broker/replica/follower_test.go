package replica

import (
	"testing"

	"millrace/engine"
	"millrace/engine/batch"
	"millrace/internal/testkit/must"
)

// The leader's epoch 1, which the follower never had, ends inside a batch of the follower. An election then interrupts the
// handshake, and the next leader has that batch.
func TestInterruptedHandshakeLeavesNoEndInsideABatch(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 3, 1)
	lead := func(id int32) {
		w.elect(id)
		w.follow()
	}
	two, three := w.open(1, 2), w.open(1, 3)
	two.agree()
	three.agree()
	w.append(1, 1)
	two.replicate()
	three.replicate()
	b := batch.NewBuilder(0, 0)
	for range 3 {
		b.Append(1000, nil, []byte("value"), nil)
	}
	raw := b.Build()
	_, _, err := w.at(1).Append(engine.AppendRequest{Batch: raw, Header: must.Get(batch.ParseHeader(raw))}, Acks{All: true}, nil, 0)
	must.OK(t, err)
	three.push()
	lead(2)
	w.append(2, 1)
	lead(1)
	lead(2)

	s := w.open(2, 1)
	offer := must.Get(w.at(1).CutTo(s.in, must.Get(w.at(2).Offered(s.streamID, s.offer))))
	if offer.End != 4 {
		t.Fatalf("the log ends at %d, its last batch at 4", offer.End)
	}
	lead(3)
	s = w.open(3, 1)
	s.agree()
	w.append(3, 1)
	s.replicate()
	w.same(1, 3)
}
