package engine

import (
	"errors"
	"testing"
	"time"

	"millrace/internal/testkit/eventually"
)

// Everything in the ring is in segments, too, and readers hold all of it. Who waits for room hears of it when they let go.
func TestRoomComesWhenReadersLetGo(t *testing.T) {
	t.Parallel()
	e := mustOpen(t, testOptions(t))
	defer mustClose(t, e)
	l := mustCreate(t, e, "pinned", 1)[0]
	raw, h := testBatch(1, string(make([]byte, 200<<10)), 1)
	var held []Span
	for {
		r, err := l.Append(AppendRequest{Batch: raw, Header: h})
		if errors.Is(err, ErrBusy) {
			l.s.mu.Lock()
			full := l.s.ring.NumFree() == 0
			l.s.mu.Unlock()
			if full {
				break
			}
			time.Sleep(time.Millisecond) // the write-ahead log has no room
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		if held, _, err = l.Read(ReadRequest{Offset: r.BaseOffset, UpTo: r.LastOffset + 1, MinOne: true}, held); err != nil {
			t.Fatal(err)
		}
	}
	room := make(chan struct{})
	l.s.OnRoom(func() { close(room) })
	eventually.True(t, "the flush", func() bool { return l.DurableEnd() == l.AppendedEnd() })
	l.s.moves.want(l) // the mover may have passed before the last batch was flushed, and nothing else needs that one moved
	eventually.True(t, "the copy to the segments", func() bool { return l.stable.LastNext() == l.AppendedEnd() && l.SizeBytes() == l.stable.Bytes() })
	l.s.Poll() // the driver looks for slabs to free once more; Poll has a lock of its own
	select {
	case <-room:
		t.Fatal("there is room while readers hold the ring")
	default:
	}
	for _, s := range held {
		s.Owner.Release()
	}
	select {
	case <-room:
	case <-time.After(eventually.Patience):
		t.Fatal("nobody said that there is room")
	}
}
