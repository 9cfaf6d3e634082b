package kerberos

import (
	"fmt"
	"slices"
	"strings"

	"github.com/jcmturner/gokrb5/v8/iana/flags"
	"github.com/jcmturner/gokrb5/v8/iana/trtype"
	"github.com/jcmturner/gokrb5/v8/messages"
)

// transitedBytesMax limits the list of realms in a ticket, whose names may each extend the one before.
const transitedBytesMax = 2048

// mappedRealm returns the value of a name in [domain_realm], or "".
func (p profile) mappedRealm(name string) string {
	for _, r := range p {
		if len(r.path) == 2 && r.path[0] == "domain_realm" && strings.EqualFold(r.path[1], name) {
			return r.value
		}
	}
	return ""
}

// realmsOf returns the realms in which a client of the realm own looks for a service on a host. Without a line for the host or
// for .DOMAIN in [domain_realm] these are the guesses of MIT's library and of Java together.
func (p profile) realmsOf(host, own string) (realms []string) {
	if realm := p.mappedRealm(host); realm != "" {
		return []string{realm}
	}
	guesses := []string{own}
	_, domain, _ := strings.Cut(host, ".")
	for above := domain; above != ""; _, above, _ = strings.Cut(above, ".") {
		if realm := p.mappedRealm("." + above); realm != "" {
			return []string{realm}
		}
		guesses = append(guesses, p.mappedRealm(above))
	}
	for _, realm := range append(guesses, p.defaultRealm(), strings.ToUpper(domain)) {
		if realm != "" && !slices.Contains(realms, realm) {
			realms = append(realms, realm)
		}
	}
	return realms
}

// between returns the realms on the path of trust from a client's realm to a server's, in order: those of [capaths], or else
// those of the hierarchy of names.
func (p profile) between(client, server string) (realms []string) {
	if p.get("capaths", client, server) == "" {
		return hierarchy(client, server)
	}
	for _, r := range p {
		if slices.Equal(r.path, []string{"capaths", client, server}) {
			realms = append(realms, strings.Fields(r.value)...)
		}
	}
	return slices.DeleteFunc(realms, func(realm string) bool { return realm == "." }) // the trust is direct
}

// hierarchy returns the realms on the way from one realm up to the domain that it shares with another, and down to that one.
func hierarchy(from, to string) (realms []string) {
	lineage := func(realm string) (names []string) {
		for ; realm != ""; _, realm, _ = strings.Cut(realm, ".") {
			names = append(names, realm)
		}
		return names
	}
	up, down := lineage(from), lineage(to)
	if i := slices.IndexFunc(up, func(realm string) bool { return slices.Contains(down, realm) }); i >= 0 {
		up, down = up[:i+1], down[:slices.Index(down, up[i])]
	}
	slices.Reverse(down)
	return slices.DeleteFunc(append(up, down...), func(realm string) bool { return realm == from || realm == to })
}

// checkTransited verifies the realms through which a ticket has come to the broker's, unless the KDC has done so (RFC 4120,
// section 2.7). Each of them could have made up the client. Like MIT's library it accepts an empty list without the flag.
func (p profile) checkTransited(t *messages.EncTicketPart, own string) error {
	list := strings.TrimSuffix(string(t.Transited.Contents), "\x00")
	if list == "" || t.Flags.At(flags.TransitedPolicyChecked) != 0 {
		return nil
	}
	if t.Transited.TRType != trtype.DOMAIN_X500_COMPRESS || len(list) > transitedBytesMax {
		return fmt.Errorf("the KDC has not checked the realms that the ticket has passed, and their list has an unknown type or more than %d bytes", transitedBytesMax)
	}
	allowed := append(p.between(t.CRealm, own), t.CRealm, own)
	previous := t.CRealm
	realms := append(expandTransited(list), own)
	for i, realm := range realms {
		passed := []string{realm}
		if realm != "" {
			previous = realm
		} else { // an empty name stands for the realms between its neighbors
			next := slices.IndexFunc(realms[i:], func(realm string) bool { return realm != "" })
			passed = hierarchy(previous, realms[i+next])
		}
		for _, realm := range passed {
			if !slices.Contains(allowed, realm) {
				return fmt.Errorf("the ticket has passed the realm %.200q, which the KDC has not checked: if it is trusted, name it in [capaths] of the broker's krb5.conf", realm)
			}
		}
	}
	return nil
}

// expandTransited returns the names in a list of transited realms (RFC 4120, section 3.3.3.2). A name that ends with a dot is
// followed by the previous name, and one that begins with a slash follows it. A backslash quotes the next character.
func expandTransited(list string) (realms []string) {
	var name []byte
	var previous string
	begin, endsWithDot := 0, false
	for i := 0; i <= len(list); i++ {
		if i < len(list) && list[i] != ',' {
			if endsWithDot = list[i] == '.'; list[i] == '\\' && i+1 < len(list) {
				i++
			}
			name = append(name, list[i])
			continue
		}
		realm := string(name)
		switch {
		case realm == "":
		case list[begin] == ' ':
			realm = realm[1:]
		case list[begin] == '/':
			realm = previous + realm
		case endsWithDot:
			realm += previous
		}
		if realms = append(realms, realm); realm != "" {
			previous = realm
		}
		name, begin, endsWithDot = name[:0], i+1, false
	}
	return realms
}
