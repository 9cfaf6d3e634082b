package e2e

import (
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"millrace/broker"
	"millrace/engine"
	"millrace/engine/batch"
	"millrace/engine/disk"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"
)

// startWithSilentFollowers starts three nodes. The disks of nodes 2 and 3 complete nothing while silent is set.
func startWithSilentFollowers(t *testing.T, silent *atomic.Bool, mod ...func(*broker.Options)) *testcluster.Cluster {
	return testcluster.StartThree(t, append(mod, func(o *broker.Options) {
		if o.NodeID == 1 {
			return
		}
		o.Hooks.Engine = func(e *engine.Options) {
			e.NewQueue = func(mode disk.Mode, depth int) (disk.Queue, string, error) {
				q, warning, err := disk.NewQueue(mode, depth)
				return testcluster.SilentQueue{Queue: q, Silent: silent}, warning, err
			}
		}
	})...)
}

// produceOfSize returns a request with one record of so many bytes.
func produceOfSize(topic string, acks int16, bytes int) *kmsg.ProduceRequest {
	build := batch.NewBuilder(0, -1)
	build.Append(1, nil, make([]byte, bytes), nil)
	return testcluster.ProduceRequest(topic, acks, build.Build())
}

// The second requests of these producers together are larger than the broker's memory for requests.
func TestProducersWithoutCreditLeaveTheNetworkMemoryToOtherTopics(t *testing.T) {
	t.Parallel()
	const producers, size = 16, 900_000
	var silent atomic.Bool
	f := startWithSilentFollowers(t, &silent, testcluster.With(t, "socket.request.max.bytes", "1048576", "millrace.network.memory.bytes", "8388608"))
	f.Create(1, testcluster.TopicOn("t", 1, 2, 3), testcluster.TopicOn("other", 1))
	b := f.Broker(1)
	testcluster.ProduceN(t, f.Client(1), "t", 0, 1)
	log := b.Partitions.Get("t", 0).Log()

	silent.Store(true)
	defer silent.Store(false)
	var senders sync.WaitGroup
	request := testcluster.Framed(produceOfSize("t", -1, size), 0)
	twice := slices.Concat(request, request)
	for i := range int64(producers) {
		c := testcluster.Dial(t, b)
		senders.Go(func() {
			if _, err := c.Write(twice); err != nil {
				t.Error(err)
			}
		})
		eventually.True(t, "a producer's first request is appended", func() bool { return log.AppendedEnd() >= 2+i })
	}
	wantAppended(t, pipeline(t, b, produceOfSize("other", -1, size))())
	if end := log.AppendedEnd(); end != 1+producers {
		t.Errorf("the log ends at %d while the followers store nothing", end)
	}
	silent.Store(false)
	eventually.True(t, "the second requests are appended", func() bool { return log.AppendedEnd() == 1+2*producers })
	senders.Wait()
}

// A client that gives up on its connection sends the held requests again, so they would be duplicates.
func TestRequestsWithoutCreditWaitAndEndWithTheirConnection(t *testing.T) {
	t.Parallel()
	var silent atomic.Bool
	f := startWithSilentFollowers(t, &silent)
	f.Create(1, testcluster.TopicOn("t", 1, 2, 3))
	b := f.Broker(1)
	testcluster.ProduceN(t, f.Client(1), "t", 0, 1)
	sized := func(acks int16, bytes int) *kmsg.ProduceRequest { return produceOfSize("t", acks, bytes) }
	log := b.Partitions.Get("t", 0).Log()

	silent.Store(true)
	defer silent.Store(false)
	c := testcluster.Dial(t, b)
	for i, r := range []*kmsg.ProduceRequest{sized(-1, 200_000), sized(-1, 10_000), sized(-1, 100), sized(0, 100)} {
		_, err := c.Write(testcluster.Framed(r, int32(i)))
		must.OK(t, err)
	}
	eventually.True(t, "the first request is appended, and the others have reached the broker's kernel", func() bool {
		return log.AppendedEnd() >= 2 && unconfirmedBytes(t, c.Conn.(*net.TCPConn)) == 0
	})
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

// unconfirmedBytes returns the bytes of a connection that a reset would discard.
func unconfirmedBytes(t *testing.T, c *net.TCPConn) (n int) {
	raw, err := c.SyscallConn()
	must.OK(t, err)
	must.OK(t, raw.Control(func(fd uintptr) { n, err = unix.IoctlGetInt(int(fd), unix.SIOCOUTQ) }))
	must.OK(t, err)
	return n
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
