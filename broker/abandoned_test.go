package broker_test

import (
	"errors"
	"net"
	"slices"
	"testing"

	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kadm"
)

func TestClientThatIsGoneHasItsRecordsStoredAndNothingFetched(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir())
	client := testcluster.Client(t, b)
	testcluster.CreateTopic(t, client, "t", 1)
	fetch := testcluster.FetchRequest(12, "t", 0)
	fetch.MaxWaitMillis = 600_000
	// The second Fetch waits for the first, and holds back the Produce.
	c, produce := testcluster.Dial(t, b), testcluster.ProduceRequest("t", 0, testcluster.Batch(1))
	must.Get(c.Write(slices.Concat(testcluster.Framed(fetch, 1), testcluster.Framed(fetch, 2), testcluster.Framed(produce, 3))))
	eventually.True(t, "the first Fetch waits", func() bool { return b.Fetches() == 1 })
	must.OK(t, errors.Join(c.Conn.(*net.TCPConn).SetLinger(0), c.Close()))
	testcluster.ProduceN(t, client, "t", 0, 1)
	eventually.True(t, "both records are stored", func() bool {
		ends, err := kadm.NewClient(client).ListEndOffsets(testcluster.Context(t), "t")
		return err == nil && ends["t"][0].Offset == 2
	})
	if n := b.Fetches(); n != 1 {
		t.Errorf("%d Fetch requests were served", n)
	}
}
