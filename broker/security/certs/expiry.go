package certs

import (
	"crypto/x509"
	"time"
)

// firstExpiry returns when the first CA of a trust store expires; zero if there is none. A CA that is there again with a later
// date has been renewed. CAs that had expired when the store was read are left out unless all have, because bundles keep old
// ones for years.
func firstExpiry(trusted []*x509.Certificate, readAt time.Time) (first time.Time) {
	bySubject := map[string]time.Time{}
	for _, c := range trusted {
		if c.NotAfter.After(bySubject[string(c.RawSubject)]) {
			bySubject[string(c.RawSubject)] = c.NotAfter
		}
	}
	var lastExpired time.Time
	for _, end := range bySubject {
		switch {
		case end.Before(readAt):
			if end.After(lastExpired) {
				lastExpired = end
			}
		case first.IsZero() || end.Before(first):
			first = end
		}
	}
	if first.IsZero() {
		return lastExpired
	}
	return first
}
