package authority

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"millrace/internal/textfile"
)

// Names of the files of both CAs.
const (
	CAFile        = "ca.pem"
	ClusterCAFile = "cluster-ca.pem"
	keySuffix     = ".key"
)

// Validity of certificates. It begins an hour early, because the clocks of other machines may be behind.
const (
	caYears = 20
	backlog = time.Hour
)

// Authority signs certificates and writes them to a folder.
type Authority struct {
	dir string
	now time.Time
	// Lifetime is the validity of new certificates.
	Lifetime time.Duration
}

// New returns an Authority over a folder, which need not exist.
func New(dir string, now time.Time, lifetime time.Duration) *Authority {
	return &Authority{dir: dir, now: now.UTC().Truncate(time.Second), Lifetime: lifetime}
}

// hereToo are the names that a broker's own machine uses for it.
var hereToo = []string{"localhost", "127.0.0.1", "::1"}

// Node creates the certificates of a node that is reached under hosts, and returns the two files. It replaces those
// of an earlier call.
func (a *Authority) Node(hosts []string) (client, cluster string, err error) {
	client = fileName(hosts[0]) + ".pem"
	both := []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	if err = a.issue(CAFile, client, hosts[0], append(hosts[:len(hosts):len(hosts)], hereToo...), both); err != nil {
		return "", "", err
	}
	cluster = fileName(hosts[0]) + clusterSuffix
	return client, cluster, a.issue(ClusterCAFile, cluster, hosts[0], hosts, both)
}

// Client creates a certificate with which a client proves its name, and returns the file.
func (a *Authority) Client(name string) (string, error) {
	file := "client-" + fileName(name) + ".pem"
	return file, a.issue(CAFile, file, name, nil, []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth})
}

// fileName returns a host's name in a form that file names and shell commands allow.
func fileName(host string) string {
	return strings.NewReplacer("*", "any", ":", "-", "/", "-").Replace(host)
}

// issue creates a key and a certificate for a subject.
func (a *Authority) issue(ca, file, subject string, hosts []string, usage []x509.ExtKeyUsage) error {
	parent, parentKey, err := a.open(ca)
	if err != nil {
		return err
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: subject}, NotBefore: a.now.Add(-backlog), NotAfter: a.now.Add(a.Lifetime),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: usage, BasicConstraintsValid: true,
	}
	if template.NotAfter.After(parent.NotAfter) {
		template.NotAfter = parent.NotAfter // clients refuse a certificate that outlives its CA
	}
	for _, h := range hosts {
		if ip := net.ParseIP(h); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, h)
		}
	}
	key, cert, err := sign(template, parent, parentKey)
	if err != nil {
		return err
	}
	return a.write(file, append(key, cert...), 0o600)
}

// open reads a CA, or creates it if it does not exist.
func (a *Authority) open(ca string) (*x509.Certificate, crypto.Signer, error) {
	keyFile := strings.TrimSuffix(ca, ".pem") + keySuffix
	certText, err := os.ReadFile(filepath.Join(a.dir, ca))
	keyText, keyErr := os.ReadFile(filepath.Join(a.dir, keyFile))
	switch noCert, noKey := errors.Is(err, fs.ErrNotExist), errors.Is(keyErr, fs.ErrNotExist); {
	case noCert && noKey:
		return a.create(ca, keyFile)
	case noKey:
		return nil, nil, fmt.Errorf("%s is there without its key, %s: run this where the CA was made, or with another directory to begin with a new one", filepath.Join(a.dir, ca), keyFile)
	case err != nil || keyErr != nil:
		return nil, nil, errors.Join(err, keyErr)
	}
	cert, key, err := parsePair(certText, keyText)
	if err != nil {
		return nil, nil, fmt.Errorf("%s with %s: %w", filepath.Join(a.dir, ca), keyFile, err)
	}
	if a.now.After(cert.NotAfter) {
		return nil, nil, fmt.Errorf("%s has expired: move it and its key away to begin with a new one, which all clients must get", filepath.Join(a.dir, ca))
	}
	return cert, key, nil
}

func (a *Authority) create(ca, keyFile string) (*x509.Certificate, crypto.Signer, error) {
	name := "Millrace CA"
	if ca == ClusterCAFile {
		name = "Millrace cluster CA"
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name, SerialNumber: rand.Text()[:8]}, NotBefore: a.now.Add(-backlog), NotAfter: a.now.AddDate(caYears, 0, 0),
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign, BasicConstraintsValid: true, IsCA: true, MaxPathLenZero: true,
	}
	keyText, certText, err := sign(template, template, nil)
	if err != nil {
		return nil, nil, err
	}
	if err := errors.Join(a.write(keyFile, keyText, 0o600), a.write(ca, certText, 0o644)); err != nil {
		return nil, nil, err
	}
	return parsePair(certText, keyText)
}

// sign creates a key and its certificate, both in PEM. Without parentKey the certificate is self-signed.
func sign(template, parent *x509.Certificate, parentKey crypto.Signer) (key, cert []byte, err error) {
	own, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	if parentKey == nil {
		parentKey = own
	}
	if template.SerialNumber, err = rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127)); err != nil {
		return nil, nil, err
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, own.Public(), parentKey)
	if err != nil {
		return nil, nil, err
	}
	pkcs8, err := x509.MarshalPKCS8PrivateKey(own) // the only form that Java reads
	if err != nil {
		return nil, nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: pkcs8}), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), nil
}

func parsePair(certText, keyText []byte) (*x509.Certificate, crypto.Signer, error) {
	cert, err := parseCertificate(certText)
	if err != nil {
		return nil, nil, err
	}
	block, _ := pem.Decode([]byte(textfile.Decode(keyText)))
	if block == nil {
		return nil, nil, errors.New("the key is no PEM")
	}
	parsed, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return nil, nil, err
	}
	key, ok := parsed.(crypto.Signer)
	if public, comparable := cert.PublicKey.(interface{ Equal(crypto.PublicKey) bool }); !ok || !comparable || !public.Equal(key.Public()) {
		return nil, nil, errors.New("the key is not that of the certificate")
	}
	return cert, key, nil
}

// parseCertificate returns the first certificate in a PEM text, which may have a key before it.
func parseCertificate(text []byte) (*x509.Certificate, error) {
	for block, rest := pem.Decode([]byte(textfile.Decode(text))); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			return x509.ParseCertificate(block.Bytes)
		}
	}
	return nil, errors.New("it holds no certificate in PEM")
}
