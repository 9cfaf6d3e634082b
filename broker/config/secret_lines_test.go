package config

import (
	"strings"
	"testing"
)

func TestMistakesInAFileShowNoSecret(t *testing.T) {
	const tokens = "listeners=SASL_PLAINTEXT://:9092\nsasl.enabled.mechanisms=OAUTHBEARER\nsasl.oauthbearer.expected.issuer=i\nsasl.oauthbearer.expected.audience=a\n"
	for text, want := range map[string]string{
		"ssl.keystore.key=-----BEGIN PRIVATE KEY-----\nMIGHhorse\nhorse/+A==\n-----END PRIVATE KEY-----": "may belong to the value of ssl.keystore.key in line 1",
		"ssl.key.password=\ncorrect.horse":                                  "f:2: ",
		"listener.name.a.ssl.key.password=correct\nhorse\nnum.partitons=3":  "did you mean num.partitions",
		"ssl.key.password=horse\nssl.keystore.locaton=x":                    "did you mean ssl.keystore.location",
		"ssl.client.auth=required\\\nssl.key.password=horse":                "requiredssl.key.password=[hidden]",
		"listeners=SSL://:9093,\\\nssl.key.password=horse":                  "listeners",
		"sasl.jaas.config=a.B required user_a=“correct horse”;":             "character 21 is a typographic quote",
		tokens + "sasl.oauthbearer.jwks.endpoint.url=http://me:horse@idp/k": "http://[hidden]@idp/k is neither an https URL",
	} {
		f, err := Parse(strings.NewReader(text), "f")
		if err == nil {
			_, err = New(f.Values)
		}
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "horse") {
			t.Errorf("%s: %v; want %s", text, err, want)
		}
	}
}
