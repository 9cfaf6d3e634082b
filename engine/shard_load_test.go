package engine

import (
	"testing"
	"testing/synctest"
	"time"

	"millrace/engine/internal/gate"
)

// TestWritesThatMakeRoomPassOnceTheShardStaysTight, although no append waits in the engine.
func TestWritesThatMakeRoomPassOnceTheShardStaysTight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, g := &Shard{e: &Engine{o: Options{Now: time.Now}}, checkpointer: &checkpointer{}}, gate.New()
		for _, c := range []struct {
			tight bool
			after time.Duration
			want  gate.Class
		}{{false, 0, gate.Write}, {true, 0, gate.Urgent}, {true, 2 * tightMax, gate.Awaited}, {false, 0, gate.Write}} {
			time.Sleep(c.after)
			g.End(g.Begin(4096))
			g.End(g.Begin(4096))
			s.load.setTight(c.tight, time.Now)
			if time.Sleep(time.Millisecond); writeLane(s, g, gate.Write) != g.Lane(c.want) {
				t.Errorf("%+v: the lane is %+v", c, writeLane(s, g, gate.Write))
			}
		}
	})
}
