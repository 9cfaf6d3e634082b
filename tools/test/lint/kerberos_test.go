package lint

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

const gokrb5 = "github.com/jcmturner/gokrb5/v8/"

// The acceptor of gokrb5 lets a client choose its own realm, panics on short ciphertexts, takes parallel connections for
// replays, and refuses some valid PACs. The broker uses the library only for messages, keytabs and ciphers.
var (
	unsafeKerberosPackages = []string{gokrb5 + "service", gokrb5 + "spnego", gokrb5 + "pac"}
	// Without types, any method of these names counts. APReq.Verify is the one that matters most.
	unsafeKerberosCalls = regexp.MustCompile(`\.(Verify|Valid|DecryptEncPart|DecryptAuthenticator|GetPACType)\b`)
	// The client checks the replies of the KDC with methods of the same names. Those accept no ticket.
	repliesOfTheKDC = regexp.MustCompile(`\breply\.(Verify|DecryptEncPart)\b`)
)

// unsafeKerberos returns the part of gokrb5 that a file uses and must not; "" if there is none.
func unsafeKerberos(imports []string, text string) string {
	if i := slices.IndexFunc(imports, func(p string) bool { return slices.Contains(unsafeKerberosPackages, p) }); i >= 0 {
		return imports[i]
	}
	return unsafeKerberosCalls.FindString(text)
}

func TestTheAcceptorOfGokrb5IsNotUsed(t *testing.T) {
	checked := 0
	for _, f := range goFiles(t) {
		if strings.HasSuffix(f.path, "_test.go") || !within(f.folder, "broker/security/auth/kerberos") { // no other folder may import it
			continue
		}
		checked++
		if strings.Contains(f.path, "/client_") {
			f.text = repliesOfTheKDC.ReplaceAllString(f.text, "")
		}
		if part := unsafeKerberos(f.imports, f.text); part != "" {
			t.Errorf("%s uses %s, which is not safe to accept tickets with", f.path, part)
		}
	}
	if checked == 0 || forbidden("broker", gokrb5+"service") == "" {
		t.Error("the rule would hold for nothing")
	}
	if unsafeKerberos([]string{gokrb5 + "spnego"}, "") == "" || unsafeKerberos(nil, "ok, err := request.Verify(keys)") == "" {
		t.Error("the rule does not notice what it forbids")
	}
}
