package config

import (
	"maps"
	"strings"
	"testing"
)

func TestHostsWithLimitsOfTheirOwn(t *testing.T) {
	b, err := New(map[string]string{perIPLimit: "0", perIPOverrides: "gateway:100, 127.0.0.1 : 0,::1:5,[fe80::1]:7,"})
	if err != nil {
		t.Fatal(err)
	}
	if got := b.ConnectionLimits().OfHosts(); !maps.Equal(got, map[string]int{"gateway": 100, "127.0.0.1": 0, "::1": 5, "fe80::1": 7}) {
		t.Error(got)
	}
	for _, wrong := range []string{"gateway", "100", ":100", "gateway:", "gateway:-1", "gateway:many", "gateway:2147483648"} {
		if _, err := New(map[string]string{perIPOverrides: "a:1," + wrong}); err == nil || !strings.Contains(err.Error(), "host:count instead of") {
			t.Errorf("%s: %v", wrong, err)
		}
	}
}

type dynamicSettings struct{ broker, cluster map[string]string }

func (d dynamicSettings) BrokerConfig(int32) map[string]string { return d.broker }
func (d dynamicSettings) ClusterConfig() map[string]string     { return d.cluster }

func TestLimitsOfConnectionsNeverShutOutAllHosts(t *testing.T) {
	if _, err := New(map[string]string{perIPLimit: "0"}); err == nil {
		t.Error("a file admits no host")
	}
	b, err := New(map[string]string{perIPLimit: "7"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := b.AlterBroker(nil, nil, []Alteration{{perIPLimit, OpSet, str("0")}}); err == nil {
		t.Error("a change admits no host")
	}
	c, err := b.AlterBroker(nil, nil, []Alteration{{perIPLimit, OpSet, str("0")}, {perIPOverrides, OpSet, str("gateway:1")}})
	if err != nil {
		t.Fatal(err)
	}
	b.SetDynamic(dynamicSettings{cluster: c.Values})
	if _, err := b.AlterBroker(c.Values, nil, []Alteration{{perIPOverrides, OpDelete, nil}}); err == nil {
		t.Error("the last host was deleted")
	}
	b.SetDynamic(dynamicSettings{broker: map[string]string{perIPOverrides: ""}, cluster: c.Values})
	if got := b.ConnectionLimits().PerIP; got != 7 {
		t.Errorf("settings that admit no host together leave a limit of %d", got)
	}
}
