package engine

import (
	"errors"
	"testing"
	"time"

	"millrace/engine/batch"
	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/producer"
	"millrace/internal/testkit/must"
)

// txnLog is a log with transactions of producer 7 by the older protocol: all in epoch 0.
type txnLog struct {
	*Log
	t        testing.TB
	start    int64 // of the newest transaction
	sequence int32
}

func (l *txnLog) transaction() producer.Transaction {
	return producer.Transaction{ProducerID: 7, Start: l.start}
}

func txnBatch(producerID int64, epoch int16, sequence int32) ([]byte, batch.Header) {
	b := batch.NewBuilder(0, 0)
	b.SetProducer(producerID, epoch, sequence)
	b.SetTransactional()
	b.Append(0, []byte("key"), []byte("value"), nil)
	raw := b.Build()
	h, err := batch.ParseHeader(raw)
	if err != nil {
		panic(err)
	}
	return raw, h
}

// write appends a record of the transaction.
func (l *txnLog) write() AppendResult {
	l.t.Helper()
	raw, h := txnBatch(7, 0, l.sequence)
	res, err := l.Append(AppendRequest{Batch: raw, Header: h, Admission: &producer.Admission{Transaction: l.transaction()}})
	if err != nil {
		l.t.Fatal(err)
	}
	l.sequence++
	return res
}

// end ends the transaction, and the next one begins later.
func (l *txnLog) end(commit bool) AppendResult {
	l.t.Helper()
	m := producer.Marker{Transaction: l.transaction(), Commit: commit}
	res, err := l.mark(&m)
	if err != nil {
		l.t.Fatal(err)
	}
	l.start++
	return res
}

func (l *txnLog) mark(m *producer.Marker) (AppendResult, error) {
	raw := batch.BuildMarker(0, 0, m.ProducerID, m.MarkerEpoch, 0, m.Kind(), m.CoordinatorEpoch)
	h, err := batch.ParseHeader(raw)
	if err != nil {
		panic(err)
	}
	return l.Append(AppendRequest{Batch: raw, Header: h, LeaderEpoch: max(0, l.LeaderEpoch()), Marker: m})
}

func (l *txnLog) wantStable(hw, want int64) {
	l.t.Helper()
	if got := l.LastStableOffset(hw); got != want {
		l.t.Errorf("with high watermark %d the last stable offset is %d, want %d", hw, got, want)
	}
}

// TestStableOffsetWaitsForTheMarkerToBeReplicated: it would go back if the next leader lacked the marker.
func TestStableOffsetWaitsForTheMarkerToBeReplicated(t *testing.T) {
	o := testOptions(t)
	e := mustOpen(t, o)
	l := &txnLog{Log: mustCreate(t, e, "t", 1)[0], t: t, start: 1}
	l.SetHighWatermarkHint(0)
	l.write()
	l.end(true)
	l.write()
	l.wantStable(1, 0)
	mustClose(t, e)
	e = mustOpen(t, o)
	l.Log = e.Log(l.TopicID(), 0)
	l.wantStable(1, 0)
	l.wantStable(2, 2)
	l.wantStable(3, 2)
	if err := l.SetLogStart(3); err != nil {
		t.Fatal(err)
	}
	l.wantStable(3, 3) // retention has passed the open transaction
	mustClose(t, e)
}

