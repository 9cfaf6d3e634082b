package certs

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"strings"
	"testing"
	"time"
)

// issue makes a certificate from a template. It signs itself if ca is nil.
func issue(t *testing.T, ca *tls.Certificate, name string, template x509.Certificate) *tls.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template.SerialNumber, template.Subject, template.BasicConstraintsValid = big.NewInt(1), pkix.Name{CommonName: name}, true
	template.NotBefore, template.NotAfter = time.Now().Add(-time.Hour), time.Now().Add(time.Hour)
	if ca == nil {
		ca = &tls.Certificate{PrivateKey: key, Leaf: &template}
	}
	der, err := x509.CreateCertificate(rand.Reader, &template, ca.Leaf, &key.PublicKey, ca.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	return &tls.Certificate{Certificate: append([][]byte{der}, ca.Certificate...), PrivateKey: key, Leaf: &template}
}

func pemOf(c *tls.Certificate) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Certificate[0]}))
}

func TestClientCertificatesAreAdmittedOrRefusedWithTheCause(t *testing.T) {
	ofFile := func(name string) *tls.Certificate { // not parsed: the broker is to judge it
		text := contents(t, "testdata/"+name)
		_, keys, _ := blocksOf(text, "PRIVATE KEY")
		_, chain, _ := blocksOf(text, "CERTIFICATE")
		key, err := parseKey(keys[0])
		if err != nil {
			t.Fatal(err)
		}
		return &tls.Certificate{Certificate: chain, PrivateKey: key}
	}
	forServers := x509.Certificate{IsCA: true, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}
	// The extended key usage 2.25.4294967296.
	largeOID := []pkix.Extension{{Id: []int{2, 5, 29, 37}, Value: []byte{0x30, 8, 6, 6, 0x69, 0x90, 0x80, 0x80, 0x80, 0}}}
	root, servers := issue(t, nil, "root", x509.Certificate{IsCA: true}), issue(t, nil, "servers", forServers)
	odd := issue(t, nil, "odd", x509.Certificate{IsCA: true, ExtraExtensions: largeOID})
	ofOdd := issue(t, odd, "c", x509.Certificate{})
	ofOdd.Certificate = ofOdd.Certificate[:1]
	s := open(t, "keystore.location", "testdata/keys.pem", "client.auth", "required", "truststore.certificates",
		pemOf(root)+pemOf(servers)+pemOf(odd)+contents(t, "testdata/negative-ca.pem")+contents(t, "testdata/pss-ca.pem"))
	if w := s.Warnings(); len(w) != 2 || !strings.Contains(w[0], "ssl.truststore.certificates: the certificate of CN=odd is left out") ||
		!strings.Contains(w[1], "CN=pss is left out: its key is not RSA") {
		t.Errorf("warnings %q", w)
	}
	for what, c := range map[string]struct {
		shown *tls.Certificate
		want  string
	}{
		"negative serial numbers":     {ofFile("negative.pem"), ""},
		"a trusted CA for servers":    {issue(t, servers, "c", x509.Certificate{}), ""},
		"a certificate for servers":   {issue(t, servers, "c", x509.Certificate{ExtKeyUsage: forServers.ExtKeyUsage}), "usage of CN=c lacks clientAuth"},
		"an intermediate for servers": {issue(t, issue(t, root, "between", forServers), "c", x509.Certificate{}), "usage of CN=between lacks clientAuth"},
		"SHA-1":                       {ofFile("sha1.pem"), "CN=sha1 is signed with ECDSA-SHA1, which can be forged"},
		"a large OID":                 {issue(t, root, "c", x509.Certificate{ExtraExtensions: largeOID}), "must be below 2^31"},
		"a CA that is left out":       {ofOdd, "the trust store has the client's CA, but the certificate of CN=odd is left out"},
		"an unknown CA":               {issue(t, nil, "c", x509.Certificate{}), "unknown authority"},
		"none":                        {&tls.Certificate{}, "not RSA-PSS"},
	} {
		client := open(t, "truststore.location", "testdata/trust.pem").Client("localhost")
		client.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return c.shown, nil }
		_, err := handshake(t, s.Server(), client)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(s.Explain(err).Error(), c.want) {
			t.Errorf("%s: %v; want %q", what, err, c.want)
		}
	}
}

func TestTheCNIsTheHostOfACertificateWithoutDNSNames(t *testing.T) {
	root := issue(t, nil, "root", x509.Certificate{IsCA: true})
	restricted := issue(t, root, "restricted", x509.Certificate{IsCA: true, PermittedDNSDomains: []string{"example.com"}})
	s := open(t, "truststore.certificates", pemOf(root))
	for what, c := range map[string]struct {
		shown *tls.Certificate
		host  string
		ok    bool
	}{
		"only a CN":            {issue(t, root, "kafka", x509.Certificate{}), "KAFKA", true},
		"a wildcard":           {issue(t, root, "*.example.com", x509.Certificate{}), "a.example.com", true},
		"a CN and an address":  {issue(t, root, "kafka", x509.Certificate{IPAddresses: []net.IP{net.IPv6loopback}}), "kafka", true},
		"another CN":           {issue(t, root, "other", x509.Certificate{}), "kafka", false},
		"a CN and a DNS name":  {issue(t, root, "kafka", x509.Certificate{DNSNames: []string{"other"}}), "kafka", false},
		"an address as the CN": {issue(t, root, "127.0.0.1", x509.Certificate{}), "127.0.0.1", false},
		"a restricted CA":      {issue(t, restricted, "kafka", x509.Certificate{}), "kafka", false},
		"an unknown CA":        {issue(t, nil, "kafka", x509.Certificate{}), "kafka", false},
	} {
		if _, err := handshake(t, &tls.Config{Certificates: []tls.Certificate{*c.shown}}, s.Client(c.host)); (err == nil) != c.ok {
			t.Errorf("%s: %v", what, err)
		}
	}
}
