package auth

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"maps"
	"strings"
	"testing"
)

// The texts are what javax.security.auth.x500.X500Principal.getName gives for the same names.
func TestSubjectsArePrintedAsJavaDoes(t *testing.T) {
	attribute := func(id []int, value any) pkix.AttributeTypeAndValue {
		return pkix.AttributeTypeAndValue{Type: id, Value: value}
	}
	cn, ou, o, c := []int{2, 5, 4, 3}, []int{2, 5, 4, 11}, []int{2, 5, 4, 10}, []int{2, 5, 4, 6}
	mail, dc := []int{1, 2, 840, 113549, 1, 9, 1}, []int{0, 9, 2342, 19200300, 100, 1, 25}
	ia5 := func(s string) asn1.RawValue { return asn1.RawValue{Tag: asn1.TagIA5String, Bytes: []byte(s)} }
	for want, name := range map[string]pkix.RDNSequence{
		"":                                 {},
		"CN=alice,OU=Sales,O=Example,C=DE": {{attribute(c, "DE")}, {attribute(o, "Example")}, {attribute(ou, "Sales")}, {attribute(cn, "alice")}},
		`CN=\ a\,b\+c\"\\\<\>\;\=\#\ `:     {{attribute(cn, ` a,b+c"\<>;=# `)}},
		"CN=jürgen":                        {{attribute(cn, "jürgen")}},
		"CN=a\\00b":                        {{attribute(cn, "a\x00b")}},
		"CN=alice,1.2.840.113549.1.9.1=#1603614062": {{attribute(mail, ia5("a@b"))}, {attribute(cn, "alice")}},
		"CN=alice,DC=example,DC=com":                {{attribute(dc, ia5("com"))}, {attribute(dc, ia5("example"))}, {attribute(cn, "alice")}},
		"CN=alice+OU=Sales":                         {{attribute(cn, "alice"), attribute(ou, "Sales")}},
	} {
		raw, err := asn1.Marshal(name)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := Subject(&x509.Certificate{RawSubject: raw}); err != nil || got != want {
			t.Errorf("%s, %v; want %s", got, err, want)
		}
	}
}

func TestMappingRules(t *testing.T) {
	const rules = `RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/, RULE:^CN=(.*?),OU=(.*?),O=(.*?),L=(.*?),ST=(.*?),C=(.*?)$/$1@$2/L,` +
		`RULE:^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$/$1/U , DEFAULT`
	for _, c := range []struct{ rules, subject, want string }{
		{rules, "CN=Duke,OU=ServiceUsers,O=Org,C=US", "Duke"},
		{rules, "CN=Duke,OU=SME,O=mycp,L=Fulton,ST=MD,C=US", "duke@sme"},
		{rules, "cn=duke,o=x", "DUKE"},
		{rules, "OU=JavaSoft,O=Sun,C=US", "OU=JavaSoft,O=Sun,C=US"},
		{"DEFAULT", "CN=a", "CN=a"},
		// Java also replaces an empty match after another one.
		{"RULE:.*/svc/", "CN=baa", "svcsvc"},
		{"RULE:^.*$/svc/", "CN=baa", "svc"},
		{"RULE:(.*)/$0@x/", "CN=bä", "CN=bä@x@x"},
		{"RULE:(.*)$/u$1/", "CN=baa", "uCN=baau"},
		{"RULE:^(.*)/u$1/", "CN=baa", "uCN=baa"},
		{"RULE:CN=(.*)|$/$1!/", "CN=baa", "baa!!"},
		{"RULE:.*?/-/", "CN=b", "-C-N-=-b-"},
		{"RULE:CN=(.*)/$1/L", "CN=Adm\u0130n", "admi\u0307n"},
		{`RULE:CN=(?<name>\w+),O=(?<org>\w+)/${name}@${org}.${none}/`, "CN=a,O=b", "a@b.${none}"},
		{`RULE:CN=(\w+)/$1$12$9\$1\/x/`, "CN=a", "aa2$9$1/x"},
		{`RULE:CN=([^\/,]+)\/(.*)/$2-$1/`, "CN=a/b", "b-a"},
	} {
		m, err := ParseMapping(c.rules)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := m.Name(c.subject); err != nil || got != c.want {
			t.Errorf("%s of %s: %s, %v; want %s", c.rules, c.subject, got, err, c.want)
		}
	}
	m, err := ParseMapping("RULE:^CN=a$/a/")
	if err != nil {
		t.Fatal(err)
	}
	if name, err := m.Name("CN=b"); err == nil {
		t.Errorf("a subject without a rule is %s", name)
	}
	for _, bad := range []string{"RULE", "default", "RULE:a/b", "RULE:a/b/x", "RULE:a/b/LU", "DEFAULT x", "RULE:(/a/", "RULE:a(?=b)/a/", "DEFAULTRULE:a/b/"} {
		if _, err := ParseMapping(bad); err == nil {
			t.Errorf("%s was taken", bad)
		}
	}
}

