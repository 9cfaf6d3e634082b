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
		const advice = "put a new one into the same file: a running broker takes it over within a minute"
		switch {
		case left <= 0:
			findings = append(findings, bad("certificate", fmt.Sprintf("that of %s has expired on %s: new connections fail", name, day), advice))
		case left < renewSoon:
			findings = append(findings, weak("certificate", fmt.Sprintf("that of %s ends in %d days, on %s", name, int(left.Hours())/24, day), advice))
		default:
			findings = append(findings, good("certificate", "that of %s is good for %d days", name, int(left.Hours())/24))
		}
	}
	return findings
}
