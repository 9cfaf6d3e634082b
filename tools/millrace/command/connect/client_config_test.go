package connect

import (
	"strings"
	"testing"

	"millrace/tools/millrace/cli"
)

func TestMistakesInClientSettingsAreNamed(t *testing.T) {
	for _, c := range []struct{ lines, want string }{
		{"security.protocol=SASL", "write PLAINTEXT, SSL"},
		{"security.protocol=SASL_SSL", "sasl.mechanism is missing"},
		{"security.protocol=SASL_SSL\nsasl.mechanism=GSSAPI\n" + login("x"), "GSSAPI needs com.sun.security.auth.module.Krb5LoginModule"},
		{"security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nsasl.jaas.config=x required;", "username="},
		{"security.protocol=SASL_PLAINTEXT\nsasl.mechansim=PLAIN", "did you mean sasl.mechanism"},
		{login("x"), "security.protocol PLAINTEXT does not use SASL"},
		{"security.protocol=SSL\nssl.truststore.location=/nowhere", "/nowhere"},
		{"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER", "sasl.oauthbearer.token.endpoint.url"},
	} {
		if _, _, err := ReadClientSettings(CommandConfigFlag, settingsFile(t, c.lines)); !cli.IsUsage(err) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q: %v", c.lines, err)
		}
	}
	if _, _, err := ReadClientSettings(CommandConfigFlag, settingsFile(t, "client.id=x", "acks=all", "linger.ms=5", "security.providers=a.B")); err != nil {
		t.Errorf("settings of producers: %v", err)
	}
}

func TestMistakesInClientSettingsShowNoSecret(t *testing.T) {
	const plain = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config=a.B required "
	for lines, want := range map[string]string{
		plain + `username="a" password=“correct horse”;`:                                 "character 36 is a typographic quote",
		plain + "username=\"a\"\u00a0password=\"horse\";":                                "character 26 is a no-break",
		"security.protocol=SSL\\\nssl.key.password=horse":                                "write PLAINTEXT",
		"security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\\\nssl.key.password=horse":     "write one of",
		"security.protocol=SSL\nssl.keystore.location=-----BEGIN PRIVATE KEY----- horse": "belongs into ssl.keystore.key",
	} {
		_, _, err := ReadClientSettings(CommandConfigFlag, settingsFile(t, lines))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(strings.ToLower(err.Error()), "horse") {
			t.Errorf("%q: %v; want %s", lines, err, want)
		}
	}
}
