package e2e

import (
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"millrace/broker"
	"millrace/broker/api/listener"
	"millrace/broker/config"
	"millrace/broker/security/certs"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kgo"
)

const testStores = "../security/certs/testdata/"

// secured serves PLAINTEXT, SSL with certificates of clients, and SSL without.
func secured(t testing.TB, keystore string) func(*broker.Options) {
	return func(o *broker.Options) {
		o.Config = testcluster.Config(t, "listeners", "PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0,OPEN://127.0.0.1:0", "listener.security.protocol.map", "OPEN:SSL",
			"ssl.keystore.location", keystore, "ssl.client.auth", "required", "ssl.truststore.location", testStores+"trust.jks",
			"listener.name.open.ssl.client.auth", "none", "listener.name.open.ssl.keystore.location", testStores+"keys.p12", "listener.name.open.ssl.keystore.password", "changeit")
		o.Listeners, _ = o.Config.Listeners()
		o.Advertised = nil
	}
}

// clientTLS is a client's configuration by Kafka's settings.
func clientTLS(t testing.TB, settings map[string]string) *tls.Config {
	t.Helper()
	o, err := certs.FromSettings(func(name string) (string, bool) {
		v, ok := settings[name]
		return v, ok
	})
	if err != nil {
		t.Fatal(err)
	}
	s, err := certs.Open(o)
	if err != nil {
		t.Fatal(err)
	}
	return s.Client("localhost")
}

func TestClientsOfTLSListeners(t *testing.T) {
	t.Parallel()
	logged := &testcluster.LogLines{}
	b, _ := testcluster.StartBroker(t, t.TempDir(), secured(t, testStores+"keys.pem"), logged.Collect)
	trusting := map[string]string{"ssl.truststore.location": testStores + "trust.pem"}
	known := map[string]string{"ssl.truststore.location": testStores + "trust.pem", "ssl.keystore.location": testStores + "keys.pem"}
	for i, settings := range []map[string]string{1: known, 2: trusting} {
		if settings == nil {
			continue
		}
		topic := fmt.Sprint("secured", i)
		c := through(t, b, i, kgo.DialTLSConfig(clientTLS(t, settings)))
		testcluster.ProduceN(t, c, topic, 0, 1000)
		testcluster.ConsumeAll(t, through(t, b, i, kgo.DialTLSConfig(clientTLS(t, settings)), kgo.ConsumeTopics(topic)), 1000)
	}

	if _, err := tls.Dial("tcp", b.Addrs()[0].String(), clientTLS(t, trusting)); err == nil {
		t.Error("TLS on a plain listener")
	}
	eventually.True(t, "the log names the client with TLS", func() bool { return strings.Contains(logged.String(), "it uses TLS, and this listener has none") })
	if err := through(t, b, 1, kgo.DialTLSConfig(clientTLS(t, trusting)), kgo.RequestRetries(0)).Ping(testcluster.Context(t)); err == nil {
		t.Error("no certificate where one is required")
	}
	eventually.True(t, "the log names the client without a certificate", func() bool {
		return strings.Contains(logged.String(), "didn't provide a certificate, or none that an authority in ssl.truststore.location has signed")
	})
	plain := testcluster.Client(t, b, kgo.SeedBrokers(b.Addrs()[1].String()), kgo.RequestRetries(0))
	if err := plain.Ping(testcluster.Context(t)); err == nil {
		t.Error("plain text on a listener with TLS")
	}
	eventually.True(t, "the log names the plain client", func() bool { return strings.Contains(logged.String(), "this listener requires TLS") })
}

var expiryLine = regexp.MustCompile(`millrace_certificate_expiry_seconds{listener="SSL"} (-?\d+)`)

func TestCertificatesAreRenewedWhileTheBrokerRuns(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "keys.pem")
	put := func(from string) {
		text, err := os.ReadFile(testStores + from)
		if err == nil {
			err = os.WriteFile(file, text, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	put("keys.pem")
	logged := &testcluster.LogLines{}
	b, _ := testcluster.StartBroker(t, t.TempDir(), secured(t, file), logged.Collect)
	put("trust.pem")
	b.Certificates.Refresh()
	b.Certificates.Refresh()
	if n := strings.Count(logged.String(), "the old certificate remains in use"); n != 1 || !strings.Contains(logged.String(), "no private key") {
		t.Errorf("%d warnings of a bad file in:\n%s", n, logged)
	}
	put("keys.p12")
	b.Certificates.Refresh() // without its password
	put("keys.pem")
	b.Certificates.Refresh()
	if !strings.Contains(logged.String(), "certificates reloaded") {
		t.Errorf("nothing of the good file in:\n%s", logged)
	}

	var text strings.Builder
	b.WriteMetrics(&text)
	if !strings.Contains(text.String(), `{listener="SSL",ca="true"}`) || strings.Contains(text.String(), `{listener="OPEN",ca="true"}`) {
		t.Error("only the listener that asks for clients' certificates has a series for its CAs")
	}
	m := expiryLine.FindStringSubmatch(text.String())
	if m == nil {
		t.Fatal("no metric for SSL")
	}
	if seconds, _ := strconv.ParseFloat(m[1], 64); seconds < 80*365*24*3600 {
		t.Errorf("the certificate ends in %s seconds", m[1])
	}
}

func TestListenersWithoutUsableCertificatesNameTheLine(t *testing.T) {
	for text, want := range map[string]string{
		"listeners=SSL://:1": "f:1: listeners: SSL has SSL: set ssl.keystore.location to its certificate and private key",
		"listeners=SSL://:1\nlistener.name.ssl.ssl.keystore.location=/none/x.jks":                                              "f:2: listener.name.ssl.ssl.keystore.location: open /none/x.jks",
		"listeners=SSL://:1\n\nssl.keystore.password=hunter2\nssl.keystore.location=" + testStores + "keys.p12":                "f:4: ssl.keystore.location: " + testStores + "keys.p12: the password is wrong",
		"listeners=SSL://:1\nssl.cipher.suites=TLS_DHE_RSA_WITH_AES_128_GCM_SHA256\nssl.keystore.location=" + testStores + "x": "f:2: ssl.cipher.suites: none of these",
	} {
		f, err := config.Parse(strings.NewReader(text), "f")
		if err != nil {
			t.Fatal(err)
		}
		c, err := config.New(f.Values)
		if err != nil {
			t.Fatal(err)
		}
		listeners, _ := c.Listeners()
		_, err = listener.CertificateExpiry(c, listeners)
		if err = f.Locate(err); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") || !errors.Is(err, config.ErrInvalid) {
			t.Errorf("%s:\n%v; want %s", text, err, want)
		}
	}
}
