package server

import (
	"net"
	"strings"
	"testing"

	"millrace/internal/testkit/must"
)

func TestATemporaryBrokerDoesNotAdvertiseAnotherBroker(t *testing.T) {
	for _, c := range []struct{ settings, flags, address, warning string }{
		{"", "", "127.0.0.1:40000", ""},
		{"advertised.listeners=PLAINTEXT://127.0.0.1:13500", "", "127.0.0.1:40000", "advertised.listeners is not used"},
		{"advertised.listeners=PLAINTEXT://kafka1:9092", "", "127.0.0.1:40000", "advertised.listeners is not used"},
		{"listeners=PLAINTEXT://127.0.0.1:0\nadvertised.listeners=PLAINTEXT://kafka1:9092", "", "127.0.0.1:40000", "advertised.listeners is not used"},
		{"", "--advertised-port 9092", "127.0.0.1:40000", "--advertised-port is not used"},
		{"listeners=PLAINTEXT://127.0.0.1:9092\nadvertised.listeners=PLAINTEXT://kafka1:9092", "", "kafka1:9092", "make sure"},
		{"listeners=PLAINTEXT://127.0.0.1:9092\nadvertised.listeners=PLAINTEXT://localhost:9092", "", "localhost:9092", ""},
		{"", "--kafka-port 9092 --advertised-port 19092", "127.0.0.1:19092", ""},
	} {
		o := newServerOptions()
		must.OK(t, o.flagSet().Parse(append(strings.Fields(c.flags), "--config", file(t, c.settings))))
		o.temporaryDir = t.TempDir()
		p := must.Get(o.plan())
		var out strings.Builder
		p.printAddresses(&out, &net.TCPAddr{Port: 40000}, nil)
		warnings := strings.Join(p.warnings, "\n")
		if !strings.HasPrefix(out.String(), "BOOTSTRAP_SERVERS="+c.address+"\n") || !strings.Contains(warnings, c.warning) || c.warning == "" && strings.Contains(warnings, "advertised") {
			t.Errorf("%q %s: printed %q and warned %q", c.settings, c.flags, &out, warnings)
		}
	}
}
