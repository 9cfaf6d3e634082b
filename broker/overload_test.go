package broker_test

import (
	"errors"
	"net"
	"sync/atomic"
	"testing"

	"millrace/broker"
	"millrace/engine"
	"millrace/engine/batch"
	"millrace/engine/disk"
	"millrace/tools/testkit/eventually"
	"millrace/tools/testkit/must"
	"millrace/tools/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A client that gives up on its connection sends the held requests again, so they would be duplicates.
func TestRequestsWithoutCreditWaitAndEndWithTheirConnection(t *testing.T) {
	t.Parallel()
	var silent atomic.Bool
	f := testcluster.StartThree(t, func(o *broker.Options) {
		if o.NodeID == 1 {
			return
		}
		o.Hooks.Engine = func(e *engine.Options) {
			e.NewQueue = func(mode disk.Mode, depth int) (disk.Queue, string, error) {
				q, warning, err := disk.NewQueue(mode, depth)
				return testcluster.SilentQueue{Queue: q, Silent: &silent}, warning, err
			}
		}
	})
	f.Create(1, testcluster.TopicOn("t", 1, 2, 3))
	b := f.Broker(1)
	testcluster.ProduceN(t, f.Client(1), "t", 0, 1)
	sized := func(acks int16, bytes int) *kmsg.ProduceRequest {
		build := batch.NewBuilder(0, -1)
		build.Append(1, nil, make([]byte, bytes), nil)
		return testcluster.ProduceRequest("t", acks, build.Build())
	}
	log := b.Partitions.Get("t", 0).Log()

	silent.Store(true)
	defer silent.Store(false)
	c, requests := testcluster.Dial(t, b), b.Requests[kmsg.Produce].Load()
	for i, r := range []*kmsg.ProduceRequest{sized(-1, 200_000), sized(-1, 100_000), sized(-1, 100), sized(0, 100)} {
		_, err := c.Write(testcluster.Framed(r, int32(i)))
		must.OK(t, err)
	}
	eventually.True(t, "the second request has arrived", func() bool { return b.Requests[kmsg.Produce].Load() >= requests+2 })
	must.OK(t, errors.Join(c.Conn.(*net.TCPConn).SetLinger(0), c.Close()))
	// Another connection has credit of its own.
	other := pipeline(t, b, sized(-1, 100))
	eventually.True(t, "the other connection's request is appended", func() bool { return log.AppendedEnd() >= 3 })
	silent.Store(false)
	if p := other()[0].(*kmsg.ProduceResponse).Topics[0].Partitions[0]; p.ErrorCode != 0 || p.BaseOffset != 2 {
		t.Errorf("the other connection's response: %+v", p)
	}
	eventually.True(t, "the request with acks=0 is appended", func() bool { return log.AppendedEnd() >= 4 })
	if p := pipeline(t, b, sized(-1, 100))()[0].(*kmsg.ProduceResponse).Topics[0].Partitions[0]; p.ErrorCode != 0 || p.BaseOffset != 4 {
		t.Errorf("a held request was appended after its connection had ended: %+v", p)
	}
}

func TestProducersWaitForAQuorumWithinTheSessionTimeout(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for the end of a lease")
	}
	t.Parallel()
	patient := testcluster.With(t, "broker.session.timeout.ms", "600000")
	f := testcluster.New(t, 1, 2, 3).Failover()
	f.Start(func(o *broker.Options) { testcluster.Bootstrap(o); patient(o) }, 1, 2, 3)
	f.Create(1, testcluster.TopicOn("t", 1, 2, 3))
	b := f.Broker(1)
	eventually.True(t, "broker 1 leads", func() bool { p := b.Partitions.Get("t", 0); return p != nil && p.CheckLeads() == nil })
	for _, id := range []int32{2, 3} {
		must.OK(t, f.Broker(id).Meta.Close()) // without a handover
	}
	f.StopNode(2)
	f.StopNode(3)
	eventually.True(t, "the end of the lease and of the controller", func() bool {
		_, led := b.Meta.Leader()
		return !led && !b.Member.LeaseValid()
	})
	answers := pipeline(t, b, testcluster.ProduceRequest("t", 1, testcluster.Batch(1)), testcluster.ProduceRequest("t", 1, testcluster.Batch(1)))
	f.Start(patient, 2)
	wantAppended(t, answers())
}
