package e2e

import (
	"context"
	"net"
	"testing"
	"time"

	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Kafka changes these while a broker runs, and so do its users.
func TestLimitsOfConnectionsChangeWhileTheBrokerRuns(t *testing.T) {
	b, _ := testcluster.StartBroker(t, t.TempDir())
	adm := kadm.NewClient(testcluster.Client(t, b))
	set := func(value string) {
		t.Helper()
		r, err := adm.AlterBrokerConfigs(testcluster.Context(t), []kadm.AlterConfig{{Op: kadm.SetConfig, Name: "max.connections.per.ip", Value: &value}})
		if err != nil || r[0].Err != nil {
			t.Fatalf("%+v, %v", r, err)
		}
	}
	// admitted reports whether another client is answered.
	admitted := func() bool {
		c := testcluster.Client(t, b)
		defer c.Close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		return c.Ping(ctx) == nil
	}
	set("1")
	eventually.True(t, "a refused client", func() bool { return !admitted() })
	set("1000")
	eventually.True(t, "an admitted client", admitted)
}

func TestOnlyTheHostsOfTheOverridesConnectWhereTheLimitIsZero(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir())
	r, err := kadm.NewClient(testcluster.Client(t, b)).AlterBrokerConfigs(testcluster.Context(t), []kadm.AlterConfig{
		{Name: "max.connections.per.ip", Value: kadm.StringPtr("0")},
		{Name: "max.connections.per.ip.overrides", Value: kadm.StringPtr("localhost:100,127.0.0.2:1")},
	})
	if err != nil || r[0].Err != nil {
		t.Fatalf("%+v, %v", r, err)
	}
	// admitted reports whether another client at the address is answered. It stays connected.
	admitted := func(from string) bool {
		dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
		c := testcluster.Client(t, b, kgo.Dialer(dialer.DialContext))
		_, err := kmsg.NewPtrApiVersionsRequest().RequestWith(testcluster.Context(t), c.SeedBrokers()[0])
		return err == nil
	}
	eventually.True(t, "a refused client", func() bool { return !admitted("127.0.0.3") })
	if !admitted("127.0.0.1") {
		t.Error("a host that is listed by its name is refused")
	}
	if first, second := admitted("127.0.0.2"), admitted("127.0.0.2"); !first || second {
		t.Errorf("a host with a limit of 1: first client admitted %v, second %v", first, second)
	}
}
