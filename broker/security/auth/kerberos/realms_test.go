package kerberos

import (
	"slices"
	"strings"
	"testing"

	"github.com/jcmturner/gokrb5/v8/iana/flags"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"

	"millrace/broker/security/auth"
	"millrace/internal/testkit/must"
)

func profileOf(t *testing.T, text string) (p profile) {
	wantError(t, "profile", parseProfile("krb5.conf", text, func(r relation) { p = append(p, r) }, nil), "")
	return p
}

func TestRealmsInWhichABrokerIsLookedFor(t *testing.T) {
	p := profileOf(t, "[libdefaults]\ndefault_realm = HOME\n[domain_realm]\nOne.Example = ONE\n.mapped.example = MAPPED\nplain.example = PLAIN\n")
	for host, want := range map[string]string{
		"one.example": "ONE", "a.b.mapped.example": "MAPPED", "localhost": "OWN HOME", "a.plain.example": "OWN PLAIN HOME PLAIN.EXAMPLE",
	} {
		if got := strings.Join(p.realmsOf(host, "OWN"), " "); got != want {
			t.Errorf("%s: %s, want %s", host, got, want)
		}
	}
}

func TestListsOfTransitedRealmsAreExpanded(t *testing.T) {
	for list, want := range map[string][]string{
		"ORG,A.,B.,C.ORG,D.":   {"ORG", "A.ORG", "B.A.ORG", "C.ORG", "D.C.ORG"},
		"/ORG,/A,/B, /ORG/C":   {"/ORG", "/ORG/A", "/ORG/A/B", "/ORG/C"},
		`ORG,A\.,B\,C,\ D,E\\`: {"ORG", "A.", "B,C", " D", `E\`},
		",ORG,,A.,":            {"", "ORG", "", "A.ORG", ""},
	} {
		if got := expandTransited(list); !slices.Equal(got, want) {
			t.Errorf("%s: %q", list, got)
		}
	}
}

func TestTransitedRealmsThatTheKDCHasNotCheckedMustBeOnThePathOfTrust(t *testing.T) {
	f := newFixture(t)
	f.rules = must.Get(auth.ParseLocalRules([]string{"RULE:[1:$1]"}))
	f.conf = profileOf(t, "[capaths]\nFAR = {\nCORP = FIRST\nCORP = SECOND\n}\nA.NEAR.CORP = {\nCORP = .\n}\n")
	for _, c := range []struct {
		realm, list string
		checked     bool
		want        string
	}{
		{"FAR", "", false, ""},
		{"FAR", "ROGUE", true, ""},
		{"FAR", "FIRST,SECOND", false, ""},
		{"FAR", "FIRST,ROGUE", false, `the realm "ROGUE"`},
		{"CORP", "ROGUE", false, `the realm "ROGUE"`},
		{"A.B.C.CORP", "C.CORP,B.", false, ""},
		{"A.B.C.CORP", ",", false, ""},
		{"A.B.C.CORP", "C.CORP,X.", false, `the realm "X.C.CORP"`},
		{"A.NEAR.CORP", "NEAR.CORP", false, `the realm "NEAR.CORP"`},
		{"A.NEAR.CORP", ",", false, `the realm "NEAR.CORP"`},
		{"FAR", strings.Repeat("A.,", 1000), false, "more than 2048 bytes"},
	} {
		a := f.attempt(18).as("bob", c.realm)
		a.ticket.Transited = messages.TransitedEncoding{TRType: 1, Contents: []byte(c.list)}
		if c.checked {
			types.SetFlag(&a.ticket.Flags, flags.TransitedPolicyChecked)
		}
		wantError(t, c.realm+" through "+c.list, f.first(a.token()).Err, c.want)
	}
}
