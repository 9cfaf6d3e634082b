package broker

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"testing"
	"time"

	"millrace/broker/config"
	"millrace/broker/membership"
	"millrace/raft"
	"millrace/tools/process"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fleet is brokers of one cluster, in this process and on loopback.
type fleet struct {
	t     *testing.T
	nodes map[int32]*fleetNode
}

type fleetNode struct {
	id   int32
	dir  string
	raft string // address of the cluster port, the same at every start
	b    *Broker
	stop func()
}

func newFleet(t *testing.T, ids ...int32) *fleet {
	f := &fleet{t: t, nodes: map[int32]*fleetNode{}}
	for _, id := range ids {
		f.add(id)
	}
	return f
}

func (f *fleet) add(id int32) *fleetNode {
	f.t.Helper()
	addresses, err := process.FreeAddresses(1)
	if err != nil {
		f.t.Fatal(err)
	}
	n := &fleetNode{id: id, dir: f.t.TempDir(), raft: addresses[0]}
	f.nodes[id] = n
	return n
}

// fleetConfig is small: several brokers share the machine.
func fleetConfig(t testing.TB, more ...string) *config.Broker {
	t.Helper()
	return testConfig(t, append([]string{
		"millrace.wal.bytes", "16777216", "millrace.wal.file.bytes", "4194304", "millrace.tail.ring.bytes", "8388608",
		"millrace.commit.max.bytes", "524288", "num.network.threads", "1", "offsets.topic.num.partitions", "3", "message.max.bytes", "262144",
	}, more...)...)
}

// options of one node: its peers are all others that the fleet has now.
func (f *fleet) options(id int32) Options {
	n := f.nodes[id]
	c := &membership.ClusterOptions{RaftAddr: n.raft, TickMillis: 10}
	for _, p := range slices.Sorted(maps.Keys(f.nodes)) {
		if p != id {
			c.Peers = append(c.Peers, raft.Peer{NodeID: p, Addr: f.nodes[p].raft})
		}
	}
	return Options{
		DataDir: n.dir, NodeID: id, Listeners: anyPort, Cluster: c, Config: fleetConfig(f.t),
		Logger: slog.New(slog.NewTextHandler(testWriter{f.t}, &slog.HandlerOptions{Level: slog.LevelInfo})).With("node", id),
	}
}

// launch starts a node in the background; the result arrives once it serves.
func (f *fleet) launch(id int32, mod ...func(*Options)) chan error {
	f.t.Helper()
	o := f.options(id)
	for _, m := range mod {
		m(&o)
	}
	out := make(chan error, 1)
	n := f.nodes[id]
	ctx, cancel := context.WithTimeout(context.Background(), 60*time.Second)
	go func() {
		defer cancel()
		b, err := Start(ctx, o)
		if err == nil {
			n.b = b
			n.stop = func() {
				end, cancel := context.WithTimeout(context.Background(), 30*time.Second)
				defer cancel()
				if err := b.Shutdown(end); err != nil {
					f.t.Errorf("shutdown of node %d: %v", id, err)
				}
			}
		}
		out <- err
	}()
	return out
}

func (f *fleet) await(started chan error) {
	f.t.Helper()
	if err := <-started; err != nil {
		f.t.Fatal(err)
	}
}

func bootstrap(o *Options) { o.Cluster.Bootstrap = true }

func join(o *Options) { o.Cluster.Join = true }

// start starts several nodes at once and waits for all.
func (f *fleet) start(mod func(*Options), ids ...int32) {
	f.t.Helper()
	var all []chan error
	for _, id := range ids {
		if mod == nil {
			all = append(all, f.launch(id))
		} else {
			all = append(all, f.launch(id, mod))
		}
	}
	f.t.Cleanup(f.stopAll)
	for _, c := range all {
		f.await(c)
	}
	f.agree(ids...) // whichever is asked to place replicas knows of all
}

// stopAll ends all nodes at once.
func (f *fleet) stopAll() {
	done := make(chan bool)
	n := 0
	for _, m := range f.nodes {
		if m.stop != nil {
			n++
			go func() { m.stop(); done <- true }()
		}
	}
	for range n {
		<-done
	}
}

// stopNode ends one node; start may start it again.
func (f *fleet) stopNode(id int32) {
	f.nodes[id].stop()
	f.nodes[id].stop = nil
}

func (f *fleet) b(id int32) *Broker { return f.nodes[id].b }

// clusteredMember is what tests do to a node of a cluster.
type clusteredMember interface {
	AnnounceStop()
	Released() bool
	ServeLogEnds()
}

func (f *fleet) member(id int32) clusteredMember { return f.b(id).member.(clusteredMember) }

// client talks to one node first; metadata leads it to the others.
func (f *fleet) client(id int32, opts ...kgo.Opt) *kgo.Client {
	return client(f.t, f.b(id), opts...)
}

// agree waits until the nodes have the same metadata.
func (f *fleet) agree(ids ...int32) *raft.Image {
	f.t.Helper()
	eventually(f.t, "equal metadata", func() bool {
		for _, id := range ids[1:] {
			if f.b(id).applied.Index() != f.b(ids[0]).applied.Index() {
				return false
			}
		}
		return true
	})
	return f.b(ids[0]).meta.Image()
}

func (f *fleet) create(id int32, topics ...kmsg.CreateTopicsRequestTopic) {
	f.t.Helper()
	c := f.client(id)
	defer c.Close() // some tests wait for the last client
	for _, r := range ask(f.t, c, createRequest(topics...)).Topics {
		if r.ErrorCode != 0 {
			f.t.Fatalf("create %s: %v: %s", r.Topic, kerr.ErrorForCode(r.ErrorCode), *r.ErrorMessage)
		}
	}
}

// electUncleanly elects leaders wherever there is none: that is one partition, of this topic.
func (f *fleet) electUncleanly(id int32, topic string) {
	f.t.Helper()
	req := elect(electUnclean, topic)
	req.Topics = nil // all
	if r := ask(f.t, f.client(id), req); len(r.Topics) != 1 || r.Topics[0].Topic != topic || r.Topics[0].Partitions[0].ErrorCode != 0 {
		f.t.Fatalf("%+v", r)
	}
}
