package transport

import (
	"crypto/x509"
	"fmt"
)

// checkClientUsage returns an error if the listeners of the peers refuse a chain that is valid otherwise. crypto/tls demands clientAuth
// from every certificate in a client's chain that has an extended key usage. The dialing end accepts any usage, so serverAuth is not needed.
func (f *TLSFiles) checkClientUsage(roots *x509.CertPool, chain []*x509.Certificate) error {
	if _, err := verifyChain(roots, chain, "", x509.ExtKeyUsageClientAuth); err == nil {
		return nil
	}
	itself := x509.NewCertPool()
	itself.AddCert(chain[0])
	if _, err := verifyChain(itself, chain[:1], "", x509.ExtKeyUsageClientAuth); err == nil {
		return fmt.Errorf("%w: a CA above certificate %s has an extended key usage without clientAuth, so other nodes refuse this node's connections: "+
			"have the certificate issued by a CA that allows clientAuth", ErrTLSFiles, f.CertFile)
	}
	return fmt.Errorf("%w: certificate %s has an extended key usage without clientAuth, so other nodes refuse this node's connections: "+
		"have it issued again with serverAuth and clientAuth", ErrTLSFiles, f.CertFile)
}

// ServerOnly returns why other nodes refuse the certificate in use as that of a client, or nil. LoadTLS accepts such a certificate,
// because a node without peers works with it. A reload never puts one in place of a certificate that the peers accept.
func (t *TLS) ServerOnly() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.serverOnly
}
