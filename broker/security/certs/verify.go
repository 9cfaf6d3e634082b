package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
)

// verifyServer checks the certificates that a server has sent. As in Java, the CN counts as the host name of a
// certificate without DNS names, but never as its IP address.
func (s *Store) verifyServer(l *loaded, host string, sent []*x509.Certificate) error {
	o := x509.VerifyOptions{Roots: l.roots, Intermediates: x509.NewCertPool(), CurrentTime: s.o.Now()}
	for _, c := range sent[1:] {
		o.Intermediates.AddCert(c)
	}
	leaf := sent[0]
	chains, err := leaf.Verify(o)
	if err != nil || s.o.AnyName {
		return err
	}
	if len(leaf.DNSNames) == 0 && net.ParseIP(host) == nil && !slices.ContainsFunc(slices.Concat(chains...), restrictsNames) {
		byCN := x509.Certificate{DNSNames: []string{leaf.Subject.CommonName}}
		if byCN.VerifyHostname(host) == nil {
			return nil
		}
	}
	return leaf.VerifyHostname(host)
}

// restrictsNames reports whether a CA has constraints for DNS names, which Verify does not apply to a CN.
func restrictsNames(c *x509.Certificate) bool {
	return len(c.PermittedDNSDomains)+len(c.ExcludedDNSDomains) > 0
}

// Explain returns the error of a handshake with a client, with the cause in front where crypto/tls names none or a
// misleading one.
func (s *Store) Explain(err error) error {
	if failed, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		if cause := s.current.Load().whyRefused(failed); cause != "" {
			return fmt.Errorf("%s: %w", cause, err)
		}
		return err
	}
	switch text := err.Error(); {
	case strings.Contains(text, "didn't provide a certificate"): // clients do not send one that the broker has not asked for
		return fmt.Errorf("%w, or none that an authority in ssl.truststore.location has signed and whose key is %s", err, supportedKeys)
	case strings.Contains(text, "failed to parse client certificate"):
		return fmt.Errorf("%w%s", err, parseHint(err))
	default:
		return err
	}
}

// whyRefused returns why the chain of a client is invalid; "" if the error says so itself.
func (l *loaded) whyRefused(failed *tls.CertificateVerificationError) string {
	invalid, isInvalid := errors.AsType[x509.CertificateInvalidError](failed.Err)
	_, unknown := errors.AsType[x509.UnknownAuthorityError](failed.Err)
	for _, c := range failed.UnverifiedCertificates {
		lacking := slices.IndexFunc(l.leftOut, func(ca leftOut) bool { return bytes.Equal(ca.subject, c.RawIssuer) })
		switch {
		case unknown && lacking >= 0:
			return fmt.Sprintf("the trust store has the client's CA, but %v", l.leftOut[lacking])
		case unknown && slices.Contains(forgeable, c.SignatureAlgorithm) && !bytes.Equal(c.RawIssuer, c.RawSubject):
			return fmt.Sprintf("the certificate of %.200s is signed with %v, which can be forged: issue it again with SHA-256", c.Subject, c.SignatureAlgorithm)
		case isInvalid && invalid.Reason == x509.IncompatibleUsage && !forClients(c):
			return fmt.Sprintf("the extended key usage of %.200s lacks clientAuth: issue it again or, if it is a CA, import it into the trust store", c.Subject)
		}
	}
	return ""
}

// forgeable has the signature algorithms that crypto/x509 refuses because their hash functions have collisions.
var forgeable = []x509.SignatureAlgorithm{x509.MD5WithRSA, x509.SHA1WithRSA, x509.DSAWithSHA1, x509.ECDSAWithSHA1}

// forClients reports whether the extended key usage of a certificate allows clients.
func forClients(c *x509.Certificate) bool {
	return len(c.ExtKeyUsage)+len(c.UnknownExtKeyUsage) == 0 ||
		slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageClientAuth) || slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageAny)
}

// parseHint returns a remark for an error of x509.ParseCertificate that valid certificates can cause; otherwise "".
func parseHint(err error) string {
	for _, part := range []string{"invalid extended key usages", "malformed extension OID", "invalid attribute type"} {
		if strings.Contains(err.Error(), part) {
			return " (each number in an OID must be below 2^31, so OIDs that are made from UUIDs, 2.25.N, cannot be read)"
		}
	}
	return ""
}
