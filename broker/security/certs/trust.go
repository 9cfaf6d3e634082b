package certs

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"

	"millrace/internal/textfile"
)

// trust is the content of a trust store.
type trust struct {
	certs   []*x509.Certificate
	leftOut []leftOut // certificates that cannot verify a peer
}

// leftOut is a certificate of a trust store that is not used.
type leftOut struct {
	subject []byte // in DER; nil if it cannot be read
	reason  error
}

func (l leftOut) Error() string {
	var name pkix.RDNSequence
	if _, err := asn1.Unmarshal(l.subject, &name); err != nil {
		return fmt.Sprintf("a certificate is left out: %v", l.reason)
	}
	return fmt.Sprintf("the certificate of %s is left out: %v", name, l.reason)
}

// readTrust returns the trusted certificates of a store. As in Java, they include the certificates of its private keys.
// Certificates that cannot be used are an error only if there are no others, because the bundles of systems and of Java
// have some that Go does not accept.
func readTrust(text []byte, s *Source) (t trust, err error) {
	f, err := formOf(text)
	if err != nil {
		return t, err
	}
	var blocks [][]byte
	switch f {
	case formJKS:
		blocks, err = trustOfJKS(text, s)
	case formPKCS12:
		blocks, err = trustOfPKCS12(text, s)
	case formDER:
		blocks, err = trustOfDER(text)
	default:
		_, blocks, err = blocksOf(textfile.Decode(text), "CERTIFICATE")
	}
	if err != nil {
		return t, err
	}
	for _, block := range blocks {
		t.add(block)
	}
	switch {
	case len(t.certs) > 0:
		return t, nil
	case len(t.leftOut) > 0:
		return t, t.leftOut[0]
	case f == formPKCS12: // an empty store, with which no peer is trusted
		return t, nil
	default:
		return t, errors.New("there is no certificate in it")
	}
}

// add adds a certificate, which OpenSSL's trust settings may follow.
func (t *trust) add(block []byte) {
	der, rejected := cutTrustSettings(block)
	c, err := x509.ParseCertificate(der)
	switch {
	case err != nil:
		t.leftOut = append(t.leftOut, leftOut{subjectOf(der), fmt.Errorf("%w%s", err, parseHint(err))})
	case rejected:
		t.leftOut = append(t.leftOut, leftOut{c.RawSubject, errors.New("its trust settings reject it for TLS")})
	case c.PublicKeyAlgorithm == x509.UnknownPublicKeyAlgorithm || c.PublicKeyAlgorithm == x509.DSA:
		t.leftOut = append(t.leftOut, leftOut{c.RawSubject, errors.New("its key is not " + supportedKeys)})
		fallthrough // it verifies nothing, but a store with only this certificate opens
	default:
		t.certs = append(t.certs, c)
	}
}

// pool returns the certificates as trust anchors. The extended key usage of a CA does not restrict an anchor, as in Java
// and RFC 5280, section 6.1: the operator has named it for these peers. That of the peers' own certificates still counts.
func (t *trust) pool() *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range t.certs {
		anchor := *c
		if anchor.IsCA {
			anchor.ExtKeyUsage, anchor.UnknownExtKeyUsage = nil, nil
		}
		pool.AddCert(&anchor)
	}
	return pool
}

// trustOfDER returns the certificates of a file without PEM's encoding, as keytool -exportcert writes it.
func trustOfDER(text []byte) (all [][]byte, err error) {
	for len(text) > 0 {
		var c asn1.RawValue
		if text, err = asn1.Unmarshal(text, &c); err != nil || subjectOf(c.FullBytes) == nil {
			return nil, errors.New("it is neither JKS nor PKCS12 nor PEM, nor a certificate in DER: openssl pkcs7 -inform der -print_certs converts a .p7b file")
		}
		all = append(all, c.FullBytes)
	}
	return all, nil
}

// subjectOf returns the subject of a certificate, even if crypto/x509 refuses it; nil if der is no certificate.
func subjectOf(der []byte) []byte {
	var c struct {
		Signed struct {
			Version                                      int `asn1:"optional,explicit,tag:0"`
			Serial, Algorithm, Issuer, Validity, Subject asn1.RawValue
		}
	}
	if _, err := asn1.Unmarshal(der, &c); err != nil {
		return nil
	}
	return c.Signed.Subject.FullBytes
}

// tlsUsages has the extended key usages that include TLS: servers, clients and any.
var tlsUsages = []asn1.ObjectIdentifier{{1, 3, 6, 1, 5, 5, 7, 3, 1}, {1, 3, 6, 1, 5, 5, 7, 3, 2}, {2, 5, 29, 37, 0}}

// cutTrustSettings returns a certificate without the settings that openssl x509 -trustout appends. rejected reports
// whether they forbid a use for TLS and allow none.
func cutTrustSettings(block []byte) (der []byte, rejected bool) {
	var c asn1.RawValue
	rest, err := asn1.Unmarshal(block, &c)
	if err != nil {
		return block, false
	}
	var settings struct {
		Trust  []asn1.ObjectIdentifier `asn1:"optional"`
		Reject []asn1.ObjectIdentifier `asn1:"optional,tag:0"`
	}
	_, _ = asn1.Unmarshal(rest, &settings) // there may be none
	forTLS := func(usage asn1.ObjectIdentifier) bool { return slices.ContainsFunc(tlsUsages, usage.Equal) }
	return c.FullBytes, slices.ContainsFunc(settings.Reject, forTLS) && !slices.ContainsFunc(settings.Trust, forTLS)
}
