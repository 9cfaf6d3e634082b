package compat

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// writer writes a record after the other until it is stopped, and counts them. A record that fails ends the test.
type writer struct {
	t      *testing.T
	client *kgo.Client
	stop   context.CancelFunc
	done   sync.WaitGroup
	acked  int
}

func newWriter(t *testing.T, opts ...kgo.Opt) *writer {
	t.Helper()
	client, err := kgo.NewClient(append(opts, kgo.DefaultProduceTopic("orders"), kgo.MetadataMinAge(100*time.Millisecond))...)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	w := &writer{t: t, client: client, stop: cancel}
	w.done.Go(func() {
		for ctx.Err() == nil {
			if err := client.ProduceSync(t.Context(), kgo.StringRecord("x")).FirstErr(); err != nil {
				t.Errorf("record %d: %v", w.acked, err)
				return
			}
			w.acked++
		}
	})
	return w
}

// end stops the writer and returns how many records were acknowledged.
func (w *writer) end() int {
	w.stop()
	w.done.Wait()
	w.client.Close()
	return w.acked
}

// The steps of the manual for a running cluster: its clients write all the time, first without a login and then with one.
func TestARunningClusterIsProtectedWithoutAStop(t *testing.T) {
	t.Parallel()
	certs := t.TempDir()
	millrace(t, "cert", "create", "--host", "localhost", "--certs", certs)
	in := func(name string) string { return filepath.Join(certs, name) }
	var nodes [3]*server
	var open, guarded, cluster [3]string // ports
	for i := range nodes {
		for _, port := range []*string{&open[i], &guarded[i], &cluster[i]} {
			_, *port, _ = net.SplitHostPort(freeAddress(t))
		}
	}
	for i := range nodes {
		var peers []string
		for j := range nodes {
			peers = append(peers, fmt.Sprintf("%d@localhost:%s", j+1, cluster[j]))
		}
		dir := t.TempDir()
		nodes[i] = &server{t: t, command: "raft-cluster", admin: freeAddress(t), dir: dir}
		nodes[i].args = []string{"--node-id", fmt.Sprint(i + 1), "--raft-addr", "127.0.0.1:" + cluster[i], "--peers", strings.Join(peers, ","), "--bootstrap", "--config", filepath.Join(dir, "node.properties")}
		configure(t, nodes[i], listenAt("PLAINTEXT", open[i]))
		nodes[i].launch()
		t.Cleanup(func() { nodes[i].stop() })
	}
	for _, n := range nodes {
		n.await()
	}
	all := nodes[0].args
	restart := func(settings func(i int) string, flags ...string) {
		t.Helper()
		for i, n := range nodes {
			n.stop()
			configure(t, n, settings(i))
			n.args = append(n.args[:len(all):len(all)], flags...)
			n.start()
			inSync(t, n)
		}
	}
	address := func(ports [3]string) kgo.Opt {
		return kgo.SeedBrokers("localhost:"+ports[0], "localhost:"+ports[1], "localhost:"+ports[2])
	}

	millrace(t, "topic", "create", "orders", "--partitions", "3", "--replication-factor", "3", "-b", "localhost:"+open[0])
	before := newWriter(t, address(open))
	millrace(t, "cluster", "finalize", "--admin-addr", nodes[0].admin)
	restart(func(i int) string {
		return "listeners=PLAINTEXT://127.0.0.1:" + open[i] + ",SASL_SSL://127.0.0.1:" + guarded[i] + "\nadvertised.listeners=PLAINTEXT://localhost:" + open[i] + ",SASL_SSL://localhost:" + guarded[i] +
			"\nssl.keystore.type=PEM\nssl.keystore.location=" + in("localhost.pem") + "\nsasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512\n"
	}, "--cluster-tls-cert", in("localhost.cluster.pem"), "--cluster-tls-key", in("localhost.cluster.pem"), "--cluster-tls-ca", in("cluster-ca.pem"), "--cluster-tls-optional")

	s := &secured{nodes[1], certs}
	password := s.user("alice")
	s.here("acl", "allow", "alice", "--produce", "orders")
	s.here("acl", "allow", "alice", "--consume", "orders", "--group", "count")
	acked := before.end()
	after := newWriter(t, append(s.login("alice", password), address(guarded))...)
	restart(func(i int) string { return listenAt("SASL_SSL", guarded[i]) }, "--secure", "--certs", certs)
	acked += after.end()

	if _, err := tryMillrace(t, "topic", "list", "-b", "localhost:"+guarded[0]); err == nil || !strings.Contains(err.Error(), "uses TLS") {
		t.Errorf("without a login: %v", err)
	}
	reader, err := kgo.NewClient(append(s.login("alice", password), address(guarded), kgo.ConsumeTopics("orders"), kgo.ConsumerGroup("count"))...)
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	read := 0
	for read < acked {
		fetches := reader.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("%d of %d records were read: %v", read, acked, err)
		}
		read += fetches.NumRecords()
	}
	if acked < 100 || read != acked {
		t.Errorf("%d records were acknowledged, %d read", acked, read)
	}

	// Typed on one node, it ends the connections to all.
	for i := range nodes {
		if _, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, reader.Broker(i+1)); err != nil {
			t.Fatal(err)
		}
	}
	s.here("user", "disconnect", "alice")
	for i, n := range nodes {
		for n.metric("millrace_sessions_disconnected_total") == "0" {
			if ctx.Err() != nil {
				t.Fatalf("node %d did not end the connections of alice", i+1)
			}
		}
	}
}

// metric returns the value of a metric without labels.
func (s *server) metric(name string) string {
	s.t.Helper()
	resp, err := http.Get("http://" + s.admin + "/metrics")
	if err != nil {
		s.t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }() // it was only read
	page, err := io.ReadAll(resp.Body)
	if err != nil {
		s.t.Fatal(err)
	}
	_, after, found := strings.Cut(string(page), "\n"+name+" ")
	value, _, _ := strings.Cut(after, "\n")
	if !found {
		s.t.Fatalf("there is no metric %s", name)
	}
	return value
}

func configure(t *testing.T, n *server, settings string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(n.dir, "node.properties"), []byte(settings+"\ngroup.initial.rebalance.delay.ms=0\n"), 0o600); err != nil {
		t.Fatal(err)
	}
}

func listenAt(name, port string) string {
	return fmt.Sprintf("listeners=%s://127.0.0.1:%s\nadvertised.listeners=%s://localhost:%s\n", name, port, name, port)
}
