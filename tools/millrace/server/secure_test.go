package server

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"millrace/broker/config"
	"millrace/internal/testkit/must"
	"millrace/tools/millrace/authority"
	"millrace/tools/millrace/cli"
)

func certificates(t *testing.T, names ...string) string {
	t.Helper()
	dir := t.TempDir()
	for _, name := range names {
		if _, _, err := authority.New(dir, time.Now(), time.Hour).Node([]string{name}); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestSecureProtectsEveryListener(t *testing.T) {
	certs := certificates(t, "kafka.example.com")
	for _, c := range []struct{ file, flags, listeners, told string }{
		// The certificate's name is told to clients that come in on every address: they would refuse the machine's own.
		{"", "--bind-addr 0.0.0.0", "SASL_SSL://0.0.0.0:9092", "SASL_SSL://kafka.example.com:9092"},
		{"", "", "SASL_SSL://127.0.0.1:9092", "SASL_SSL://127.0.0.1:9092"},
		{"", "--bind-addr 0.0.0.0 --kafka-port 9100 --advertised-port 19100", "SASL_SSL://0.0.0.0:9100", "SASL_SSL://kafka.example.com:19100"},
		{"listeners=CLIENTS://127.0.0.1:9100,OTHERS://:9101\nlistener.security.protocol.map=CLIENTS:SASL_SSL", "", "CLIENTS://127.0.0.1:9100 OTHERS://:9101", "CLIENTS://127.0.0.1:9100 OTHERS://kafka.example.com:9101"},
	} {
		p, err := planOf(t, append(strings.Fields(c.flags), "--secure", "--certs", certs, "--config", file(t, c.file))...)
		if err != nil {
			t.Errorf("%s %s: %v", c.file, c.flags, err)
			continue
		}
		listeners, told := strings.Trim(fmt.Sprint(p.listeners), "[]"), strings.Trim(fmt.Sprint(p.advertised), "[]")
		if listeners != c.listeners || told != c.told || !p.hasAuthorizer() || len(p.openAddresses()) > 0 {
			t.Errorf("%s %s: listeners %s, told %s, open %v", c.file, c.flags, listeners, told, p.openAddresses())
		}
		for _, l := range p.listeners {
			if l.Protocol != config.SASLSSL {
				t.Errorf("%s speaks %v", l, l.Protocol)
			}
		}
		if a, _ := p.config.Authorizer(); !slices.Equal(a.SuperUsers, []string{"User:admin"}) {
			t.Errorf("super users %v", a.SuperUsers)
		}
	}
}

func TestSecureSaysWhatIsMissing(t *testing.T) {
	certs, none := certificates(t, "a.example.com", "b.example.com"), t.TempDir()
	for _, c := range []struct{ file, flags, want string }{
		{"", "--certs " + none, "millrace cert create --host"},
		{"", "--certs " + certs, "several brokers"},
		{"", "--bind-addr 0.0.0.0 --advertised-addr c.example.com --certs " + certs, "millrace cert create --host c.example.com"},
		{"\nlisteners=PLAINTEXT://127.0.0.1:9092", "--certs " + certs, "server.properties:2: --secure requires SASL_SSL on every listener, but PLAINTEXT uses PLAINTEXT: call it SASL_SSL://"},
		{"listeners=A://127.0.0.1:9092\nlistener.security.protocol.map=A:SSL", "--certs " + certs, "A uses SSL"},
		{"", "--admin-password-file /does/not/exist --advertised-addr a.example.com --certs " + certs, "/does/not/exist"},
	} {
		_, err := planOf(t, append(strings.Fields(c.flags), "--secure", "--config", file(t, c.file))...)
		if !cli.IsUsage(err) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s %s: %v", c.file, c.flags, err)
		}
	}
}

// The certificate of a configuration file stays in force.
func TestSecureTakesTheCertificateOfTheFile(t *testing.T) {
	certs := certificates(t, "own.example.com")
	own := filepath.Join(certs, "own.example.com.pem")
	p, err := planOf(t, "--secure", "--certs", t.TempDir(), "--config", file(t, "ssl.keystore.type=PEM\nssl.keystore.location="+own+"\nsuper.users=User:root"))
	if err != nil {
		t.Fatal(err)
	}
	if text, _ := p.config.Static(keystoreFile); text != own {
		t.Errorf("the certificate is %s", text)
	}
	if a, _ := p.config.Authorizer(); !slices.Equal(a.SuperUsers, []string{"User:root"}) {
		t.Errorf("super users %v", a.SuperUsers)
	}
}

func TestSecureNodesShowCertificates(t *testing.T) {
	certs := certificates(t, "localhost")
	plan := func(args ...string) (*plan, error) {
		o, c, cmd := newServerOptions(), newClusterOptions(), &cobra.Command{}
		cmd.Flags().AddFlagSet(o.flagSet())
		cmd.Flags().AddFlagSet(c.flagSet())
		if err := cmd.ParseFlags(append(args, "--secure", "--certs", certs, "--advertised-addr", "localhost", "--node-id", "1", "--raft-addr", "127.0.0.1:9192", "--peers", "2@localhost:9193", "--bootstrap")); err != nil {
			t.Fatal(err)
		}
		return c.plan(o)
	}
	p, err := plan()
	if err != nil || p.cluster.TLS == nil || p.cluster.TLS.Optional() {
		t.Fatalf("%+v, %v", p, err)
	}
	if _, err = plan("--cluster-tls-optional"); !cli.IsUsage(err) || !strings.Contains(err.Error(), "contradict") {
		t.Errorf("optional TLS: %v", err)
	}
	if err := os.Remove(filepath.Join(certs, "localhost.cluster.pem")); err != nil {
		t.Fatal(err)
	}
	if _, err = plan(); !cli.IsUsage(err) || !strings.Contains(err.Error(), "*.cluster.pem") {
		t.Errorf("no certificate for the cluster port: %v", err)
	}
}

func TestSecureKeepsItsOwnSuperUserFromTokens(t *testing.T) {
	certs := certificates(t, "kafka.example.com")
	for text, want := range map[string][]string{
		"":                       {"admin"},
		reservedNames + "=ops":   {"ops", "admin"},
		"super.users=User:admin": nil,
	} {
		p, err := planOf(t, "--secure", "--certs", certs, "--config", file(t, text))
		if err != nil {
			t.Fatal(err)
		}
		if got := p.config.ForListener(Protected).List(reservedNames); !slices.Equal(got, want) {
			t.Errorf("%q: reserved names %q, want %q", text, got, want)
		}
		if got := p.config.ForListener(Protected).List(reservedLocal); slices.Contains(got, "admin") != (want != nil) {
			t.Errorf("%q: names reserved from Kerberos %q", text, got)
		}
	}
}

func TestTheTemplateOfANodeNeedsOnlyCertificates(t *testing.T) {
	for line := range strings.Lines(string(must.Get(os.ReadFile("../../systemd/node.env.example")))) {
		if name, value, _ := strings.Cut(strings.TrimSpace(line), "="); strings.HasPrefix(name, cli.EnvironmentPrefix) {
			t.Setenv(name, value)
		}
	}
	args := []string{"raft-cluster", "--node-id", "1", "--data-dir", t.TempDir(), "--certs", certificates(t, "node1.example")}
	if c := must.Get(clusterPlanOf(t, args...)).cluster; c.TLS == nil || c.AdvertisedAddr != "node1.example:9192" {
		t.Errorf("%+v", c)
	}
	if _, err := clusterPlanOf(t, append(args, "--cluster-secret-file", "missing")...); !strings.Contains(fmt.Sprint(err), "needs no secret") {
		t.Errorf("with the secret of an older template: %v", err)
	}
}
