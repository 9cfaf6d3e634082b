package security

import (
	"slices"
	"testing"

	"millrace/broker/security/auth"
)

func TestEachListenerWithCertificatesMapsASubject(t *testing.T) {
	subject, _ := auth.ReadSubject("CN=Alice,O=Shop")
	got := mappedReadings(subject, mappingsOf(map[string]string{
		"listeners": "SSL://:1, INSIDE://:2,LOGIN://:3", "listener.security.protocol.map": "SSL:SSL, INSIDE:SSL,LOGIN:SASL_SSL",
		mappingRules: "RULE:^CN=(.*),.*/$1/L", "listener.name.inside." + mappingRules: "DEFAULT", "listener.name.login." + mappingRules: "RULE:^.*/unused/",
	}))
	if want := []string{"alice", "CN=Alice,O=Shop"}; len(got) != 1 || !slices.Equal(got[0], want) {
		t.Errorf("%q, want %q", got, want)
	}
}
