package main

import (
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"millrace/internal/testkit/must"
	"millrace/tools/millrace/authority"
	"millrace/tools/millrace/command/connect"
)

const scramModule = "org.apache.kafka.common.security.scram.ScramLoginModule"

// settingsFile writes a file for --command-config.
func settingsFile(t *testing.T, lines ...string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "client.properties")
	if err := os.WriteFile(name, []byte(strings.Join(lines, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func login(password string) string {
	return fmt.Sprintf(`sasl.jaas.config=%s required username="admin" password="%s";`, scramModule, password)
}

// securedBroker is a fake that wants a login over TLS. certs has the files of its CA.
func securedBroker(t *testing.T, opts ...kfake.Opt) (s shell, certs string) {
	t.Helper()
	certs = t.TempDir()
	file, _, err := authority.New(certs, time.Now(), time.Hour).Node([]string{"kafka.example.com"})
	if err != nil {
		t.Fatal(err)
	}
	pair, err := tls.LoadX509KeyPair(filepath.Join(certs, file), filepath.Join(certs, file))
	if err != nil {
		t.Fatal(err)
	}
	c, err := kfake.NewCluster(append(opts, kfake.NumBrokers(1), kfake.EnableSASL(), kfake.Superuser("SCRAM-SHA-512", "admin", "secret"), kfake.TLS(&tls.Config{Certificates: []tls.Certificate{pair}}))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return shell{t, strings.Join(c.ListenAddrs(), ",")}, certs
}

func TestCommandsLogInOverTLS(t *testing.T) {
	s, certs := securedBroker(t)
	trust := "ssl.truststore.location=" + filepath.Join(certs, "ca.pem")
	file := settingsFile(t, "security.protocol=SASL_SSL", "sasl.mechanism=SCRAM-SHA-512", login("secret"), trust, "ssl.truststore.type=PEM")
	s.run("topic", "create", "a", "-r", "1", "-p", "1", "--command-config", file)
	s.run("produce", "a", "one", "two", "--command-config", file)
	if got := s.run("consume", "a", "--from-beginning", "--exit-at-end", "--command-config", file); got != "one\ntwo\n" {
		t.Errorf("consumed %q", got)
	}
	s.run("bench", "--duration", "0.2", "--warmup", "0", "--concurrency", "2", "-r", "1", "--progress", "0", "--command-config", file)

	other := t.TempDir()
	if _, err := authority.New(other, time.Now(), time.Hour).Client("x"); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		lines []string
		want  string
	}{
		"a wrong password":  {[]string{"security.protocol=SASL_SSL", "sasl.mechanism=SCRAM-SHA-512", login("guess"), trust}, "password right"},
		"an unknown CA":     {[]string{"security.protocol=SASL_SSL", "sasl.mechanism=SCRAM-SHA-512", login("secret"), "ssl.truststore.location=" + filepath.Join(other, "ca.pem")}, "does not trust"},
		"no TLS":            {[]string{"security.protocol=SASL_PLAINTEXT", "sasl.mechanism=SCRAM-SHA-512", login("secret")}, "uses TLS"},
		"no credentials":    {[]string{"security.protocol=SSL", trust}, "requires authentication"},
		"another mechanism": {[]string{"security.protocol=SASL_SSL", "sasl.mechanism=SCRAM-SHA-256", login("secret"), trust}, "password right"},
	} {
		_, _, err := s.try("", "topic", "list", "--command-config", settingsFile(t, c.lines...))
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "guess") {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, _, err := s.try("", "topic", "list"); err == nil || !strings.Contains(err.Error(), "uses TLS") || !strings.Contains(err.Error(), "--command-config") {
		t.Errorf("without a configuration: %v", err)
	}
	if _, _, err := (shell{t, closing(t)}).try("", "topic", "list", "--command-config", file); err == nil || !strings.Contains(err.Error(), "does not use TLS") {
		t.Errorf("TLS with a plain port: %v", err)
	}
}

// closing is an address that closes each connection, as a broker does with what is no request.
func closing(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			_, _ = c.Read(make([]byte, 1))
			_ = c.Close()
		}
	}()
	return l.Addr().String()
}

func TestTheMachinesClientFileServesOnlyCommandsThatNameNoBroker(t *testing.T) {
	own, other := newShell(t), newShell(t)
	own.run("topic", "create", "own")
	connect.MachineClientFile = filepath.Join(t.TempDir(), "client.properties")
	t.Cleanup(func() { connect.MachineClientFile = connect.PackagedClientFile })
	must.OK(t, os.WriteFile(connect.MachineClientFile, []byte("bootstrap.servers="+own.seeds), 0o600))
	var out strings.Builder
	root := newRootCommand()
	root.SetOut(&out)
	if _, err := execute(t.Context(), root, []string{"topic", "list"}); err != nil || !strings.Contains(out.String(), "own") {
		t.Errorf("%v: %s", err, &out)
	}
	must.OK(t, os.WriteFile(connect.MachineClientFile, []byte("security.protocol=SSL"), 0o600))
	other.run("topic", "list")
}
