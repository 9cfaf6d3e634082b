package e2e

import (
	"testing"

	"millrace/engine"
	"millrace/engine/producer"
	"millrace/internal/testkit/testcluster"
)

// TestDirectoryWithAnEndedTransactionIsServed: testdata/transactions.tgz is what an engine left that was stopped when the marker at offset 1 was not
// below the high watermark yet, and a transaction was open behind it. It is never made again; another format gets a file of its own.
func TestDirectoryWithAnEndedTransactionIsServed(t *testing.T) {
	dir := t.TempDir()
	testcluster.Unpack(t, "../testdata/transactions.tgz", dir)
	e, err := engine.Open(engine.Options{Dir: dir, NodeID: 1, CommitBytesMax: 16 << 10, RingBytes: 64 << 10, WALFileBytes: 64 << 10, WALBytes: 192 << 10, Warn: t.Logf})
	if err != nil {
		t.Fatal(err)
	}
	e.Start()
	defer func() {
		if err := e.Close(testcluster.Context(t)); err != nil {
			t.Error(err)
		}
	}()
	l := e.Logs()[0]
	stable := func(hw, want int64) {
		t.Helper()
		if got := l.LastStableOffset(hw); got != want {
			t.Errorf("with high watermark %d the last stable offset is %d, want %d", hw, got, want)
		}
	}
	stable(1, 0)
	if err := l.Truncate(1, 1); err != nil {
		t.Fatal(err)
	}
	want := producer.Entry{ProducerID: 7, ProducerEpoch: 3, LastTimestamp: 1000, CoordinatorEpoch: -1}
	if got := l.Producers(); len(got) != 1 || got[0] != want {
		t.Errorf("without its marker the transaction is %+v, want %+v", got, want)
	}
	stable(1, 0)
}
