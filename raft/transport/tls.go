package transport

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"millrace/internal/textfile"
)

// TLSFiles names the PEM files of a node for mutual TLS on the cluster port. The CA should sign only nodes of this
// cluster, because every holder of one of its certificates is accepted as a node.
type TLSFiles struct {
	CertFile, KeyFile, CAFile string
	// VerifyNames also compares the certificate's names with the dialed address.
	VerifyNames bool
	// Optional also allows connections in plain text, while a cluster changes to TLS.
	Optional bool
}

// TLS is the configuration of mutual TLS. It is loaded again when its files change.
type TLS struct {
	files      TLSFiles
	mu         sync.Mutex
	mtime      [3]time.Time
	cert       *tls.Certificate
	roots      *x509.CertPool
	expiry     Expiry
	serverOnly error // see ServerOnly
}

// ErrTLSFiles is wrapped by every error about the files.
var ErrTLSFiles = errors.New("cluster TLS")

// LoadTLS reads and checks the files.
func LoadTLS(f TLSFiles) (*TLS, error) {
	t := &TLS{files: f}
	for _, n := range []struct{ what, name string }{{"certificate", f.CertFile}, {"key", f.KeyFile}, {"CA", f.CAFile}} {
		if n.name == "" {
			return nil, fmt.Errorf("%w: no %s file is given (certificate, key and CA belong together)", ErrTLSFiles, n.what)
		}
	}
	if err := t.load(); err != nil {
		return nil, err
	}
	return t, nil
}

func (t *TLS) load() error {
	var stamps [3]time.Time
	for i, name := range []string{t.files.CertFile, t.files.KeyFile, t.files.CAFile} {
		info, err := os.Stat(name)
		if err != nil {
			return fmt.Errorf("%w: %w", ErrTLSFiles, err)
		}
		stamps[i] = info.ModTime()
	}
	if t.cert != nil && stamps == t.mtime {
		return nil
	}
	certText, certErr := readPEM(t.files.CertFile)
	keyText, keyErr := readPEM(t.files.KeyFile)
	cert, err := tls.X509KeyPair(certText, keyText)
	if err := cmp.Or(certErr, keyErr, err); err != nil {
		return fmt.Errorf("%w: certificate %s with key %s: %w", ErrTLSFiles, t.files.CertFile, t.files.KeyFile, err)
	}
	pem, err := readPEM(t.files.CAFile)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrTLSFiles, err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(pem) {
		return fmt.Errorf("%w: %s holds no certificate", ErrTLSFiles, t.files.CAFile)
	}
	chain, err := x509.ParseCertificates(slices.Concat(cert.Certificate...))
	if err != nil {
		return fmt.Errorf("%w: %s: %w", ErrTLSFiles, t.files.CertFile, err)
	}
	verified, err := verifyChain(roots, chain, "", x509.ExtKeyUsageAny)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrTLSFiles, t.files.explainChain(chain, pem, err))
	}
	serverOnly := t.files.checkClientUsage(roots, chain)
	if serverOnly != nil && t.cert != nil && t.serverOnly == nil {
		return serverOnly
	}
	t.cert, t.roots, t.mtime, t.expiry, t.serverOnly = &cert, roots, stamps, expiryOf(verified), serverOnly
	return nil
}

// readPEM returns the text of a file. Package pem would pass over the block behind a byte order mark.
func readPEM(name string) ([]byte, error) {
	content, err := os.ReadFile(name)
	return []byte(textfile.Decode(content)), err
}

// current loads changed files again. If they are incomplete or invalid, it returns the previous ones.
func (t *TLS) current() (*tls.Certificate, *x509.CertPool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	_ = t.load()
	return t.cert, t.roots
}

func (t *TLS) server() *tls.Config {
	cert, roots := t.current()
	return &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{*cert},
		ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: roots, SessionTicketsDisabled: true,
	}
}

func (t *TLS) client(name string) *tls.Config {
	cert, roots := t.current()
	verify := ""
	if t.files.VerifyNames {
		verify = name
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{*cert}, ServerName: name,
		// VerifyConnection verifies the chain. Names are verified only on request, because the handshake that follows
		// identifies the node.
		InsecureSkipVerify: true,
		VerifyConnection: func(s tls.ConnectionState) error {
			_, err := verifyChain(roots, s.PeerCertificates, verify, x509.ExtKeyUsageAny)
			return err
		},
	}
}

func verifyChain(roots *x509.CertPool, chain []*x509.Certificate, name string, usage x509.ExtKeyUsage) ([][]*x509.Certificate, error) {
	if len(chain) == 0 {
		return nil, errors.New("no certificate")
	}
	o := x509.VerifyOptions{Roots: roots, DNSName: name, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{usage}}
	for _, c := range chain[1:] {
		o.Intermediates.AddCert(c)
	}
	return chain[0].Verify(o)
}

// explainTLS adds the likely cause if the peer does not use TLS.
func explainTLS(err error) error {
	var record tls.RecordHeaderError
	if errors.As(err, &record) {
		return fmt.Errorf("%w: the peer does not use it, this cluster port does (set the TLS options on both): %w", errNoTLS, err)
	}
	return fmt.Errorf("%w: %w", errNoTLS, err)
}
