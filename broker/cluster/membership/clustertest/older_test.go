package clustertest

import (
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/broker"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcluster"
)

const olderAdvice = "node 2 runs a release before 0.8.0, and the newer node cannot run beside it; " +
	"upgrade the cluster release by release, or with the whole cluster stopped"

// runOlderNode stands in for node 2 until stop is called. It responds to each hello with the frame that the binary of 0.7.0 has sent.
func runOlderNode(t *testing.T, f *testcluster.Cluster) (stop func()) {
	refusal := must.Get(os.ReadFile("testdata/refusal-0.7.0.bin"))
	l := must.Get(net.Listen("tcp", f.Nodes[2].RaftAddr))
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			serving.Go(func() {
				_, _ = c.Write(refusal)
				_, _ = io.Copy(io.Discard, c)
				_ = c.Close()
			})
		}
	})
	stop = func() {
		_ = l.Close()
		serving.Wait()
	}
	t.Cleanup(stop)
	return stop
}

func wantOlderAdvice(t *testing.T, started chan error) {
	t.Helper()
	if err := <-started; err == nil || !strings.Contains(err.Error(), olderAdvice) {
		t.Fatalf("the start beside an older node has ended with %v", err)
	}
}

func TestNewNodeDoesNotStartBesideAnOlderRelease(t *testing.T) {
	t.Parallel()
	for name, how := range map[string]func(*broker.Options){"bootstrap": testcluster.Bootstrap, "join": testcluster.Join} {
		t.Run(name, func(t *testing.T) {
			f := testcluster.New(t, 1, 2, 3)
			runOlderNode(t, f)
			wantOlderAdvice(t, f.Launch(1, how))
		})
	}
}

func TestOlderReleaseEndsAStartButNoRunningNode(t *testing.T) {
	t.Parallel()
	var log testcluster.LogLines
	f := testcluster.StartThree(t, log.Collect)
	f.Create(1, testcluster.TopicOn("t", 1, 2, 3))
	testcluster.ProduceN(t, f.Client(1), "t", 0, 10)
	f.StopNode(2)
	stop := runOlderNode(t, f)
	eventually.True(t, "the running nodes name the older one", func() bool {
		status, err := f.Broker(1).Operator().Status(t.Context())
		n, _ := status.Node(2)
		return err == nil && strings.Contains(n.Rejection, olderAdvice) && strings.Contains(log.String(), olderAdvice)
	})
	testcluster.ProduceN(t, f.Client(1), "t", 10, 10)

	f.StopAll()
	wantOlderAdvice(t, f.Launch(1))

	stop()
	f.Start(nil, 1, 2, 3)
	testcluster.ConsumeAll(t, f.Client(1, kgo.ConsumeTopics("t")), 20)
}
