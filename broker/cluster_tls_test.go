package broker

import (
	"context"
	"strings"
	"testing"

	"millrace/broker/config"
	"millrace/raft/transport"
)

// nodeTLS are the certificates of a test's nodes on the cluster port: one for all of them, which trusts itself.
func nodeTLS(t *testing.T, optional bool) func(*Options) {
	t.Helper()
	s, err := transport.LoadTLS(transport.TLSFiles{
		CertFile: testStores + "keys.pem", KeyFile: testStores + "keys.pem", CAFile: testStores + "trust.pem", Optional: optional,
	})
	if err != nil {
		t.Fatal(err)
	}
	return func(o *Options) { o.Cluster.TLS = s }
}

// A running cluster gets TLS on its cluster port node by node, and keeps serving.
func TestClusterPortChangesToTLSNodeByNode(t *testing.T) {
	if testing.Short() {
		t.Skip("runs a cluster for seconds")
	}
	f := newFleet(t, 1, 2, 3)
	f.start(bootstrap, 1, 2, 3)
	f.create(1, newTopicRequest("kept", 1, 3))
	n := 0
	for _, optional := range []bool{true, false} {
		for id := int32(1); id <= 3; id++ {
			f.stopNode(id)
			f.await(f.launch(id, nodeTLS(t, optional)))
			c := f.client(id)
			produceN(t, c, "kept", n, 10)
			c.Close()
			n += 10
		}
	}
	f.stopNode(3)
	if err := <-f.launch(3, func(o *Options) {
		o.Listeners = []config.Listener{{Name: anyPort[0].Name, Host: "127.0.0.1", Protocol: config.SASLPlaintext}}
		o.Config = fleetConfig(t, "sasl.enabled.mechanisms", "PLAIN")
		nodeTLS(t, false)(o)
	}); err == nil || !strings.Contains(err.Error(), "listener PLAINTEXT speaks SASL_PLAINTEXT here and PLAINTEXT on broker") {
		t.Errorf("a listener that speaks something else: %v", err)
	}
	plain, cancel := context.WithCancel(t.Context())
	defer cancel()
	port := transport.New(transport.Options{Self: func() transport.Identity { return transport.Identity{NodeID: 3} }})
	defer func() { _ = port.Close() }()
	if _, err := port.Dial(plain, transport.Target{Addr: f.nodes[1].raft, NodeID: 1}, transport.KindCall); err == nil || !strings.Contains(err.Error(), "TLS") {
		t.Errorf("a plain node at the end: %v", err)
	}
}
