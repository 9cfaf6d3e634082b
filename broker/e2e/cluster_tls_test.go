package e2e

import (
	"context"
	"strings"
	"testing"

	"millrace/broker"
	"millrace/broker/config"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcluster"
	"millrace/raft/transport"
)

// nodeTLS are the certificates of a test's nodes on the cluster port: one for all of them, which trusts itself.
func nodeTLS(t *testing.T, optional bool) func(*broker.Options) {
	t.Helper()
	s, err := transport.LoadTLS(transport.TLSFiles{
		CertFile: testStores + "keys.pem", KeyFile: testStores + "keys.pem", CAFile: testStores + "trust.pem", Optional: optional,
	})
	if err != nil {
		t.Fatal(err)
	}
	return func(o *broker.Options) { o.Cluster.TLS = s }
}

// A running cluster gets TLS on its cluster port node by node, and keeps serving.
func TestClusterPortChangesToTLSNodeByNode(t *testing.T) {
	if testing.Short() {
		t.Skip("runs a cluster for seconds")
	}
	f := testcluster.StartThree(t)
	f.Create(1, testcluster.NewTopic("kept", 1, 3))
	n := 0
	for _, optional := range []bool{true, false} {
		for id := int32(1); id <= 3; id++ {
			f.StopNode(id)
			must.OK(t, <-f.Launch(id, nodeTLS(t, optional)))
			c := f.Client(id)
			testcluster.ProduceN(t, c, "kept", n, 10)
			c.Close()
			n += 10
		}
	}
	f.StopNode(3)
	if err := <-f.Launch(3, func(o *broker.Options) {
		o.Listeners = []config.Listener{{Name: testcluster.AnyPort[0].Name, Host: "127.0.0.1", Protocol: config.SASLPlaintext}}
		o.Config = testcluster.SmallConfig(t, "sasl.enabled.mechanisms", "PLAIN")
		nodeTLS(t, false)(o)
	}); err == nil || !strings.Contains(err.Error(), "listener PLAINTEXT speaks SASL_PLAINTEXT here and PLAINTEXT on broker") {
		t.Errorf("a listener that speaks something else: %v", err)
	}
	plain, cancel := context.WithCancel(t.Context())
	defer cancel()
	port := transport.New(transport.Options{Self: func() transport.Identity { return transport.Identity{NodeID: 3} }})
	defer func() { _ = port.Close() }()
	if _, err := port.Dial(plain, transport.Target{Addr: f.Nodes[1].RaftAddr, NodeID: 1}, transport.KindCall); err == nil || !strings.Contains(err.Error(), "TLS") {
		t.Errorf("a plain node at the end: %v", err)
	}
}
