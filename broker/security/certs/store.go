package certs

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Store has the certificates of a listener or a client.
type Store struct {
	o       Options
	current atomic.Pointer[loaded]

	mu      sync.Mutex // held by Refresh; guards seen and failure
	seen    [sha256.Size]byte
	failure error // why the content in seen cannot be used
}

// loaded is the content of the files at one time. It is immutable.
type loaded struct {
	keys    []tls.Certificate
	roots   *x509.CertPool // nil means the system's
	leftOut []leftOut      // certificates of the trust store that roots lacks
	server  *tls.Config

	rootsExpiry time.Time // see TrustExpiry
}

// Open reads the files of a new store.
func Open(o Options) (*Store, error) {
	if o.Now == nil {
		o.Now = time.Now // certificates are valid for a time of the calendar
	}
	s := &Store{o: o}
	_, err := s.Refresh()
	return s, err
}

// Failure returns why the files could not be used at the last Refresh, or nil.
func (s *Store) Failure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.failure
}

// Refresh reads the files again. changed reports whether they have new content, which is in use from now on. If new
// content is invalid, the old one remains in use, and Refresh returns an error once.
func (s *Store) Refresh() (changed bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	keys, keysErr := s.o.Keys.text()
	trust, trustErr := s.o.Trust.text()
	h := sha256.New()
	for _, part := range []any{len(keys), keys, keysErr, trust, trustErr} {
		fmt.Fprintf(h, "%s\n", part)
	}
	if sum := [sha256.Size]byte(h.Sum(nil)); sum == s.seen {
		return false, nil
	} else {
		s.seen = sum
	}
	defer func() { s.failure = err }()
	if err := errors.Join(keysErr, trustErr); err != nil {
		return false, err
	}
	l, err := s.load(keys, trust)
	if err == nil {
		err = s.compatible(l)
	}
	if err != nil {
		return false, err
	}
	s.current.Store(l)
	return true, nil
}

// text returns the content of a source, which is empty if the source is not set.
func (s *Source) text() ([]byte, error) {
	if s.File == "" {
		return []byte(s.PEM), nil
	}
	if strings.Contains(s.File, "-----BEGIN") { // the error of ReadFile would quote it
		return nil, wrong(s.Setting, "the value must be the path of a file: PEM text belongs into ssl.keystore.key, ssl.keystore.certificate.chain or ssl.truststore.certificates")
	}
	text, err := os.ReadFile(s.File)
	if err != nil {
		return nil, &SettingError{s.Setting, err}
	}
	return text, nil
}

// fault adds the setting and the file to an error about a source's content.
func (s *Source) fault(err error) error {
	if s.File != "" {
		err = fmt.Errorf("%s: %w", s.File, err)
	}
	return &SettingError{s.Setting, err}
}

func (s *Store) load(keys, trusted []byte) (*loaded, error) {
	l := &loaded{}
	if s.o.Keys.given() {
		var err error
		if l.keys, err = readKeys(keys, &s.o.Keys); err != nil {
			return nil, s.o.Keys.fault(err)
		}
	}
	if s.o.Trust.given() {
		t, err := readTrust(trusted, &s.o.Trust)
		if err != nil {
			return nil, s.o.Trust.fault(err)
		}
		l.roots, l.leftOut = t.pool(), t.leftOut
		l.rootsExpiry = firstExpiry(t.certs, s.o.Now())
	}
	l.server = &tls.Config{
		Certificates: l.keys, ClientAuth: s.o.ClientAuth, ClientCAs: l.roots,
		MinVersion: s.o.MinVersion, MaxVersion: s.o.MaxVersion, CipherSuites: s.o.CipherSuites,
		// A resumed session would skip the check of the client's certificate.
		SessionTicketsDisabled: true, DynamicRecordSizingDisabled: true,
	}
	return l, nil
}

// compatible returns an error if new certificates must not replace the current ones, by Kafka's rules.
func (s *Store) compatible(l *loaded) error {
	old := s.current.Load()
	if old == nil || len(old.keys) == 0 {
		return nil
	}
	leaf, before := l.keys[0].Leaf, old.keys[0].Leaf
	now := s.o.Now()
	switch {
	case now.After(leaf.NotAfter) && now.Before(before.NotAfter):
		return s.o.Keys.fault(fmt.Errorf("the new certificate has expired on %s", leaf.NotAfter.Format(time.DateOnly)))
	case !s.o.NewNames && leaf.Subject.String() != before.Subject.String():
		return s.o.Keys.fault(fmt.Errorf("the new certificate is for %s, the old one for %s: ssl.allow.dn.changes=true allows that, or a restart", leaf.Subject, before.Subject))
	case s.o.FewerNames:
		return nil
	}
	for _, name := range names(before) {
		if !slices.Contains(names(leaf), name) {
			return s.o.Keys.fault(fmt.Errorf("the new certificate lacks the name %s: ssl.allow.san.changes=true allows that, or a restart", name))
		}
	}
	return nil
}

// names returns the subject alternative names of a certificate.
func names(c *x509.Certificate) []string {
	all := slices.Concat(c.DNSNames, c.EmailAddresses)
	for _, ip := range c.IPAddresses {
		all = append(all, ip.String())
	}
	for _, u := range c.URIs {
		all = append(all, u.String())
	}
	return all
}

// Warnings returns messages for the log about unavailable options, and about certificates that are left out of the current
// trust store.
func (s *Store) Warnings() []string {
	all := slices.Clone(s.o.Warnings)
	for _, l := range s.current.Load().leftOut {
		all = append(all, s.o.Trust.fault(l).Error())
	}
	return all
}

// Server returns the current configuration for accepted connections. It must not be modified.
func (s *Store) Server() *tls.Config { return s.current.Load().server }

// Client returns the configuration for a connection to a server, given as HOST or HOST:PORT.
func (s *Store) Client(server string) *tls.Config {
	if host, _, err := net.SplitHostPort(server); err == nil {
		server = host
	}
	l := s.current.Load()
	c := &tls.Config{
		Certificates: l.keys, RootCAs: l.roots, ServerName: server,
		MinVersion: s.o.MinVersion, MaxVersion: s.o.MaxVersion, CipherSuites: s.o.CipherSuites,
	}
	// Without a name crypto/tls checks the one that the user of the configuration adds. Public CAs never rely on the CN.
	if s.o.AnyName || server != "" && l.roots != nil {
		c.InsecureSkipVerify = true // verifyServer checks instead
		c.VerifyConnection = func(state tls.ConnectionState) error {
			if err := s.verifyServer(l, server, state.PeerCertificates); err != nil {
				return &tls.CertificateVerificationError{UnverifiedCertificates: state.PeerCertificates, Err: err}
			}
			return nil
		}
	}
	return c
}

// Expiry returns when the first certificate of the store's chains expires; zero if there is none.
func (s *Store) Expiry() (first time.Time) {
	for _, k := range s.current.Load().keys {
		for _, der := range k.Certificate {
			if c, err := x509.ParseCertificate(der); err == nil && (first.IsZero() || c.NotAfter.Before(first)) {
				first = c.NotAfter
			}
		}
	}
	return first
}

// TrustExpiry returns when the first CA that verifies clients expires; zero if clients are not asked for certificates.
func (s *Store) TrustExpiry() time.Time {
	if s.o.ClientAuth == tls.NoClientCert {
		return time.Time{}
	}
	return s.current.Load().rootsExpiry
}
