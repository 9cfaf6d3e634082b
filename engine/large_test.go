package engine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/offline"
)

// largeBytes is more than the commits, the ring and the WAL of testOptions hold together.
const largeBytes = 20 << 20

func randomValue(seed uint64, n int) string {
	b := make([]byte, n)
	rng := rand.New(rand.NewPCG(seed, 1))
	for i := 0; i < n; i += 97 {
		b[i] = byte(rng.Uint32())
	}
	return string(b)
}

// TestLargeBatchesWaitForEachOther: several producers of batches that are larger than the WAL, beside small ones in the same logs and in others.
func TestLargeBatchesWaitForEachOther(t *testing.T) {
	t.Parallel()
	o := testOptions(t)
	e := mustOpen(t, o)
	logs := mustCreate(t, e, "t", 4)
	var producers sync.WaitGroup
	for i := range 6 {
		producers.Go(func() {
			l := logs[i%3]
			for n := range 2 {
				raw, h := testBatch(1, randomValue(uint64(i*10+n), largeBytes/(1+5*n)), int64(i))
				release, err := l.Stage(raw)
				if err != nil {
					t.Error(err)
					return
				}
				r := appendOne(t, l, raw, h)
				release()
				awaitEnd(t, l, r.LastOffset+1)
			}
		})
	}
	quit := make(chan struct{})
	var small sync.WaitGroup
	for _, l := range logs {
		small.Go(func() {
			for n := 0; ; n++ {
				select {
				case <-quit:
					return
				default:
				}
				raw, h := testBatch(2, "small", int64(n))
				r := appendOne(t, l, raw, h)
				awaitEnd(t, l, r.LastOffset+1)
			}
		})
	}
	producers.Wait()
	close(quit)
	small.Wait()
	s := e.shards[0]
	s.mu.Lock()
	if most := o.RingBytes/4 + largeBytes + 1<<20; s.large.bytes > most {
		t.Errorf("%d bytes of large batches are in memory, %d at most may be", s.large.bytes, most)
	}
	s.mu.Unlock()
	want := make([][][]byte, len(logs))
	for i, l := range logs {
		want[i] = readAll(t, l, 0)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_ = e.Close(ctx) // without a last checkpoint
	for range 2 {
		if r, err := offline.Check(disk.OS(), o.Dir); err != nil || len(r.Problems) > 0 {
			t.Fatalf("%v: %+v", err, r)
		}
		e = mustOpen(t, o)
		if r := e.Recovery(); len(r.Damage)+len(r.Quarantined) > 0 {
			t.Fatalf("%+v", r)
		}
		for i := range logs {
			l := e.Log(logs[i].TopicID(), int32(i))
			if got := readAll(t, l, 0); !bytes.Equal(bytes.Join(got, nil), bytes.Join(want[i], nil)) {
				t.Fatalf("partition %d came back with %d batches, it had %d", i, len(got), len(want[i]))
			}
		}
		// What was read back is in the way of the next one, until it was moved.
		l := e.Log(logs[3].TopicID(), 3)
		raw, h := testBatch(1, randomValue(5, largeBytes), 1)
		release, err := l.Stage(raw)
		if err != nil {
			t.Fatal(err)
		}
		awaitEnd(t, l, appendOne(t, l, raw, h).LastOffset+1)
		release()
		want[3] = readAll(t, l, 0)
		mustClose(t, e)
	}
}

// awaitEnd is awaitAck for goroutines that must not end the test.
func awaitEnd(t *testing.T, l *Log, end int64) {
	for deadline := time.Now().Add(time.Minute); l.AckEnd() < end; time.Sleep(100 * time.Microsecond) {
		if time.Now().After(deadline) {
			t.Errorf("AckEnd %d never reached %d", l.AckEnd(), end)
			return
		}
	}
}

// TestLargeBatchIsReleased: a copy that no append has taken does not hold up the next batch.
func TestLargeBatchIsReleased(t *testing.T) {
	t.Parallel()
	e := mustOpen(t, testOptions(t))
	defer mustClose(t, e)
	l := mustCreate(t, e, "t", 1)[0]
	raw, h := testBatch(1, strings.Repeat("x", 1<<20), 1)
	for range 3 {
		release, err := l.Stage(raw)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := l.Append(AppendRequest{Batch: raw, Header: h, LeaderEpoch: -2}); !errors.Is(err, ErrStaleEpoch) {
			t.Fatal(err)
		}
		release()
	}
	appendOne(t, l, raw, h)
	awaitAck(t, l, 1)
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		s := e.shards[0]
		s.mu.Lock()
		left := len(s.large.slabs)
		s.mu.Unlock()
		if left == 0 {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("%d copies are still in memory", left)
		}
	}
	if got := readAll(t, l, 0); len(got) != 1 || !bytes.Equal(got[0][21:], raw[21:]) {
		t.Error("another batch was read")
	}
}

// TestDamagedPartOfABatch: a part that was flushed and is damaged is reported, and ends its log before the batch, unless that had been cut off
// by a crash: then nothing is lost.
func TestDamagedPartOfABatch(t *testing.T) {
	t.Parallel()
	for _, whole := range []bool{true, false} {
		t.Run(fmt.Sprint(whole), func(t *testing.T) {
			d := &checkDir{o: testOptions(t)}
			d.o.manual, d.o.IO = true, disk.ModePwrite
			d.quietly()
			e := mustOpen(t, d.o)
			l := mustCreate(t, e, "hurt", 2)
			small, sh := testBatch(1, "v", 1)
			appendOne(t, l[0], small, sh)
			raw, h := testBatch(1, randomValue(1, 1<<20), 1)
			appendOne(t, l[0], raw, h)
			for s := e.shards[0]; s.large.feeding != nil && (whole || s.large.feeding.placed < s.large.feeding.size/2); {
				s.Poll()
			}
			e.shards[0].large.feeding = nil
			for range 3 { // these say that it was flushed
				appendOne(t, l[1], small, sh)
				for end := l[1].AppendedEnd(); l[1].AckEnd() < end; {
					e.shards[0].Poll()
				}
			}
			e.Abandon()
			_, id := hurtPayload(t, d, format.RecordPart)
			if r := mustCheck(t, d); len(r.Problems) == 0 {
				t.Error("check finds nothing")
			}
			e = mustOpen(t, d.o)
			r := e.Recovery()
			if len(r.Damage) == 0 {
				t.Error("the opening says nothing of the damage")
			}
			if lost := len(r.Quarantined) == 1 && r.Quarantined[0].LogID == id; lost != whole || len(r.Quarantined) > 1 {
				t.Errorf("quarantined: %+v", r.Quarantined)
			}
			if end := e.Log(l[0].TopicID(), 0).AppendedEnd(); end != 1 {
				t.Errorf("the log ends at %d", end)
			}
			if end := e.Log(l[0].TopicID(), 1).AppendedEnd(); end != 3 {
				t.Errorf("the other log ends at %d", end)
			}
			e.Abandon()
		})
	}
}
