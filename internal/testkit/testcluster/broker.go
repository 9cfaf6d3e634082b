package testcluster

import (
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"testing"

	"millrace/broker"
	"millrace/broker/config"
	"millrace/engine/dirs"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/process"
	"millrace/internal/testkit/teardown"
)

// Broker is a running broker with its parts.
type Broker struct {
	*broker.Broker
	broker.Parts
	Options broker.Options // as the test has chosen them
}

// AnyPort is one listener on loopback.
var AnyPort = []config.Listener{{Name: "PLAINTEXT", Host: "127.0.0.1"}}

// reservedListener returns one listener on a reserved port. A port that the kernel has chosen may go to another test's broker
// when this one has stopped, and the clients and the controller would then talk to that.
func reservedListener(t testing.TB) []config.Listener {
	t.Helper()
	addresses, err := process.FreeAddresses(1)
	must.OK(t, err)
	return []config.Listener{{Name: "PLAINTEXT", Host: "127.0.0.1", Port: int(netip.MustParseAddrPort(addresses[0]).Port())}}
}

// StartBroker runs a standalone broker on dir and a free port until the test ends, or until stop is called.
func StartBroker(t testing.TB, dir string, mod ...func(*broker.Options)) (b *Broker, stop func()) {
	t.Helper()
	o := broker.Options{DataDir: dir, NodeID: 1, Listeners: reservedListener(t), Logger: testLogger(t, slog.LevelWarn)}
	for _, m := range mod {
		m(&o)
	}
	if o.Config == nil {
		o.Config = Config(t)
	}
	b, err := start(o)
	must.OK(t, err)
	stop = func() { b.stop(t) }
	teardown.Add(t, stop)
	return b, stop
}

func start(o broker.Options) (*Broker, error) {
	if err := fixSpace(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), eventually.Patience)
	defer cancel()
	b, err := broker.Start(ctx, withCache(o))
	if err != nil {
		return nil, err
	}
	return &Broker{Broker: b, Parts: b.Parts(), Options: o}, nil
}

// stop may be called again, and on any goroutine.
func (b *Broker) stop(t testing.TB) {
	ctx, cancel := context.WithTimeout(context.Background(), eventually.Patience)
	defer cancel()
	if err := b.Shutdown(ctx); err != nil {
		t.Errorf("shutdown of node %d: %v", b.NodeID, err)
	}
}

// LogDir returns the path of the home directory, as responses have it.
func (b *Broker) LogDir() string { return b.Dirs.List()[0].Path() }

// DirOf returns the directory of the first partition of a topic.
func (b *Broker) DirOf(topic string) *dirs.Dir {
	return b.Dirs.Where(dirs.Key{Topic: b.Meta.Image().Topic(topic).ID})
}

// With gives a broker the settings of Config and these: names and values by turns.
func With(t testing.TB, settings ...string) func(*broker.Options) {
	return func(o *broker.Options) { o.Config = Config(t, settings...) }
}

// Config returns the settings of a test's standalone broker, and these: names and values by turns.
func Config(t testing.TB, settings ...string) *config.Broker {
	t.Helper()
	values := map[string]string{"group.initial.rebalance.delay.ms": "0", "millrace.wal.bytes": "268435456", "millrace.tail.ring.bytes": "33554432"}
	for i := 0; i < len(settings); i += 2 {
		values[settings[i]] = settings[i+1]
	}
	if values["millrace.shards"] == "" { // else the test has a shape of its own
		maps.Copy(values, process.ManyCores())
	}
	c, err := config.New(values)
	must.OK(t, err)
	return c
}

// SmallConfig is Config with the smaller sizes of a cluster's node, since several brokers share the machine.
func SmallConfig(t testing.TB, more ...string) *config.Broker {
	t.Helper()
	return Config(t, append([]string{
		"millrace.wal.bytes", "16777216", "millrace.wal.file.bytes", "4194304", "millrace.tail.ring.bytes", "8388608",
		"millrace.commit.max.bytes", "524288", "num.network.threads", "1", "offsets.topic.num.partitions", "3", "message.max.bytes", "262144",
	}, more...)...)
}
