package engine

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"millrace/engine/batch"
	"millrace/engine/format"
	"millrace/engine/offline"
	"millrace/internal/testkit/must"
)

// The batches of a lostRig. Each has one record, so its number is its offset.
const (
	lostPlain     = 1
	lostFirstSent = 2 // the first one of an idempotent producer
	lostNextSent  = 3
	lostInTxn     = 4
	lostMarker    = 5
	lostLarge     = 6
	lostLast      = 7
)

// lostRig is a killed directory of a cluster's node with a log that is only in the WAL.
type lostRig struct {
	*singleCopy
	batches [][]byte
	state   []any
}

func newLostRig(t *testing.T) *lostRig {
	r := &lostRig{singleCopy: newSingleCopy(t)}
	sent := func(sequence int32, size int) {
		b := batch.NewBuilder(r.log(0).AppendedEnd(), 0)
		b.SetProducer(6, 0, sequence)
		b.Append(r.o.Now().UnixMilli(), nil, []byte(randomValue(uint64(sequence), size)), nil)
		r.give(0, b.Build())
	}
	r.write(0, 2, 9000)
	sent(0, 9000)
	sent(1, 9000)
	r.abort(0)
	sent(2, 40<<10)
	r.write(0, 1, 9000)
	r.write(busyLog, 1, 1)
	r.batches, r.state = r.want[0], r.stateNow()
	r.kill()
	r.o.Heals, r.o.Warn = true, func(string, ...any) {}
	return r
}

func (r *lostRig) stateNow() []any {
	l := r.log(0)
	return []any{l.AppendedEnd(), l.LastEpoch(), l.SizeBytes(), l.Producers(), l.AbortedTxns(0, math.MaxInt64)}
}

// change applies a mask to the bytes at a position in a batch.
func (r *lostRig) change(nth int, at int64, mask ...byte) {
	b, from := r.batches[nth], int64(0)
	if nth == lostLarge { // it is not in one piece
		from = max(0, at-100)
		b = b[from : from+1000]
	}
	path, pos := r.inWAL(b)
	for i, m := range mask {
		for bit := range 8 {
			if m>>bit&1 != 0 {
				must.OK(r.t, r.disk.Rot(path, pos+at-from+int64(i), bit))
			}
		}
	}
}

func (r *lostRig) source(from, to int64) ([]byte, error) {
	return slices.Concat(r.batches[from:to]...), nil
}

// wantOnlyLost opens the directory, and fails unless the log has its state and serves all batches but the given ones.
func (r *lostRig) wantOnlyLost(lost ...int) {
	r.t.Helper()
	must.OK(r.t, r.open())
	l := r.log(0)
	if l.Quarantined() != "" || !reflect.DeepEqual(r.stateNow(), r.state) || len(l.DamageAtOpening()) != len(lost) {
		r.t.Fatalf("quarantine %q, damage %v, state %v instead of %v", l.Quarantined(), l.DamageAtOpening(), r.stateNow(), r.state)
	}
	for i := range r.batches {
		spans, _, err := l.Read(ReadRequest{Offset: int64(i), UpTo: math.MaxInt64, MaxBytes: 1 << 20, MinOne: true, MayBlock: true}, nil)
		var got []byte
		for _, s := range spans {
			got = must.Get(s.AppendTo(got))
		}
		ReleaseSpans(spans)
		if slices.Contains(lost, i) != errors.As(err, new(*CorruptionError)) || err == nil && len(got) == 0 || !bytes.HasPrefix(slices.Concat(r.batches[i:]...), got) {
			r.t.Fatalf("offset %d: %d bytes, %v", i, len(got), err)
		}
	}
}

func (r *lostRig) checkpoint() { must.Get(r.e.shards[0].checkpointer.round(math.MaxUint64)) }

func (r *lostRig) cutPower() {
	r.e.Abandon()
	r.disk.Crash(r.disk.RandomPolicy())
}

// healAfterCrashes checks the log before and after its next checkpoint, and heals it.
func (r *lostRig) healAfterCrashes(lost ...int) {
	r.t.Helper()
	r.wantOnlyLost(lost...)
	r.cutPower()
	r.wantOnlyLost(lost...)
	r.overwriteWAL()
	r.checkpoint()
	r.cutPower()
	r.wantOnlyLost(lost...)
	r.checkpoint()
	if names := must.Get(r.disk.ReadDir("/data/shard-000")); len(lost) > 0 && !strings.Contains(strings.Join(names, " "), format.WALDamagedSuffix) {
		r.t.Errorf("the damaged file is deleted before an intact copy was found: %v", names)
	}
	for _, d := range damageOf(r.log(0)) {
		must.OK(r.t, r.log(0).Heal(d.From, []Source{r.source}, nil))
	}
	r.checkpoint()
	r.cutPower()
	r.wantOnlyLost()
	must.OK(r.t, r.e.Close(r.t.Context()))
	if report := must.Get(offline.Check(r.disk, "/data")); len(report.Problems) > 0 {
		r.t.Errorf("the check finds %v", report.Problems)
	}
}

// Positions in a batch.
const inBaseOffset, inTimestamp, inProducerID, inSequence, inRecords = 6, 40, 49, 55, 5000

