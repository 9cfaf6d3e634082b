package config

import (
	"strings"
	"testing"
)

func TestSettingsThatProtectAreNotIgnored(t *testing.T) {
	for _, line := range []string{
		"principal.builder.class=a.B", "listener.name.client.principal.builder.class=a.B", "create.topic.policy.class.name=a.B",
		"alter.config.policy.class.name=a.B", "log.cleaner.enable=false", "log.cleaner.enable=FALSE", "security.providers=a.B",
	} {
		name, _, _ := strings.Cut(line, "=")
		if err := start("num.partitions=2\n" + line); err == nil || !strings.Contains(err.Error(), "f:2: "+name) || !strings.Contains(err.Error(), "remove this line") {
			t.Errorf("%s: %v", line, err)
		}
	}
	for _, line := range []string{
		"principal.builder.class=org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder",
		"principal.builder.class=org.apache.kafka.common.security.auth.DefaultPrincipalBuilder",
		"create.topic.policy.class.name=", "alter.config.policy.class.name=null", "log.cleaner.enable=True",
	} {
		if f := parse(t, line); len(f.Warnings) > 0 {
			t.Errorf("%s: %q", line, f.Warnings)
		}
	}
}

func TestAFileThatAsksForTLSBetweenNodes(t *testing.T) {
	const protocols = "listener.security.protocol.map=CLIENT:SASL_SSL,INNER:SASL_PLAINTEXT,REPLICATION:SSL,CONTROLLER:SSL\n"
	for text, want := range map[string]string{
		"": "",
		"security.inter.broker.protocol=SASL_PLAINTEXT":      "",
		protocols + "inter.broker.listener.name=INNER":       "",
		"security.inter.broker.protocol=SASL_SSL":            "security.inter.broker.protocol=SASL_SSL (f:1)",
		"inter.broker.listener.name=ssl":                     "inter.broker.listener.name=ssl (f:1)",
		protocols + "inter.broker.listener.name=REPLICATION": "inter.broker.listener.name=REPLICATION (f:2)",
		protocols + "controller.listener.names=CONTROLLER":   "controller.listener.names=CONTROLLER (f:2)",
	} {
		if got := parse(t, text).TLSBetweenNodes(); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}
