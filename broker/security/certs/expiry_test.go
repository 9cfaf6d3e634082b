package certs

import (
	"crypto/x509"
	"testing"
	"time"
)

func TestFirstExpiryOfATrustStore(t *testing.T) {
	now := time.Unix(2e9, 0)
	ca := func(name string, days int) *x509.Certificate {
		return &x509.Certificate{RawSubject: []byte(name), NotAfter: now.AddDate(0, 0, days)}
	}
	for name, c := range map[string]struct {
		store []*x509.Certificate
		days  int
	}{
		"two CAs":                  {[]*x509.Certificate{ca("a", 90), ca("b", 5)}, 5},
		"a renewed CA":             {[]*x509.Certificate{ca("a", 90), ca("a", 5)}, 90},
		"an old CA in a bundle":    {[]*x509.Certificate{ca("a", -400), ca("b", 5)}, 5},
		"no CA that is still good": {[]*x509.Certificate{ca("a", -400), ca("b", -1)}, -1},
	} {
		if got := firstExpiry(c.store, now); !got.Equal(now.AddDate(0, 0, c.days)) {
			t.Errorf("%s: %v from now, want %d days", name, got.Sub(now), c.days)
		}
	}
}
