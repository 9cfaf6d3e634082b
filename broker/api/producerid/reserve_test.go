package producerid_test

import (
	"os"
	"testing"

	"millrace/broker/api/producerid"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcluster"
)

// Producers that outlive a broker hold ids that its backup does not know.
func TestABrokerFromABackupSkipsTheNextProducerIDs(t *testing.T) {
	data, backup := t.TempDir(), t.TempDir()
	newID := func(b *testcluster.Broker) int64 {
		id, _, err := testcluster.Client(t, b).ProducerID(testcluster.Context(t))
		must.OK(t, err)
		return id
	}
	b, stop := testcluster.StartBroker(t, data)
	if id := newID(b); id != 0 {
		t.Errorf("the first id of a cluster is %d", id)
	}
	stop()
	must.OK(t, os.CopyFS(backup, os.DirFS(data)))
	b, _ = testcluster.StartBroker(t, backup)
	first := newID(b)
	b.ProducerIDs.Discard()
	if next := newID(b); first < 100*producerid.BlockSize || next != first+producerid.BlockSize {
		t.Errorf("blocks from %d and %d", first, next)
	}
}
