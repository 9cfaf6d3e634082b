package compat

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The commands of the manual, and then what users do: one that may write, one that may read, one that may neither.
func TestSecuredBrokerGivesEachUserItsRights(t *testing.T) {
	s := newSecured(t)
	alice, bob := s.user("alice"), s.user("bob")
	s.here("acl", "allow", "alice", "--produce", "orders")
	s.here("acl", "allow", "bob", "--consume", "orders", "--group", "billing")
	s.here("quota", "set", "--user", "alice", "--produce", "10MB")

	file := s.clientFile("alice", alice, "SCRAM-SHA-256")
	millrace(t, "produce", "orders", "first", "second", "-b", s.addr, "--command-config", file)
	if out, err := tryMillrace(t, "produce", "payments", "x", "-b", s.addr, "--command-config", file, "--timeout", "5"); err == nil || !strings.Contains(err.Error(), "TOPIC_AUTHORIZATION_FAILED") {
		t.Errorf("alice writes elsewhere: %v %s", err, out)
	}
	reads := s.clientFile("bob", bob, "SCRAM-SHA-512")
	if out := millrace(t, "consume", "orders", "--group", "billing", "--from", "start", "-n", "2", "-b", s.addr, "--command-config", reads); out != "first\nsecond\n" {
		t.Errorf("bob reads %q", out)
	}
	if _, err := tryMillrace(t, "consume", "orders", "--group", "other", "--from", "start", "-n", "1", "-b", s.addr, "--command-config", reads, "--timeout", "5"); err == nil || !strings.Contains(err.Error(), "GROUP_AUTHORIZATION_FAILED") {
		t.Errorf("bob reads in another group: %v", err)
	}
	for name, c := range map[string]struct{ file, want string }{
		"a wrong password": {s.clientFile("alice", "guess", "SCRAM-SHA-512"), "the user name or password is wrong"},
		"no such user":     {s.clientFile("carol", "guess", "SCRAM-SHA-256"), "the user name or password is wrong"},
		"PLAIN":            {s.clientFile("alice", alice, "PLAIN"), "sasl.mechanism"},
		"no TLS":           {"", "uses TLS"},
	} {
		args := []string{"topic", "list", "-b", s.addr}
		if c.file != "" {
			args = append(args, "--command-config", c.file)
		}
		if _, err := tryMillrace(t, args...); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v", name, err)
		}
	}

	// Whoever is deleted is gone at once, also from connections that are open.
	client, err := kgo.NewClient(append(s.login("alice", alice), kgo.SeedBrokers(s.addr), kgo.DefaultProduceTopic("orders"), kgo.RecordRetries(0), kgo.RetryTimeout(0))...)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if err := client.ProduceSync(t.Context(), kgo.StringRecord("third")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	s.here("user", "delete", "alice")
	if err := client.Ping(t.Context()); err == nil { // the connection for requests is another one than that for records
		err = client.ProduceSync(t.Context(), kgo.StringRecord("fourth")).FirstErr()
		if err == nil || !errors.Is(err, kerr.SaslAuthenticationFailed) && !strings.Contains(err.Error(), "EOF") {
			t.Errorf("a deleted user writes: %v", err)
		}
	}
}

