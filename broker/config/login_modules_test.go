package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"millrace/broker/security/auth"
)

func TestLoginModulesOfLinesAndFiles(t *testing.T) {
	const kerberos, plain = "com.sun.security.auth.module.Krb5LoginModule required keyTab=k ", "org.apache.kafka.common.security.plain.PlainLoginModule required "
	path := filepath.Join(t.TempDir(), "jaas.conf")
	text := "\ufeffKafkaServer{\r\n" + plain + "user_a=b;\r\n" + kerberos + "principal=all; // comment\r\n};\r\n" +
		"b.KafkaServer {" + kerberos + "principal=b;};\nd.KafkaServer {" + kerberos + `principal="${name}";};`
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	b := mustNew(t, map[string]string{jaasFile: path, jaasLine: plain + "user_line=x;", "listener.name.c.gssapi." + jaasLine: kerberos + "principal=c;"})
	for listener, want := range map[string]string{"A": "all", "B": "b", "C": "c", "D": ""} {
		if k, err := b.ForListener(listener).ForMechanism(auth.GSSAPI).Kerberos(); k.Principal != want || (err != nil) != (want == "") {
			t.Errorf("listener %s: %+v, %v", listener, k, err)
		}
	}
	for conf, want := range map[*Broker]string{b: "line", b.Without(jaasLine): "a"} {
		if m, _, err := conf.ForListener("A").ForMechanism(auth.Plain).LoginModule(auth.Plain); len(m.Users()) != 1 || m.Users()[want] == "" {
			t.Errorf("users %v, %v; want %s", m.Users(), err, want)
		}
	}
}

func TestMistakesInKerberosSettingsCountOnlyWithGSSAPI(t *testing.T) {
	const listener = "listeners=SASL_PLAINTEXT://:9092\nsasl.jaas.config=com.sun.security.auth.module.Krb5LoginModule required keyTab=k principal=p;\n"
	if err := start(listener); err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{localRules + "=RULE:x", localRules + "=${env:X}", localRules + "=", "sasl.kerberos.principal.to.local.rule=DEFAULT"} {
		if err := start(listener + line); err == nil || !strings.Contains(err.Error(), localRules) {
			t.Errorf("%s with GSSAPI: %v", line, err)
		}
		if err := start(listener + line + "\nsasl.enabled.mechanisms=PLAIN"); err != nil {
			t.Errorf("%s, which release 0.2.0 accepted: %v", line, err)
		}
	}
}
