package doctor

import "context"

// accessCheck reports the addresses that clients may use without a login.
func accessCheck(_ context.Context, o Options) []Finding {
	var findings []Finding
	for _, address := range o.Open {
		findings = append(findings, weak("access", address+": everyone who can reach it from another machine can read, change and delete everything",
			"millrace cert create --host NAME, then start the broker with --secure: docs/security.md"))
	}
	if len(findings) == 0 {
		findings = append(findings, good("access", "each address is closed to other machines, or requires authentication"))
	}
	return findings
}
