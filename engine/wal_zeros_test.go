package engine

import (
	"strings"
	"testing"
	"time"

	"millrace/engine/disk/simdisk"
	"millrace/engine/format"
	"millrace/tools/testkit/teardown"
)

// growingWAL returns a new engine whose WAL needs its next file. pause runs in place of each sleep of the checkpointer.
func growingWAL(t *testing.T, pause func(*Engine)) (*Engine, *simdisk.Disk) {
	sim := simdisk.New(1)
	o := byHand(t, sim)
	o.CommitBytesMax, o.RingBytes, o.WALFileBytes, o.WALBytes = 256<<10, 16<<20, 4<<20, 64<<20
	o.Now = func() time.Time { return time.Unix(1_700_000_000, 0) }
	e, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	teardown.Add(t, e.Abandon)
	mustCreate(t, e, "t", 1)
	s := e.shards[0]
	for s.walHasRoom() {
		commitOne(t, e)
	}
	s.writer.allowRests()
	s.writer.zeroPace.sleep = func(time.Duration) { pause(e) }
	return e, sim
}

// commitOne commits a batch of 4 KiB, which must find room.
func commitOne(t *testing.T, e *Engine) {
	raw, h := testBatch(1, string(make([]byte, 4<<10)), 1)
	if _, err := e.Logs()[0].Append(AppendRequest{Batch: raw, Header: h}); err != nil {
		t.Fatal(err)
	}
	for e.Step() { // until the device is done
	}
}

func TestZerosAreSpreadOverCommitsAndDoneInTime(t *testing.T) {
	var inRow, most, all int // bytes of zeros
	commit := func(e *Engine) {
		inRow = 0
		commitOne(t, e)
	}
	e, sim := growingWAL(t, commit)
	sim.SetFaults(func(op simdisk.Op) simdisk.Fault {
		if op.Kind == simdisk.Write && strings.HasSuffix(op.Path, format.WALTempSuffix) {
			inRow, all = inRow+op.Len, all+op.Len
			most = max(most, inRow)
		}
		return simdisk.Fault{}
	})
	s := e.shards[0]
	_, before := s.wal.recycled()
	for s.stats.walBytes.Load() < 8<<20 {
		s.writer.stepRound()
		commit(e)
	}
	if _, after := s.wal.recycled(); most != zeroPiece || int64(all) != after-before {
		t.Errorf("%d bytes of zeros lie between two commits; %d were written for files of %d", most, all, after-before)
	}
}

func TestZerosStopWaitingOnAShardThatIsIdleOrNeedsItsCheckpointer(t *testing.T) {
	for name, c := range map[string]struct {
		event  func(*Engine)
		sleeps int
	}{
		"idle":            {func(*Engine) {}, int(zeroWaitMax / zeroStep)},
		"an append waits": {func(e *Engine) { e.shards[0].OnRoom(func() {}) }, 1},
		"a round is due":  {func(e *Engine) { e.shards[0].writer.urgent.Store(true) }, 1},
		"closing":         {func(e *Engine) { e.closing.Store(true) }, 1},
		"a burst":         {func(e *Engine) { e.shards[0].stats.walBytes.Add(zeroLagMax) }, 1},
	} {
		sleeps := 0
		e, _ := growingWAL(t, func(e *Engine) {
			sleeps++
			c.event(e)
		})
		if e.shards[0].writer.stepRound(); sleeps != c.sleeps || !e.shards[0].walHasRoom() {
			t.Errorf("%s: %d sleeps, want %d; the WAL has %d free files", name, sleeps, c.sleeps, len(e.shards[0].wal.free))
		}
	}
}
