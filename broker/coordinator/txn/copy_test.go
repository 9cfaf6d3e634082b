package txn

import (
	"testing"
	"time"

	"millrace/broker/protocol/errcode"
)

func (w *world) copy(list ...SourceID) {
	w.t.Helper()
	w.send(func(token any) Effects { return w.CopyIDs(w.now, token, list) })
}

func (w *world) wantCode(what string, have, want int16) {
	w.t.Helper()
	if have != want {
		w.t.Errorf("%s: error code %d, want %d", what, have, want)
	}
}

func TestACopiedIDConfirmsItsCommitAndBeginsNothing(t *testing.T) {
	w, from := newWorld(t), identity{7, 3}
	w.wantCode("before the copy", w.end(3, "sink", from, true).ErrorCode, errcode.InvalidProducerIDMapping)
	w.copy(SourceID{"sink", 7, true})
	w.reload()
	for _, version := range []int16{3, 5} {
		w.wantCode("repeated commit", w.end(version, "sink", from, true).ErrorCode, errcode.None)
		w.wantCode("abort", w.end(version, "sink", from, false).ErrorCode, errcode.ProducerFenced)
		w.wantCode("commit of another producer", w.end(version, "sink", identity{8, 3}, true).ErrorCode, errcode.ProducerFenced)
	}
	for _, from := range []identity{from, {7, fencedEpoch}} {
		w.wantCode("AddPartitionsToTxn", w.addOlder("sink", from, "t", 0), errcode.ProducerFenced)
		w.wantCode("first batch", w.ask("sink", from, true, Partition{"t", 0}).Codes[0], errcode.ProducerFenced)
	}
	if len(w.log) != 1 {
		t.Errorf("%d records", len(w.log))
	}
	own := w.producer("sink")
	if own.producerID == 7 || own.epoch != 0 { // Flink takes epoch 0 for an id without an open transaction
		t.Errorf("InitProducerId gives %+v", own)
	}
	w.copy(SourceID{"sink", 7, true}, SourceID{"sink", 7, false})
	w.wantState("sink", Empty, own)
}

func TestACopiedIDFollowsTheSource(t *testing.T) {
	w := newWorld(t)
	w.copy(SourceID{"sink", 7, true}, SourceID{"open", 8, false})
	w.copy(SourceID{"sink", 7, true})
	if len(w.log) != 1 {
		t.Errorf("%d records for one committed id", len(w.log))
	}
	w.pass(6 * 24 * time.Hour)
	w.copy(SourceID{"sink", 7, true})
	w.pass(6 * 24 * time.Hour)
	w.wantCode("an id that the source still had", w.end(3, "sink", identity{7, 0}, true).ErrorCode, errcode.None)
	w.copy(SourceID{"sink", 7, false})
	w.reload()
	w.wantCode("a transaction that was not committed", w.end(3, "sink", identity{7, 1}, true).ErrorCode, errcode.InvalidProducerIDMapping)
}

func TestProducerIDsFromBeforeTheFirstMirrorAreReplaced(t *testing.T) {
	w, first := newWorld(t), int64(0)
	w.cfg.FirstProducerID = func() int64 { return first }
	w.reload()
	old := w.producer("app")
	first, w.nextID = 1<<48, 1<<48
	renewed := w.producer("app")
	if again := w.producer("app"); renewed.producerID < first || again != (identity{renewed.producerID, 1}) {
		t.Errorf("%+v, then %+v, then %+v", old, renewed, again)
	}
}
