package doctor

import (
	"context"
	"fmt"
	"os"
	"strings"

	"millrace/broker/security/auth/kerberos"
)

// Keytab is what was read from the keytab of a listener with GSSAPI.
type Keytab struct {
	kerberos.Summary
	Listener string
	Host     string // that the listener advertises
	Err      error  // why the broker would not start
}

// keytabsCheck lists the principal, the key versions and the encryption types of each listener.
func keytabsCheck(_ context.Context, o Options) []Finding {
	const subject = "kerberos"
	var findings []Finding
	for _, k := range o.Keytabs {
		if k.Err != nil {
			findings = append(findings, bad(subject, fmt.Sprintf("listener %s: %v", k.Listener, k.Err), "correct it: the broker does not start like this"))
			continue
		}
		findings = append(findings, good(subject, "listener %s is %s, with %s in %s; the rule DEFAULT applies to the realm %s",
			k.Listener, k.Principal, k.Keys, k.Path, k.DefaultRealm))
		if k.Skipped != "" {
			findings = append(findings, note(subject, fmt.Sprintf("the broker does not use the keys of other types than AES: %s", k.Skipped),
				"let the KDC issue only AES tickets for "+k.Principal))
		}
		if k.Host != "" && !strings.EqualFold(k.Host, k.Instance) {
			findings = append(findings, note(subject, fmt.Sprintf("listener %s advertises %s, so clients ask the KDC for a ticket for that host, not for %s", k.Listener, k.Host, k.Principal),
				"advertise the host in the principal, unless the KDC knows "+k.Host+" as its alias"))
		}
		if info, err := os.Stat(k.Path); err == nil && info.Mode().Perm()&0o004 != 0 {
			findings = append(findings, weak(subject, fmt.Sprintf("every user of this machine may read %s, and can then forge the ticket of any client", k.Path), "chmod o-r "+k.Path))
		}
	}
	return findings
}
