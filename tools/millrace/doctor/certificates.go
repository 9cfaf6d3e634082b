package doctor

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"
)

// renewSoon is the remaining validity from which a certificate should be renewed. The broker's log warns from then
// on.
const renewSoon = 30 * 24 * time.Hour

// certificatesCheck reports how long the listeners' certificates are valid.
func certificatesCheck(_ context.Context, o Options) []Finding {
	var findings []Finding
	for _, name := range slices.Sorted(maps.Keys(o.Certificates)) {
		end := o.Certificates[name]
		left, day := time.Until(end), end.Format(time.DateOnly)
		const advice = "replace it in the same file: a running broker reloads it within a minute"
		switch {
		case left <= 0:
			findings = append(findings, bad("certificate", fmt.Sprintf("the certificate of %s has expired on %s: new connections fail", name, day), advice))
		case left < renewSoon:
			findings = append(findings, weak("certificate", fmt.Sprintf("the certificate of %s expires in %d days, on %s", name, int(left.Hours())/24, day), advice))
		default:
			findings = append(findings, good("certificate", "the certificate of %s is valid for %d days", name, int(left.Hours())/24))
		}
	}
	return findings
}
