package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"millrace/broker/security/auth"
)

func TestListenersNeedALoginThatChecksClients(t *testing.T) {
	const tokens = "\nsasl.oauthbearer.jwks.endpoint.url=https://a/keys\nsasl.oauthbearer.expected.issuer=https://a\nsasl.oauthbearer.expected.audience=kafka"
	for text, want := range map[string]string{
		"":                                     "f:1: listeners: SASL_PLAINTEXT has SASL_PLAINTEXT, and its default mechanism, GSSAPI, needs a keytab",
		"sasl.enabled.mechanisms=GSSAPI,PLAIN": "f:2: sasl.enabled.mechanisms: GSSAPI on listener SASL_PLAINTEXT needs a keytab",
		"sasl.enabled.mechanisms=scram":        "f:2: sasl.enabled.mechanisms: scram is not one of PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER",
		"sasl.enabled.mechanisms=":             "names no mechanism",
		"sasl.enabled.mechanisms=PLAIN\nlistener.name.sasl_plaintext.sasl.enabled.mechanisms=GSSAPI":                                  "f:3: listener.name.sasl_plaintext.sasl.enabled.mechanisms: GSSAPI",
		"sasl.enabled.mechanisms=OAUTHBEARER":                                                                                         "needs sasl.oauthbearer.jwks.endpoint.url",
		"sasl.enabled.mechanisms=OAUTHBEARER" + strings.Replace(tokens, "expected.issuer", "scope.claim.name", 1):                     "needs sasl.oauthbearer.expected.issuer",
		"sasl.enabled.mechanisms=OAUTHBEARER" + strings.Replace(tokens, "=kafka", "=", 1):                                             "needs sasl.oauthbearer.expected.audience",
		"sasl.enabled.mechanisms=OAUTHBEARER" + strings.Replace(tokens, "https://a/keys", "file://keys", 1):                           "f:3: sasl.oauthbearer.jwks.endpoint.url: file://keys is neither an https URL",
		"sasl.enabled.mechanisms=OAUTHBEARER,PLAIN,SCRAM-SHA-256,SCRAM-SHA-512" + tokens:                                              "",
		"sasl.enabled.mechanisms=OAUTHBEARER" + strings.ReplaceAll(tokens, "sasl.", "listener.name.sasl_plaintext.oauthbearer.sasl."): "",
	} {
		f := parse(t, "listeners=SASL_PLAINTEXT://:9092\n"+text)
		_, err := New(f.Values)
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(f.Locate(err).Error(), want)) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}

func TestLoginSettingsOfKafkaFiles(t *testing.T) {
	for text, want := range map[string]string{
		"sasl.server.callback.handler.class=com.example.LDAP":                                              "f:1: Invalid value com.example.LDAP for configuration sasl.server.callback.handler.class: No Java class can be loaded",
		"listener.name.a.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule x": "f:1: Invalid value [hidden] for configuration listener.name.a.plain.sasl.jaas.config: JAAS",
		"ssl.principal.mapping.rules=RULE:a":                                                               "write RULE:pattern/replacement/",
		"listener.name.a.oauthbearer.sasl.server.callback.handler.class=org.apache.kafka.common.security.oauthbearer.secured.OAuthBearerValidatorCallbackHandler": "",
		"sasl.mechanism.inter.broker.protocol=PLAIN\nsasl.kerberos.service.name=kafka":                                                                            "",
		`listener.name.a.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="a b";`:                               "",
	} {
		f, err := Parse(strings.NewReader(text), "f")
		if want == "" && (err != nil || len(f.Warnings) > 0) || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: %v, %+v, want %q", text, err, f, want)
		}
	}
}

func TestLoginModulesOfPluginsGetAWarning(t *testing.T) {
	const ldap, plain = "com.example.LdapLoginModule required;", "org.apache.kafka.common.security.plain.PlainLoginModule required;"
	for text, want := range map[string]string{ldap: auth.PluginWarning, plain: ""} {
		path := filepath.Join(t.TempDir(), "jaas.conf")
		if err := os.WriteFile(path, []byte("KafkaServer { "+text+" };"), 0o600); err != nil {
			t.Fatal(err)
		}
		for name, value := range map[string]string{jaasLine: text, jaasFile: path} {
			scope := mustNew(t, map[string]string{name: value}).ForListener("SASL_SSL").ForMechanism(auth.Plain)
			if m, _, err := scope.LoginModule(auth.Plain); err != nil || m.Warning != want {
				t.Errorf("%s with %s: warning %q, %v", name, text, m.Warning, err)
			}
		}
	}
}