func TestUsersOfJAASTexts(t *testing.T) {
	for text, want := range map[string]map[string]string{
		`org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="x" user_admin="x" user_alice="a;b=c";`: {"admin": "x", "alice": "a;b=c"},
		"org.apache.kafka.common.security.plain.PlainLoginModule\n  required // the users\n user_a='b\\\"\\061' /* none */ user_c=d ;":      {"a": `b"1`, "c": "d"},
		`org.apache.kafka.common.security.plain.PlainLoginModule required user_a=#x "user_#b"="#y" user_c=z #user_d="x";`:                   {"a": "#x", "#b": "#y", "c": "z"},
		`org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" user_b="x";`:                                     {},
	} {
		if got, err := ParseLoginModule(text); err != nil || !maps.Equal(got.Users(), want) || got.Warning != "" {
			t.Errorf("%s: %v, %v", text, got, err)
		}
	}
	for text, want := range map[string]string{
		``: "write MODULE", `a.B`: "write MODULE", `a.B needed x=y;`: "control flag", `a.B required x=y`: "semicolon",
		`a.B required x;`: "no value", `a.B required x=;`: "no value", `a.B required x="y;`: "no end", `a.B required x=y; c.D required x=y;`: "more than one", `a.B required /* x;`: "no end",
	} {
		if _, err := ParseLoginModule(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", text, err, want)
		}
	}
}

func TestJAASErrorsGivePositionsAndNoText(t *testing.T) {
	for text, want := range map[string]string{
		`a.B required user_ä=“correct horse”;`:                      "character 21 is a typographic quote",
		`a.B required user_a=‘correct horse’;`:                      "character 21 is a typographic quote",
		`a.B required user_a=„correct horse";`:                      "character 21 is a typographic quote",
		"a.B required\u00a0user_a=\"correct horse\";":               "character 13 is a no-break or invisible space (U+00A0)",
		"a.B\u00a0required\u00a0user_a=\"correct horse\";":          "character 4 is a no-break",
		`a.B required user_a="correct horse”;`:                      "the quoted text at character 21 has no end",
		`a.B required user_a=correct horse;`:                        "the option at character 29 has no value",
		`a.B required user_a="correct"horse"";`:                     "the option at character 30 has no value",
		`a.B required user_a=correct;horse;`:                        "after the semicolon at character 28",
		`a.B required #user_a="correct" user_b="horse";`:            "the # at character 14 begins no comment",
		`a.B required x=y !user_a="correct" z=y user_b="horse";`:    "the ! at character 18 begins no comment",
		`correct horse battery`:                                     "the word at character 9 is no control flag",
		`KafkaServer { a.B required user_a="correct horse"; };`:     "between its braces",
		`a.B required user_a="correct" user_b="horse" /* the users`: "the comment at character 46",
	} {
		_, err := ParseLoginModule(text)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "correct") || strings.Contains(err.Error(), "horse") {
			t.Errorf("%s: %v, want %s", text, err, want)
		}
	}
}

// Kafka parses these texts too, and no client can log in with the password that was meant.
func TestJAASWarnsOfLookalikesOutsideQuotes(t *testing.T) {
	for text, want := range map[string]string{
		`a.B required user_a=“horse”;`:                 "character 21 is a typographic quote",
		"a.B required user_a=\"x\"\u00a0user_b=\"y\";": "character 24 is a no-break",
		"a.B required user_a=\"“x”\u00a0y\" user_ä=ö;": "",
	} {
		if m, err := ParseLoginModule(text); err != nil || !strings.HasPrefix(m.Warning, want) || want == "" && m.Warning != "" {
			t.Errorf("%s: warning %q, %v; want %q", text, m.Warning, err, want)
		}
	}
}

func FuzzTextsOfOperators(f *testing.F) {
	f.Add(`a.B required user_x="\061\"" /* c */ y='z';`, "CN=a,O=b")
	f.Add(`RULE:^CN=(.*?),(.*)$/$1$22\//L, DEFAULT,`, "CN=a,O=b")
	f.Fuzz(func(_ *testing.T, text, subject string) {
		_, _ = ParseLoginModule(text)
		if m, err := ParseMapping(text); err == nil {
			_, _ = m.Name(subject)
		}
	})
}
