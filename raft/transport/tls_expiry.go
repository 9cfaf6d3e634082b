package transport

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"slices"
	"syscall"
	"time"
)

// Expiry says when the certificates in use expire.
type Expiry struct {
	// Node is the expiry of this node's certificate, or of an intermediate one if that is earlier.
	Node time.Time
	// CA is the expiry of the certificate in the CA file that the node's chain ends in.
	CA time.Time
}

// Expiry loads changed files, and returns when the certificates in use expire.
func (t *TLS) Expiry() Expiry {
	t.mu.Lock()
	defer t.mu.Unlock()
	_ = t.load() // Refresh reports the error
	return t.expiry
}

// Refresh loads changed files. It returns an error for as long as they cannot be used; the previous ones stay in use.
func (t *TLS) Refresh() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.load()
}

// first returns when the chain stops being valid.
func (e Expiry) first() time.Time {
	if e.CA.Before(e.Node) {
		return e.CA
	}
	return e.Node
}

// expiryOf returns the expiry of the verified chain that lasts longest. There are several while a CA is being renewed.
func expiryOf(chains [][]*x509.Certificate) (best Expiry) {
	for _, chain := range chains {
		last := len(chain) - 1
		e := Expiry{Node: chain[0].NotAfter, CA: chain[last].NotAfter}
		for _, c := range chain[:last] {
			if c.NotAfter.Before(e.Node) {
				e.Node = c.NotAfter
			}
		}
		if e.first().After(best.first()) || e.first().Equal(best.first()) && e.CA.After(best.CA) {
			best = e
		}
	}
	return best
}

func hasExpired(c *x509.Certificate) bool { return now().After(c.NotAfter) }

func dateOf(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// explainChain returns why a node's own chain could not be verified with the CAs in caText. err is the error of crypto/x509.
func (f *TLSFiles) explainChain(chain []*x509.Certificate, caText []byte, err error) error {
	if i := slices.IndexFunc(chain, hasExpired); i >= 0 {
		return fmt.Errorf("a certificate has expired on %s: that of %s in %s", dateOf(chain[i].NotAfter), chain[i].Subject, f.CertFile)
	}
	if now().Before(chain[0].NotBefore) {
		return fmt.Errorf("certificate %s is not valid before %s: check this machine's clock", f.CertFile, dateOf(chain[0].NotBefore))
	}
	for block, rest := pem.Decode(caText); block != nil; block, rest = pem.Decode(rest) {
		ca, bad := x509.ParseCertificate(block.Bytes)
		if bad == nil && hasExpired(ca) && slices.ContainsFunc(chain, func(c *x509.Certificate) bool { return bytes.Equal(c.RawIssuer, ca.RawSubject) }) {
			return fmt.Errorf("the CA has expired on %s: %s in %s", dateOf(ca.NotAfter), ca.Subject, f.CAFile)
		}
	}
	return fmt.Errorf("certificate %s is not signed by the CA in %s: %w", f.CertFile, f.CAFile, err)
}

// ErrExpired is wrapped by the error of a handshake that failed because a certificate of either end has expired.
var ErrExpired = errors.New("a certificate has expired")

// explainExpiry replaces the error of a handshake if an expired certificate is its cause. The text does not have the current
// time, so that repeated log lines can be left out. t may be nil.
func (t *TLS) explainExpiry(err error) error {
	if t == nil || err == nil {
		return err
	}
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired && hasExpired(invalid.Cert) {
		return fmt.Errorf("%w on %s: that of %s, in the peer's chain", ErrExpired, dateOf(invalid.Cert.NotAfter), invalid.Cert.Subject)
	}
	// The dialing end completes its half of the TLS handshake first. Its next write may fail before it has read the alert.
	reset := (errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)) && !errors.Is(err, errNoTLS)
	if !isAlert(err) && !reset {
		return err
	}
	switch own := t.Expiry(); {
	case !own.CA.IsZero() && now().After(own.CA):
		return fmt.Errorf("%w on %s: that of the CA in %s", ErrExpired, dateOf(own.CA), t.files.CAFile)
	case !own.Node.IsZero() && now().After(own.Node):
		return fmt.Errorf("%w on %s: this node's, in %s", ErrExpired, dateOf(own.Node), t.files.CertFile)
	}
	return err
}

// isAlert reports whether the peer has ended a TLS handshake with an alert. crypto/tls has no type for that.
func isAlert(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "remote error"
}
