package transport

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"millrace/internal/testkit/must"
)

// chainFiles writes a root CA, and a file with a leaf and its intermediate CA. Each expires after so many hours.
func chainFiles(t *testing.T, rootHours, intermediateHours, leafHours time.Duration, changes ...func(depth int, c *x509.Certificate)) TLSFiles {
	a := &authority{dir: t.TempDir()}
	var chain []byte
	for i, hours := range []time.Duration{rootHours, intermediateHours, leafHours} {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		must.OK(t, err)
		c := &x509.Certificate{
			SerialNumber: big.NewInt(int64(i + 1)), Subject: pkix.Name{CommonName: []string{"root", "intermediate", "leaf"}[i]},
			IsCA: i < 2, BasicConstraintsValid: true, NotBefore: time.Now().Add(-48 * time.Hour), NotAfter: time.Now().Add(hours * time.Hour),
		}
		for _, change := range changes {
			change(i, c)
		}
		if i == 0 {
			a.cert, a.key = c, key
		}
		der, err := x509.CreateCertificate(rand.Reader, c, a.cert, &key.PublicKey, a.key)
		must.OK(t, err)
		if a.cert, a.key = c, key; i == 0 {
			a.write(t, "ca.pem", "CERTIFICATE", der)
		} else {
			chain = append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), chain...)
		}
	}
	key, err := x509.MarshalECPrivateKey(a.key)
	must.OK(t, err)
	f := TLSFiles{CertFile: filepath.Join(a.dir, "node.pem"), KeyFile: a.write(t, "node.key", "EC PRIVATE KEY", key), CAFile: filepath.Join(a.dir, "ca.pem")}
	must.OK(t, os.WriteFile(f.CertFile, chain, 0o600))
	return f
}

func TestCertificateWithAnIntermediateCA(t *testing.T) {
	c, err := LoadTLS(chainFiles(t, 30, 10, 20))
	must.OK(t, err)
	if e := c.Expiry(); time.Until(e.Node).Round(time.Hour) != 10*time.Hour || time.Until(e.CA).Round(time.Hour) != 30*time.Hour {
		t.Errorf("%+v", e)
	}
	with := func(o *Options) { o.TLS = c }
	conn, err := open(t, identity(1), with).Dial(within(t, 5*time.Second), to(open(t, identity(2), with), 2), KindCall)
	must.OK(t, err)
	_ = conn.Close()
}

func TestFilesMayBeginWithAByteOrderMark(t *testing.T) {
	files := chainFiles(t, 3, 2, 1)
	for _, name := range []string{files.CertFile, files.KeyFile, files.CAFile} {
		must.OK(t, os.WriteFile(name, append([]byte("\ufeff"), must.Get(os.ReadFile(name))...), 0o600))
	}
	if c, err := LoadTLS(files); err != nil || len(c.cert.Certificate) != 2 {
		t.Errorf("the leaf and its intermediate CA were not loaded: %v", err)
	}
}

func TestExpiredFilesAreCalledExpired(t *testing.T) {
	for name, f := range map[string]TLSFiles{
		"CN=root": chainFiles(t, -1, 1, 1), "CN=intermediate": chainFiles(t, 1, -1, 1), "CN=leaf": chainFiles(t, 1, 1, -1),
	} {
		if _, err := LoadTLS(f); err == nil || !strings.Contains(err.Error(), "has expired on") || !strings.Contains(err.Error(), name) || strings.Contains(err.Error(), "signed") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestHandshakeNamesAnExpiredCertificateAtBothEnds(t *testing.T) {
	// Both nodes trust both roots. The certificate of one has expired since it was loaded.
	goodFiles, oldFiles := chainFiles(t, 1, 1, 1), chainFiles(t, 1, 1, -1)
	good, err := LoadTLS(goodFiles)
	must.OK(t, err)
	root, err := os.ReadFile(oldFiles.CAFile)
	must.OK(t, err)
	good.roots.AppendCertsFromPEM(root)
	cert, err := tls.LoadX509KeyPair(oldFiles.CertFile, oldFiles.KeyFile)
	must.OK(t, err)
	old := &TLS{cert: &cert, roots: good.roots, expiry: Expiry{Node: cert.Leaf.NotAfter}}
	a, b := open(t, identity(1), func(o *Options) { o.TLS = good }), open(t, identity(2), func(o *Options) { o.TLS = old })

	_, err = a.Dial(within(t, 5*time.Second), to(b, 2), KindCall)
	if !errors.Is(err, ErrExpired) || !Rejected(err) || !strings.Contains(err.Error(), "CN=leaf, in the peer's chain") {
		t.Errorf("the node with the good certificate: %v", err)
	}
	_, err = b.Dial(within(t, 5*time.Second), to(a, 1), KindCall)
	if !errors.Is(err, ErrExpired) || !Rejected(err) || !strings.Contains(err.Error(), "this node's") {
		t.Errorf("the node with the expired certificate: %v", err)
	}
}