// TestCutMarkersComeBackAfterARestart: a replica that is cut knows what was before the markers, also after a restart. The simulation
// does the same after crashes.
func TestCutMarkersComeBackAfterARestart(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name   string
		reopen func(t *testing.T, o Options, e *Engine) *Engine
	}{
		{"in memory", func(_ *testing.T, _ Options, e *Engine) *Engine { return e }},
		{"checkpoint", func(t *testing.T, o Options, e *Engine) *Engine { mustClose(t, e); return mustOpen(t, o) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			o := testOptions(t)
			e := mustOpen(t, o)
			l := &txnLog{Log: mustCreate(t, e, "t", 1)[0], t: t, start: 1}
			l.SetHighWatermarkHint(0)
			l.write()
			m := producer.Marker{Transaction: l.transaction(), MarkerEpoch: 1, Commit: true}
			if _, err := l.mark(&m); err != nil {
				t.Fatal(err)
			}
			e = c.reopen(t, o, e)
			l.Log = e.Log(l.TopicID(), 0)
			if err := l.Truncate(1, 1); err != nil {
				t.Fatal(err)
			}
			l.wantStable(1, 0)
			if _, next := txnBatch(7, 0, 1); l.NeedsAdmission(next) {
				t.Error("the transaction is not open again")
			}
			if _, err := l.mark(&m); err != nil {
				t.Errorf("the same marker again: %v", err)
			}
			mustClose(t, e)
			e = mustOpen(t, o)
			e.Log(l.TopicID(), 0).LastStableOffset(2)
			mustClose(t, e)
		})
	}
}

// TestCheckpointsStayReadableWithoutTransactions: a version without them may be started again until the first transaction has ended.
func TestCheckpointsStayReadableWithoutTransactions(t *testing.T) {
	o := testOptions(t)
	e := mustOpen(t, o)
	l := &txnLog{Log: mustCreate(t, e, "t", 1)[0], t: t, start: 1}
	l.SetHighWatermarkHint(0)
	wantFeatures := func(want uint64) {
		t.Helper()
		mustClose(t, e)
		e = mustOpen(t, o)
		l.Log = e.Log(l.TopicID(), 0)
		stored := must.Get(disk.ReadFile(e.fs, e.shards[0].checkpointer.file.Path(), 1<<30))
		if got := must.Get(format.DecodeCheckpointHead(stored[:format.CheckpointHeadBytes])).Features; got != want {
			t.Errorf("the checkpoint has feature bits %#x, want %#x", got, want)
		}
	}
	raw, h := testBatch(1, "value", 1)
	appendOne(t, l.Log, raw, h)
	l.write()
	wantFeatures(0)
	l.end(true)
	wantFeatures(format.FeatureEnded)
	l.wantStable(2, 1)
	mustClose(t, e)
}

// TestCoordinatorsBatchesAreNotCompared: the second offset commit of a transaction looks like the first one.
func TestCoordinatorsBatchesAreNotCompared(t *testing.T) {
	e := mustOpen(t, testOptions(t))
	l := mustCreate(t, e, "t", 1)[0]
	for i := range int64(2) {
		raw, h := txnBatch(7, 0, 0)
		if res, err := l.Append(AppendRequest{Batch: raw, Header: h, Origin: Coordinator}); err != nil || res.Duplicate || res.BaseOffset != i {
			t.Errorf("commit %d: %+v, %v", i, res, err)
		}
	}
	raw, h := txnBatch(8, 0, 0)
	if _, err := l.Append(AppendRequest{Batch: raw, Header: h}); !errors.Is(err, producer.ErrNotAdmitted) {
		t.Errorf("a client's transaction that no coordinator knows: %v", err)
	}
	mustClose(t, e)
}

// TestDirectoryKnowsForHowLongItWasAway: replicas that were away for longer than markers are kept begin anew.
func TestDirectoryKnowsForHowLongItWasAway(t *testing.T) {
	o := testOptions(t)
	now := time.Unix(1_700_000_000, 0)
	o.Now = func() time.Time { return now }
	e := mustOpen(t, o)
	if away := e.Recovery().Away; away != 0 {
		t.Errorf("a new directory was away for %v", away)
	}
	e.ApplyRetention() // notes the time
	mustClose(t, e)
	now = now.Add(48 * time.Hour)
	e = mustOpen(t, o)
	if away := e.Recovery().Away; away != 48*time.Hour {
		t.Errorf("it was away for %v, not for 48 h", away)
	}
	mustClose(t, e)
}