func TestSASLWithoutAnAuthorizerRestrictsTheAdminAddress(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "server.properties")
	if err := os.WriteFile(file, []byte("listeners=SASL_PLAINTEXT://"+freeAddress(t)+"\nsasl.enabled.mechanisms=SCRAM-SHA-512\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	s := newServerWith(t, "--config", file)
	for path, want := range map[string]int{
		"/readyz": http.StatusOK, "/metrics": http.StatusOK,
		"/metrics/partitions": http.StatusForbidden, "/cluster": http.StatusForbidden, "/debug/pprof/": http.StatusForbidden, "/page/topics": http.StatusForbidden,
	} {
		resp, err := http.Get("http://" + s.admin + path)
		if err != nil {
			t.Fatal(err)
		}
		if resp.Body.Close(); resp.StatusCode != want {
			t.Errorf("%s: %s, want %d", path, resp.Status, want)
		}
	}
}

// A refusal for a missing right names a command that gives it: typed by an administrator, it lets the user go on.
func TestRefusalsNameTheRuleThatIsMissing(t *testing.T) {
	t.Parallel()
	s := newSecured(t)
	admin, alice := s.clientFile("admin", s.user("admin"), "SCRAM-SHA-512"), s.clientFile("alice", s.user("alice"), "SCRAM-SHA-512")
	millrace(t, "topic", "create", "orders", "ledger", "-b", s.addr, "--command-config", admin)
	millrace(t, "produce", "orders", "first", "-b", s.addr, "--command-config", admin)
	for _, c := range []struct{ command, lacks, rule string }{
		{"produce payments x", "WRITE on topic payments", "--produce payments"},
		{"consume orders -o start -n 1", "READ on topic orders", "--topic orders --operation read"},
		{"consume orders -g billing -o start -n 1", "READ on group billing", "--group billing --operation read"},
		{"consume ledger -g audit -o start -e", "READ on topic ledger", "--consume ledger --group audit"},
		{"topic create invoices", "CREATE on topic invoices", "--topic invoices --operation create"},
		{"topic add-partitions orders -p 2", "ALTER on topic orders", "--topic orders --operation alter"},
		{"topic trim orders:0 --before end", "DELETE on topic orders", "--topic orders --operation delete"},
		{"topic reassign orders", "DESCRIBE on the cluster", "--cluster --operation describe"},
		{"group describe reports", "DESCRIBE on group reports", "--group reports --operation describe"},
		{"group delete billing", "DELETE on group billing", "--group billing --operation delete"},
		{"txn describe transfer", "DESCRIBE on transactional id transfer", "--transactional-id transfer --operation describe"},
		{"config describe topic:orders", "DESCRIBE_CONFIGS on topic orders", "--topic orders --operation describe_configs"},
		{"config set broker log.retention.hours=24", "ALTER_CONFIGS on the cluster", "--cluster --operation alter_configs"},
		{"quota set --user bob --produce 1MB", "", ""}, // the same right
		{"acl allow bob --produce orders", "ALTER on the cluster", "--cluster --operation alter"},
		{"user add bob", "", ""},
	} {
		command := append(strings.Fields(c.command), "-b", s.addr, "--command-config", alice, "--timeout", "10")
		if c.lacks != "" {
			_, err := tryMillrace(t, command...)
			want := "millrace: alice lacks the permission " + c.lacks + " ("
			if err == nil || strings.Count(err.Error(), "lacks the permission") != 1 || !strings.Contains(err.Error(), want) || !strings.HasSuffix(err.Error(), "; this command grants it: millrace acl allow alice "+c.rule+"\n") {
				t.Errorf("%s: %v", c.command, err)
				continue
			}
			s.here(append([]string{"acl", "allow", "alice"}, strings.Fields(c.rule)...)...)
		}
		if _, err := tryMillrace(t, command...); err != nil && strings.Contains(err.Error(), "AUTHORIZATION_FAILED") {
			t.Errorf("%s, with the rule: %v", c.command, err)
		}
	}
}

// Java clients log in again before their session ends (KIP-368), and their connections stay.
func TestJavaClientsLogInAgain(t *testing.T) {
	t.Parallel()
	jvm := java(t)
	s := newSecured(t, "--config", "testdata/short-sessions.properties")
	password := s.user("admin")
	source, err := filepath.Abs("java/Reauthentication.java")
	if err != nil {
		t.Fatal(err)
	}
	file := s.clientFile("admin", password, "SCRAM-SHA-512", "bootstrap.servers="+s.addr, "ssl.truststore.type=PEM", "ssl.truststore.location="+filepath.Join(s.certs, "ca.pem"))
	t.Log(Run(t, javaRun, nil, "", "java", append(jvm, source, file, Topic("sessions"), "3")...))
}

// The kcat of distributions has a librdkafka before 2.6.1, whose SCRAM neither this broker nor Kafka 4 takes: it uses PLAIN.
func TestKcatOverSaslSSL(t *testing.T) {
	need(t, "kcat")
	s := newSecured(t, "--config", "testdata/plain-logins.properties")
	password := s.user("admin") // the super user needs no rule
	topic := Topic("secured")
	access := []string{
		"-b", s.addr, "-X", "security.protocol=SASL_SSL", "-X", "ssl.ca.location=" + filepath.Join(s.certs, "ca.pem"), "-X", "sasl.mechanism=PLAIN",
		"-X", "sasl.username=admin", "-X", "sasl.password=" + password,
	}
	in := strings.Repeat("a line of text\n", 2000)
	Run(t, shortRun, strings.NewReader(in), "", "kcat", append(access, "-P", "-t", topic, "-p0", "-z", "lz4")...)
	if out := Run(t, shortRun, nil, "", "kcat", append(access, "-C", "-q", "-t", topic, "-o", "beginning", "-e")...); out != in {
		t.Errorf("%d bytes went in, %d came out", len(in), len(out))
	}
}

// Kafka's own tools administer a protected broker, with trust stores of every form.
func TestKafkaToolsOverSaslSSL(t *testing.T) {
	t.Parallel()
	jvm := java(t)
	need(t, "keytool")
	s := newSecured(t)
	password := s.user("admin")
	ca, stores := filepath.Join(s.certs, "ca.pem"), t.TempDir()
	for _, kind := range []string{"JKS", "PKCS12"} {
		Run(t, shortRun, nil, "", "keytool", "-importcert", "-noprompt", "-alias", "millrace", "-file", ca, "-keystore", filepath.Join(stores, kind), "-storetype", kind, "-storepass", "changeit")
	}
	store := func(kind string) []string {
		return []string{"ssl.truststore.type=" + kind, "ssl.truststore.location=" + filepath.Join(stores, kind), "ssl.truststore.password=changeit"}
	}
	admin := s.clientFile("admin", password, "SCRAM-SHA-512")
	jks, pkcs12 := s.clientFile("admin", password, "SCRAM-SHA-256", store("JKS")...), s.clientFile("admin", password, "SCRAM-SHA-512", store("PKCS12")...)
	carol := s.clientFile("carol", "carol-secret", "SCRAM-SHA-256")
	const (
		configs = "kafka.admin.ConfigCommand"
		acls    = "org.apache.kafka.tools.AclCommand"
		produce = "org.apache.kafka.tools.ConsoleProducer"
		consume = "org.apache.kafka.tools.consumer.ConsoleConsumer"
	)
	steps := []struct {
		want string
		args []string
	}{
		{"Completed updating config for user carol", []string{configs, "--command-config", admin, "--alter", "--entity-type", "users", "--entity-name", "carol", "--add-config", "SCRAM-SHA-256=[iterations=8192,password=carol-secret],SCRAM-SHA-512=[password=carol-secret]"}},
		{"SCRAM-SHA-256=iterations=8192", []string{configs, "--command-config", jks, "--describe", "--entity-type", "users", "--entity-name", "carol"}},
		{"Completed updating config for user carol", []string{configs, "--command-config", pkcs12, "--alter", "--entity-type", "users", "--entity-name", "carol", "--add-config", "producer_byte_rate=1048576"}},
		{"producer_byte_rate=1048576", []string{configs, "--command-config", pkcs12, "--describe", "--entity-type", "users", "--entity-name", "carol"}},
		{"Completed updating config", []string{configs, "--command-config", admin, "--alter", "--entity-type", "ips", "--entity-name", "192.0.2.1", "--add-config", "connection_creation_rate=5"}},
		{"operation=WRITE, permissionType=ALLOW", []string{acls, "--command-config", admin, "--add", "--allow-principal", "User:carol", "--producer", "--topic", "java-", "--resource-pattern-type", "prefixed"}},
		{"operation=READ, permissionType=ALLOW", []string{acls, "--command-config", jks, "--add", "--allow-principal", "User:carol", "--consumer", "--topic", "java-orders", "--group", "java"}},
		{"java-", []string{acls, "--command-config", admin, "--list", "--principal", "User:carol"}},
		{"", []string{produce, "--command-config", carol, "--topic", "java-orders", "<one|two|"}},
		{"one\ntwo\n", []string{consume, "--command-config", carol, "--topic", "java-orders", "--group", "java", "--from-beginning", "--max-messages", "2", "--timeout-ms", "20000"}},
		{"Not authorized to access topics: [payments]", []string{produce, "--command-config", carol, "--topic", "payments", "<x|"}},
		{"Completed updating config", []string{configs, "--command-config", admin, "--alter", "--entity-type", "users", "--entity-name", "carol", "--delete-config", "SCRAM-SHA-256,SCRAM-SHA-512"}},
		{"Authentication failed", []string{acls, "--command-config", carol, "--list"}},
	}
	var lines []string
	for _, step := range steps {
		lines = append(lines, strings.Join(append(step.args, "--bootstrap-server", s.addr), "\t"))
	}
	list := filepath.Join(t.TempDir(), "steps")
	if err := os.WriteFile(list, []byte(strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	source, err := filepath.Abs("java/Tools.java")
	if err != nil {
		t.Fatal(err)
	}
	out := Run(t, javaRun, nil, "", "java", append(jvm, source, list)...)
	parts := strings.Split(out, "== ")
	if len(parts) != len(steps)+1 {
		t.Fatalf("%d of %d programs ran:\n%s", len(parts)-1, len(steps), out)
	}
	for i, step := range steps {
		_, printed, _ := strings.Cut(parts[i], "\n") // behind the end of the one before
		if i == 0 {
			printed = parts[0]
		}
		if !strings.Contains(printed, step.want) {
			t.Errorf("%s\nprinted no %q:\n%s", strings.Join(step.args, " "), step.want, tail([]byte(printed), 4<<10))
		}
	}
}

// A file of a protected Kafka means the same here: stores of every form, one for each listener.
func TestKeyStoresOfKafkaBrokers(t *testing.T) {
	need(t, "kcat", "openssl", "keytool")
	dir := t.TempDir()
	millrace(t, "cert", "create", "--host", "localhost", "--certs", dir)
	pem, pkcs12, jks := filepath.Join(dir, "localhost.pem"), filepath.Join(dir, "server.p12"), filepath.Join(dir, "server.jks")
	Run(t, shortRun, nil, "", "openssl", "pkcs12", "-export", "-in", pem, "-inkey", pem, "-name", "kafka", "-passout", "pass:changeit", "-out", pkcs12)
	Run(t, shortRun, nil, "", "keytool", "-importkeystore", "-noprompt", "-srckeystore", pkcs12, "-srcstoretype", "PKCS12", "-srcstorepass", "changeit", "-destkeystore", jks, "-deststoretype", "JKS", "-deststorepass", "changeit")
	names := []string{"PEM", "PKCS12", "JKS"}
	var ports, listeners, protocols []string
	for _, name := range names {
		_, port, _ := strings.Cut(freeAddress(t), ":")
		ports, listeners, protocols = append(ports, port), append(listeners, name+"://127.0.0.1:"+port), append(protocols, name+":SSL")
	}
	file := filepath.Join(dir, "server.properties")
	text := strings.Join([]string{
		"listeners=" + strings.Join(listeners, ","),
		"advertised.listeners=" + strings.ReplaceAll(strings.Join(listeners, ","), "127.0.0.1", "localhost"),
		"listener.security.protocol.map=" + strings.Join(protocols, ","),
		"ssl.keystore.location=" + pkcs12, "ssl.keystore.password=changeit",
		"listener.name.jks.ssl.keystore.location=" + jks, "listener.name.jks.ssl.key.password=changeit",
		"listener.name.pem.ssl.keystore.location=" + pem, "listener.name.pem.ssl.keystore.type=PEM",
	}, "\n")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	newServerWith(t, "--config", file)
	for i, name := range names {
		if out := Run(t, shortRun, nil, "", "kcat", "-L", "-b", "localhost:"+ports[i], "-X", "security.protocol=SSL", "-X", "ssl.ca.location="+filepath.Join(dir, "ca.pem")); !strings.Contains(out, "broker 1 at localhost:"+ports[i]) {
			t.Errorf("%s: %s", name, out)
		}
	}
}
