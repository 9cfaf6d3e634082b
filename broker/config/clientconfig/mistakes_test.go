package clientconfig

import (
	"errors"
	"io"
	"strings"
	"testing"

	"millrace/broker/config"
)

func settingsOf(t *testing.T, text string) (*Settings, error) {
	t.Helper()
	values, err := config.ReadProperties(strings.NewReader(text), "client.properties")
	if err != nil {
		t.Fatal(err)
	}
	return New(values)
}

const plainLogin = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config=a.B required username=\"a\" password=\"horse # 1\";\n"

func TestRefusalsNameTheFormatOfAFile(t *testing.T) {
	for text, want := range map[string]string{
		"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=a\nsasl.password=horse": "librdkafka's format (sasl.password, sasl.username), but Java's format is read: write sasl.jaas.config instead",
		"security.protocol=sasl_ssl\nsasl.mechanisms=PLAIN":                                            "librdkafka's format (sasl.mechanisms)",
		`security.protocol="SASL_PLAINTEXT"`:                                                           "the quotes around the value of security.protocol",
		"security.protocol=SSL # production":                                                           "a comment after the value of security.protocol",
		"security.protocol=SASL_SSL\nsasl.mechanism='PLAIN',":                                          "the quotes around the value of sasl.mechanism",
		"security.protocol=SSL\nssl.truststore.location=\"/etc/ca.pem\"":                               "the quotes around the value of ssl.truststore.location",
		plainLogin + "sasl.jaas.config='a.B required username=\"a\" password=\"horse\";'":              "the quotes around the value of sasl.jaas.config",
		"security.protocol=SASL_SSL\nconsumer.sasl.mechanism=PLAIN":                                    "the key consumer.sasl.mechanism is not read: write sasl.mechanism=VALUE",
	} {
		if _, err := settingsOf(t, text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "horse") {
			t.Errorf("%q: %v; want %s", text, err, want)
		}
	}
}

// These files may work, so their oddities are named only when the connection fails.
func TestFailedConnectionsNameTheFormatOfAFile(t *testing.T) {
	for text, want := range map[string]string{
		"security.protocol=SSL\nssl.ca.location=ca.pem":  "librdkafka's format (ssl.ca.location), but Java's format is read: write ssl.truststore.location",
		"{\n\"security.protocol\": \"SASL_SSL\",\n}":     `the key "security.protocol" is not read`,
		"KAFKA_SECURITY_PROTOCOL=SASL_SSL":               "the key KAFKA_SECURITY_PROTOCOL is not read",
		"export SECURITY_PROTOCOL=SASL_SSL":              `lines that begin with "export"`,
		plainLogin + "sasl.username=a\nsasl.password=pw": "",
	} {
		s, err := settingsOf(t, text)
		if err != nil {
			t.Fatalf("%q: %v", text, err)
		}
		err = s.Explain(t.Context(), nil, "--command-config", io.ErrNoProgress)
		if _, said, _ := strings.Cut(err.Error(), "; "); !errors.Is(err, ErrNoBroker) || !strings.Contains(said, want) || want == "" && said != "" {
			t.Errorf("%q: %v; want %s", text, err, want)
		}
	}
}

func TestNamesOfLibrdkafkaAreNoTypingMistakes(t *testing.T) {
	for _, name := range strings.Fields(`sasl.mechanisms sasl.username sasl.password sasl.kerberos.keytab sasl.kerberos.principal sasl.kerberos.kinit.cmd
		sasl.oauthbearer.client.id sasl.oauthbearer.client.secret sasl.oauthbearer.config sasl.oauthbearer.extensions sasl.oauthbearer.method
		sasl.oauthbearer.grant.type sasl.oauthbearer.sub.claim.name sasl.oauthbearer.assertion.file sasl.oauthbearer.assertion.claim.aud
		ssl.ca.location ssl.ca.pem ssl.ca.certificate.stores ssl.certificate.location ssl.certificate.pem ssl.key.location ssl.key.pem
		ssl.crl.location ssl.curves.list ssl.sigalgs.list ssl.engine.id ssl.engine.location ssl.providers`) {
		if s, err := settingsOf(t, plainLogin+name+"=SCRAM-SHA-256"); err != nil || s.SASL.Name() != "PLAIN" {
			t.Errorf("%s: %v", name, err)
		}
	}
	for text, want := range map[string]string{
		"security.protocol=SASL_SSL\nsasl.mechanisms=PLAIN":                     "sasl.mechanism is missing",
		"security.protocol=SSL\nssl.certificate.location=a\nssl.key.location=b": "would connect as ANONYMOUS; the file is in librdkafka's format",
		plainLogin + "sasl.mechanims=PLAIN":                                     "did you mean sasl.mechanism?",
	} {
		if _, err := settingsOf(t, text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v; want %s", text, err, want)
		}
	}
}
