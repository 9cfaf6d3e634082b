package clientconfig

import (
	"strings"
	"testing"
)

func TestDelegationTokensAreSentAsSuch(t *testing.T) {
	for option, want := range map[string]bool{"": false, "tokenauth=false": false, `tokenauth="true"`: true} {
		s, err := New(map[string]string{
			"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-512",
			"sasl.jaas.config": `org.apache.kafka.common.security.scram.ScramLoginModule required username="id" password="aGk=" ` + option + ";",
		})
		if err != nil {
			t.Fatal(err)
		}
		if _, first, err := s.SASL.Authenticate(t.Context(), ""); err != nil || strings.Contains(string(first), ",tokenauth=true") != want {
			t.Errorf("%q: the first message is %q, %v", option, first, err)
		}
	}
}
