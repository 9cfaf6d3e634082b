package authority

import (
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
)

// hostName matches the names that certificates can have: DNS names, with a wildcard as the first label.
var hostName = regexp.MustCompile(`^(\*\.)?([A-Za-z0-9_]([A-Za-z0-9_-]*[A-Za-z0-9_])?\.)*[A-Za-z0-9_]([A-Za-z0-9_-]*[A-Za-z0-9_])?$`)

const labelMax = 63

// CheckHost returns an error if a certificate cannot be for a host.
func CheckHost(host string) error {
	if net.ParseIP(host) == nil && !hostName.MatchString(host) {
		return fmt.Errorf("%q is no host name and no address", host)
	}
	return nil
}

// CheckForJava returns an error if Java's clients cannot connect to one of the hosts, which CheckHost has accepted. A host that has a
// certificate in the folder only gets a note, because its installation works with other clients and must be able to renew.
func CheckForJava(dir string, hosts []string) (notes []string, err error) {
	for _, host := range hosts {
		flaw := flawForJava(host)
		if flaw == "" {
			continue
		}
		cause := fmt.Sprintf("Java clients cannot connect to %s over TLS, because the name %s", host, flaw)
		known, err := nodes(dir)
		if err != nil {
			return nil, err
		}
		same := func(other string) bool { return strings.EqualFold(other, host) }
		if !slices.ContainsFunc(known, func(n *Node) bool { return slices.ContainsFunc(n.Hosts, same) }) {
			return nil, fmt.Errorf("%s: use another name, or an IP address. To renew a certificate that has this name, put it into %s first", cause, dir)
		}
		notes = append(notes, cause+". Its certificate is renewed for other clients")
	}
	return notes, nil
}

// flawForJava returns why Java's HostnameChecker refuses a host although the certificate names it, or "".
func flawForJava(host string) string {
	switch {
	case net.ParseIP(host) != nil:
		return ""
	case strings.Contains(host, "_"):
		return "has an underscore"
	case slices.ContainsFunc(strings.Split(host, "."), func(label string) bool { return len(label) > labelMax }):
		return fmt.Sprintf("has a part of more than %d characters", labelMax)
	case strings.Trim(host, "0123456789.") == "":
		return "has only numbers, and is no IP address in the usual form" // Java reads 10.1 and 10.0.0.01 as addresses
	}
	return ""
}
