package compat

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// secured is a broker that is secured with the commands from the manual. Clients connect to localhost.
type secured struct {
	*server
	certs string
}

func newSecured(t testing.TB, args ...string) *secured {
	t.Helper()
	certs := filepath.Join(t.TempDir(), "certs")
	millrace(t, "cert", "create", "--host", "localhost", "--certs", certs)
	s := &secured{newServer(t, append([]string{"--secure", "--certs", certs, "--advertised-addr", "localhost"}, args...)...), certs}
	_, port, _ := strings.Cut(s.addr, ":")
	s.addr = "localhost:" + port
	return s
}

// millrace runs a command of the binary and returns its stdout.
func millrace(t testing.TB, args ...string) string {
	t.Helper()
	out, err := tryMillrace(t, args...)
	if err != nil {
		t.Fatalf("millrace %s: %v", strings.Join(args, " "), err)
	}
	return out
}

func tryMillrace(t testing.TB, args ...string) (string, error) {
	t.Helper()
	var out, remarks bytes.Buffer
	cmd := exec.CommandContext(t.Context(), binary(t), args...)
	cmd.Stdout, cmd.Stderr = &out, &remarks
	if err := cmd.Run(); err != nil {
		return out.String(), fmt.Errorf("%w: %s", err, remarks.String())
	}
	return out.String(), nil
}

// here runs a command on the broker's machine, where it needs no login.
func (s *secured) here(args ...string) string {
	s.t.Helper()
	return millrace(s.t, append(args, "--data-dir", filepath.Join(s.dir, "data"))...)
}

// user adds a user and returns the password.
func (s *secured) user(name string) string {
	s.t.Helper()
	return strings.TrimSpace(s.here("user", "add", name))
}

// clientFile writes a client's properties file, for --command-config and Java. trust replaces the settings of the trust
// store.
func (s *secured) clientFile(user, password, mechanism string, trust ...string) string {
	s.t.Helper()
	if len(trust) == 0 {
		trust = []string{"ssl.truststore.type=PEM", "ssl.truststore.location=" + filepath.Join(s.certs, "ca.pem")}
	}
	module := "scram.ScramLoginModule"
	if mechanism == "PLAIN" {
		module = "plain.PlainLoginModule"
	}
	lines := append(trust, "security.protocol=SASL_SSL", "sasl.mechanism="+mechanism,
		fmt.Sprintf("sasl.jaas.config=org.apache.kafka.common.security.%s required username=%q password=%q;", module, user, password))
	name := filepath.Join(s.t.TempDir(), "client.properties")
	if err := os.WriteFile(name, []byte(strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
		s.t.Fatal(err)
	}
	return name
}

// login returns the options for a franz-go client to log in.
func (s *secured) login(user, password string) []kgo.Opt {
	return []kgo.Opt{kgo.DialTLSConfig(s.tls()), kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha512Mechanism())}
}

// tls returns a configuration that trusts the broker's CA.
func (s *secured) tls() *tls.Config {
	s.t.Helper()
	ca, err := os.ReadFile(filepath.Join(s.certs, "ca.pem"))
	if err != nil {
		s.t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	return &tls.Config{RootCAs: roots}
}