func TestDamagedBatchInTheWALHealsInPlace(t *testing.T) {
	t.Parallel()
	garbage := []byte{0x5a, 0xc3, 0x17, 0xee, 0x81}
	for name, c := range map[string]struct {
		nth      int
		at       int64
		mask     []byte
		restored bool
	}{
		"records without a producer":   {nth: lostPlain, at: inRecords, mask: garbage},
		"records of a known producer":  {nth: lostNextSent, at: inRecords, mask: garbage},
		"one bit of a new producer":    {nth: lostFirstSent, at: inRecords, mask: []byte{4}},
		"one bit of a producer's id":   {nth: lostNextSent, at: inProducerID, mask: []byte{1}},
		"one bit in a transaction":     {nth: lostInTxn, at: 70, mask: []byte{1}},
		"the first part":               {nth: lostLarge, at: inSequence, mask: []byte{8}},
		"a later part":                 {nth: lostLarge, at: 30 << 10, mask: garbage},
		"the log's last batch":         {nth: lostLast, at: 70, mask: []byte{1}},
		"fields that the row repeats":  {nth: lostFirstSent, at: inBaseOffset, mask: slices.Repeat(garbage, 3), restored: true},
		"one bit of the marker's type": {nth: lostMarker, at: 69, mask: []byte{1}, restored: true},
	} {
		t.Run(name, func(t *testing.T) {
			r := newLostRig(t)
			if r.change(c.nth, c.at, c.mask...); c.restored {
				r.healAfterCrashes()
			} else {
				r.healAfterCrashes(c.nth)
			}
		})
	}
}

func TestDamagedBatchesHealWithoutTheirCommitsTrailer(t *testing.T) {
	r := newLostRig(t)
	r.change(0, 70, 1)
	path, at := r.inWAL(r.batches[lostPlain])
	end := at + int64(bytes.Index(r.read(path)[at:], []byte("MILLTRL1")))
	f := must.Get(r.disk.OpenFile(path, os.O_RDWR, 0))
	must.Get(f.WriteAt(make([]byte, end+format.TrailerBytes-at-inRecords), at+inRecords))
	must.OK(t, errors.Join(f.Fdatasync(), f.Close()))
	r.healAfterCrashes(0, lostPlain)
}

func TestDamagedBatchWithAnUnknownEffectQuarantinesItsLog(t *testing.T) {
	for name, c := range map[string]struct {
		nth int
		at  int64
	}{
		"a producer's id":           {lostNextSent, inProducerID},
		"a sequence":                {lostNextSent, inSequence},
		"the absence of a producer": {lostPlain, inProducerID},
		"the fields beside them":    {lostPlain, inTimestamp},
		"a new producer's records":  {lostFirstSent, inRecords},
		"a marker":                  {lostMarker, 68},
		"the header in a part":      {lostLarge, inSequence},
	} {
		r := newLostRig(t)
		r.change(c.nth, c.at, 1, 1)
		must.OK(t, r.open())
		if l := r.log(0); l.Quarantined() == "" || l.AppendedEnd() != int64(c.nth) {
			t.Errorf("%s: the log ends at %d, quarantine %q", name, l.AppendedEnd(), l.Quarantined())
		}
		r.e.Abandon()
	}
}

func TestEveryBitOfAHeaderInTheWALLeavesTheRightProducer(t *testing.T) {
	b := batch.NewBuilder(5, 2)
	b.SetProducer(6, 1, 9)
	b.Append(1000, nil, []byte("value"), nil)
	raw := b.Build()
	want := must.Get(batch.ParseHeader(raw))
	row := format.Row{Kind: format.RecordAppend, Length: uint32(len(raw)), CRC: want.CRC, Base: 5, LeaderEpoch: 2, MaxTime: 1000}
	for bit := range 8 * len(raw) {
		c := format.Commit{Mem: slices.Clone(raw)}
		c.Mem[bit/8] ^= 1 << (bit % 8)
		m := c.Remains(&row, true)
		if got, ok := m.Header(&row, len(raw), nil); !ok || got != want || m.Whole != nil && !bytes.Equal(m.Whole, raw) {
			t.Fatalf("bit %d: %+v, %t", bit, got, ok)
		}
	}
}

// The last copy is repaired before or after the checkpoint that covers the batch.
func TestRepairOfABatchThatWasLostInTheWALCostsOnlyThatBatch(t *testing.T) {
	t.Parallel()
	for _, nth := range []int{lostPlain, lostInTxn, lostLast} {
		for _, covered := range []bool{false, true} {
			t.Run(fmt.Sprint(nth, covered), func(t *testing.T) {
				r := newLostRig(t)
				r.change(nth, 70, 1)
				if r.wantOnlyLost(nth); covered {
					r.write(0, 2, 100)
					r.overwriteWAL()
				}
				r.e.Abandon()
				r.disk.Kill()
				r.o.Heals = false
				if gone := r.repair(); len(gone) != 1 || !bytes.Equal(gone[0], r.batches[nth]) {
					t.Errorf("%d batches are lost", len(gone))
				}
			})
		}
	}
}

func TestPowerCutWhileADamagedBatchIsReplayedLosesNothingElse(t *testing.T) {
	t.Parallel()
	for cut, done := uint64(1), false; !done; cut += 3 {
		r := newLostRig(t)
		r.change(lostNextSent, inRecords, 1)
		r.disk.CutAfter(cut, nil)
		if e, err := Open(r.o); err == nil {
			_, _ = e.shards[0].checkpointer.round(math.MaxUint64) // the power cut fails it
			e.Abandon()
		}
		done = !r.disk.PowerIsOut()
		r.disk.CutAfter(0, nil)
		r.disk.Crash(r.disk.RandomPolicy())
		r.wantOnlyLost(lostNextSent)
		r.e.Abandon()
	}
}

func TestDamagedBatchThatATruncationRemovesNeedsNoHealing(t *testing.T) {
	r := newLostRig(t)
	must.OK(t, r.open())
	must.OK(t, r.log(0).Truncate(lostLast, 0))
	r.write(busyLog, 1, 1)
	r.kill()
	r.change(lostLast, 70, 1)
	must.OK(t, r.open())
	r.checkpoint()
	r.batches, r.state = r.batches[:lostLast], r.stateNow()
	r.cutPower()
	r.healAfterCrashes()
}
