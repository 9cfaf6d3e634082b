package server

import (
	"strings"
	"testing"

	"millrace/internal/testkit/must"
	"millrace/tools/millrace/admin"
)

func TestOnlyAnOpenBrokerWithTheFlagServesRecords(t *testing.T) {
	if why := must.Get(planOf(t)).recordsHidden(); why != admin.HiddenOff {
		t.Errorf("without the flag: %q", why)
	}
	for settings, want := range map[string]admin.Hidden{
		"": "",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\nallow.everyone.if.no.acl.found=true": admin.HiddenSecured,
		"listeners=PLAINTEXT://127.0.0.1:9092,SASL_PLAINTEXT://127.0.0.1:9093\nsasl.enabled.mechanisms=SCRAM-SHA-256":        admin.HiddenSecured,
	} {
		if why := must.Get(planOf(t, "--admin-records", "--config", file(t, settings))).recordsHidden(); why != want {
			t.Errorf("%s: %q, want %q", settings, why, want)
		}
	}
}

func TestUnusedSettingsOfTheRegistryGetAWarning(t *testing.T) {
	p := must.Get(planOf(t, "--admin-records", "--schema-registry-config", file(t, "schema.registry.url=http://127.0.0.1:1\nssl.ca.location=ca.pem")))
	if warnings := strings.Join(p.warnings, "\n"); !strings.Contains(warnings, "ssl.ca.location (use schema.registry.ssl.truststore.location)") {
		t.Errorf("the warnings are %q", warnings)
	}
}
