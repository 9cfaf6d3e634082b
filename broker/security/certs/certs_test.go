package certs

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"io"
	"maps"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"millrace/internal/testkit/eventually"
)

// options reads settings that are given as pairs, without ssl. before them.
func options(t testing.TB, pairs ...string) (Options, error) {
	t.Helper()
	values := map[string]string{}
	for i := 0; i < len(pairs); i += 2 {
		values["ssl."+pairs[i]] = pairs[i+1]
	}
	return FromSettings(func(name string) (string, bool) {
		v, ok := values[name]
		return v, ok
	})
}

func open(t testing.TB, pairs ...string) *Store {
	t.Helper()
	o, err := options(t, pairs...)
	if err != nil {
		t.Fatal(err)
	}
	s, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func contents(t testing.TB, name string) string {
	t.Helper()
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// handshake connects a client to a server, and returns what the server knows then.
func handshake(t testing.TB, server, client *tls.Config) (state tls.ConnectionState, err error) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	b, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	a, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	_, _ = a.SetDeadline(time.Now().Add(eventually.Patience)), b.SetDeadline(time.Now().Add(eventually.Patience))
	done := make(chan error, 1)
	go func() {
		c := tls.Client(b, client)
		err := c.Handshake()
		if err == nil {
			_, err = c.Read(make([]byte, 1)) // the server's verdict on the certificate comes late
		}
		done <- err
		_ = b.Close()
	}()
	s := tls.Server(a, server)
	err = s.Handshake()
	if err == nil {
		_, err = s.Write([]byte{1})
	}
	_ = a.Close()
	return s.ConnectionState(), errors.Join(err, <-done)
}

// Every way in which Kafka's users keep a key and trusted certificates works with every other one, on both ends.
func TestStoresOfEveryForm(t *testing.T) {
	inline := contents(t, "testdata/keys.pem")
	key := inline[strings.Index(inline, "-----BEGIN PRIVATE"):strings.Index(inline, "-----END PRIVATE")] + "-----END PRIVATE KEY-----"
	chain := contents(t, "testdata/trust.pem")
	keys := [][]string{
		{"keystore.location", "testdata/keys.p12", "keystore.password", "changeit", "keystore.type", "JKS"},
		{"keystore.location", "testdata/keys.jks", "keystore.password", "storepass", "key.password", "keypass"},
		{"keystore.location", "testdata/keys.pem", "keystore.type", "PEM"},
		{"keystore.location", "testdata/encrypted.pem", "key.password", "keypass"},
		{"keystore.location", "testdata/encrypted-3des.pem", "key.password", "keypass"}, // the one way that Kafka reads with Java 17
		{"keystore.key", key, "keystore.certificate.chain", chain},
		{"keystore.key", strings.ReplaceAll(key, "\n", " "), "keystore.certificate.chain", strings.ReplaceAll(chain, "\n", " ")},
	}
	trust := [][]string{
		{"truststore.location", "testdata/trust.p12", "truststore.password", "changeit"},
		{"truststore.location", "testdata/trust.jks", "truststore.password", "changeit"},
		{"truststore.location", "testdata/trust.jks"},
		{"truststore.location", "testdata/trust.pem"},
		{"truststore.certificates", chain},
		{"truststore.location", "testdata/keys.p12", "truststore.password", "changeit"}, // Java trusts the certificates of keys, too
		{"truststore.location", "testdata/keys.jks", "truststore.password", "storepass"},
	}
	windows := filepath.Join(t.TempDir(), "windows.pem")
	if err := os.WriteFile(windows, []byte("\ufeff"+strings.ReplaceAll(inline, "\n", "\r\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	wide := filepath.Join(t.TempDir(), "utf16.pem")
	if err := os.WriteFile(wide, []byte("\xff\xfe"+strings.Join(strings.Split(inline, ""), "\x00")+"\x00"), 0o600); err != nil {
		t.Fatal(err)
	}
	keys = append(keys, []string{"keystore.location", windows}, []string{"keystore.location", wide})
	for i, k := range keys {
		for j, tr := range trust {
			s := open(t, append(append([]string{"client.auth", "required"}, k...), tr...)...)
			state, err := handshake(t, s.Server(), s.Client("localhost:9093"))
			if err != nil || state.PeerCertificates[0].Subject.CommonName != "broker" {
				t.Errorf("keys %d, trust %d: %v", i, j, err)
			}
		}
		if e := open(t, k...).Expiry(); e.Year() < 2100 {
			t.Errorf("keys %d expire %v", i, e)
		}
	}
}

func TestStoresOfOtherTools(t *testing.T) {
	chain := contents(t, "testdata/trust.pem")
	server := open(t, "keystore.location", "testdata/keys.pem").Server()
	client := open(t, "truststore.certificates", chain).Client("localhost")
	for _, keys := range [][]string{
		{"keystore.location", "testdata/unicode.jks", "keystore.password", "schlüssel", "key.password", "пароль€"},
		{"keystore.location", "testdata/bouncy.p12", "keystore.password", "changeit"},
		{"keystore.location", "testdata/keypass.p12", "keystore.password", "changeit", "key.password", "keypass"},
	} {
		if _, err := handshake(t, open(t, keys...).Server(), client); err != nil {
			t.Errorf("%v: %v", keys, err)
		}
	}
	for _, trust := range [][]string{
		{"truststore.location", "testdata/unicode.jks", "truststore.password", "schlüssel"},
		{"truststore.location", "testdata/bouncy.p12", "truststore.password", "changeit"},
		{"truststore.location", "testdata/rc2.p12", "truststore.password", "changeit"},
		{"truststore.location", "testdata/trust.der"},
		{"truststore.location", "testdata/trustout.pem"},
		{"truststore.certificates", "0: Certificate\n" + chain}, // its first byte is that of PKCS12
	} {
		if _, err := handshake(t, server, open(t, trust...).Client("localhost")); err != nil {
			t.Errorf("%v: %v", trust, err)
		}
	}
}

// A store may have any number of keys and trusted certificates. Those that only belong to the chain of a key are not trusted.
func TestStoresWithSeveralEntries(t *testing.T) {
	text := []byte(contents(t, "testdata/several.p12"))
	source := &Source{Setting: "ssl.keystore.location", Password: "changeit"}
	keys, err := readKeys(text, source)
	if err != nil {
		t.Fatal(err)
	}
	chains := map[string]int{}
	for _, k := range keys {
		chains[k.Leaf.Subject.CommonName] = len(k.Certificate)
	}
	if want := map[string]int{"broker": 1, "second": 2}; !maps.Equal(chains, want) {
		t.Errorf("chains of %v certificates, want %v", chains, want)
	}
	trust, err := readTrust(text, source)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, c := range trust.certs {
		names = append(names, c.Subject.CommonName)
	}
	if slices.Sort(names); !slices.Equal(names, []string{"authority", "broker", "second"}) {
		t.Errorf("trusts %v", names)
	}
}

// Bundles have certificates that Go does not take.
func TestTrustLeavesOutWhatCannotBeParsed(t *testing.T) {
	broken := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte("no certificate")}))
	s := open(t, "keystore.location", "testdata/keys.pem", "truststore.certificates", broken+contents(t, "testdata/trust.pem"))
	if _, err := handshake(t, s.Server(), s.Client("localhost")); err != nil {
		t.Error(err)
	}
	o, err := options(t, "truststore.certificates", broken)
	if err == nil {
		_, err = Open(o)
	}
	if err == nil || !strings.Contains(err.Error(), "x509") {
		t.Errorf("nothing but a broken one: %v", err)
	}
}

func TestMistakesNameTheSettingAndTheWay(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) string {
		name = filepath.Join(dir, name)
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return name
	}
	for _, c := range []struct {
		pairs         []string
		setting, want string
	}{
		{[]string{"keystore.location", "testdata/none"}, "ssl.keystore.location", "no such file"},
		{[]string{"keystore.location", "testdata/keys.p12", "keystore.password", "wrong"}, "ssl.keystore.location", "testdata/keys.p12: the password is wrong"},
		{[]string{"keystore.location", "testdata/keys.jks", "keystore.password", "wrong"}, "ssl.keystore.location", "the password is wrong"},
		{[]string{"keystore.location", "testdata/keys.jks", "keystore.password", "storepass"}, "ssl.keystore.location", "is ssl.key.password its password"},
		{[]string{"keystore.location", "testdata/encrypted.pem"}, "ssl.keystore.location", "belongs into ssl.key.password"},
		{[]string{"keystore.location", "testdata/encrypted.pem", "key.password", "wrong"}, "ssl.keystore.location", "is ssl.key.password its password"},
		{[]string{"keystore.location", "testdata/trust.pem"}, "ssl.keystore.location", "no private key"},
		{[]string{"keystore.location", "testdata/trust.jks", "keystore.password", "changeit"}, "ssl.keystore.location", "no private key"},
		{[]string{"keystore.location", "testdata/trust.p12", "keystore.password", "changeit"}, "ssl.keystore.location", "no private key"},
		{[]string{"keystore.location", "testdata/keys.p12"}, "ssl.keystore.location", "password is missing: ssl.keystore.password"},
		{[]string{"keystore.location", "testdata/several.p12", "keystore.password", "wrong"}, "ssl.keystore.location", "the password is wrong"},
		{[]string{"keystore.location", "testdata/encrypted-3des.pem", "key.password", "wrong"}, "ssl.keystore.location", "is ssl.key.password its password"},
		{[]string{"keystore.location", "testdata/keys.pem", "truststore.location", "testdata/trust.p12"}, "ssl.truststore.location", "password is missing: ssl.truststore.password"},
		{[]string{"keystore.location", "testdata/keys.pem", "truststore.location", "testdata/several.p12", "truststore.password", "wrong"}, "ssl.truststore.location", "the password is wrong"},
		{[]string{"keystore.location", "testdata/keys.pem", "truststore.location", "testdata/unmarked.p12", "truststore.password", "changeit"}, "ssl.truststore.location", "keytool -importcert"},
		{[]string{"keystore.location", "testdata/bouncy.p12", "keystore.password", "wrong"}, "ssl.keystore.location", "the password is wrong"},
		{[]string{"keystore.location", "testdata/unicode.jks", "keystore.password", "schlussel"}, "ssl.keystore.location", "the password is wrong"},
		{[]string{"keystore.location", "testdata/keypass.p12", "keystore.password", "changeit"}, "ssl.keystore.location", "is ssl.key.password its password"},
		{[]string{"keystore.location", "testdata/keys.p12", "keystore.password", "“changeit”"}, "ssl.keystore.location", "the password begins with a quote"},
		{[]string{"keystore.location", "testdata/encrypted.pem", "key.password", "key\u00a0pass"}, "ssl.keystore.location", "no-break or invisible space"},
		{[]string{"keystore.location", "testdata/trust.der"}, "ssl.keystore.location", "openssl x509 -inform der"},
		{[]string{"keystore.location", write("half.jks", contents(t, "testdata/keys.jks")[:300])}, "ssl.keystore.location", "damaged or incomplete"},
		{[]string{"keystore.location", write("half.p12", contents(t, "testdata/bouncy.p12")[:300])}, "ssl.keystore.location", "damaged or incomplete"},
		{[]string{"truststore.location", write("list.der", "\x30\x03\x02\x01\x00")}, "ssl.truststore.location", "nor a certificate in DER"},
		{[]string{"truststore.location", "testdata/rejected.pem"}, "ssl.truststore.location", "CN=broker,O=Millrace is left out: its trust settings reject it"},
		{[]string{"keystore.location", "doc.go"}, "ssl.keystore.location", "neither JKS nor PKCS12 nor PEM"},
		{[]string{"keystore.location", write("empty", "")}, "ssl.keystore.location", "it is empty"},
		{[]string{"keystore.location", write("jceks", "\xce\xce\xce\xce")}, "ssl.keystore.location", "JCEKS"},
		{[]string{"keystore.location", "testdata/keys.pem", "truststore.location", "testdata/trust.jks", "truststore.password", "wrong"}, "ssl.truststore.location", "the password is wrong"},
		{[]string{"keystore.key", "x"}, "ssl.keystore.key", "ssl.keystore.certificate.chain"},
		{[]string{"keystore.certificate.chain", "x"}, "ssl.keystore.certificate.chain", "ssl.keystore.key"},
		{[]string{"keystore.key", "x", "keystore.certificate.chain", "x", "keystore.location", "y"}, "ssl.keystore.key", "leave one of them out"},
		{[]string{"truststore.certificates", "x", "truststore.location", "y"}, "ssl.truststore.certificates", "leave one of them out"},
		{[]string{"client.auth", "required"}, "ssl.client.auth", "ssl.truststore.location"},
		{[]string{"enabled.protocols", "TLSv1.1"}, "ssl.enabled.protocols", "TLSv1.2 or TLSv1.3"},
		{[]string{"cipher.suites", "AES"}, "ssl.cipher.suites", "not the name of a cipher suite"},
		{[]string{"cipher.suites", "TLS_DHE_RSA_WITH_AES_128_GCM_SHA256"}, "ssl.cipher.suites", "none of these is available"},
		{[]string{"cipher.suites", "TLS_AES_128_GCM_SHA256", "enabled.protocols", "TLSv1.2"}, "ssl.cipher.suites", "none of these is available"},
	} {
		o, err := options(t, c.pairs...)
		if err == nil {
			_, err = Open(o)
		}
		wrong, ok := errors.AsType[*SettingError](err)
		if !ok || wrong.Setting != c.setting || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%v: %v; want %s: ...%s", c.pairs, err, c.setting, c.want)
		}
	}
}

func TestVersionsAndSuites(t *testing.T) {
	const ecdsaSuite = "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"
	for _, c := range []struct {
		pairs    []string
		min, max uint16
		suites   int
		warnings int
	}{
		{nil, tls.VersionTLS12, tls.VersionTLS13, 0, 0},
		{[]string{"enabled.protocols", "TLSv1.2,TLSv1.1,TLSv1"}, tls.VersionTLS12, tls.VersionTLS12, 0, 0},
		{[]string{"enabled.protocols", "TLSv1.3"}, tls.VersionTLS13, tls.VersionTLS13, 0, 0},
		{[]string{"cipher.suites", ecdsaSuite}, tls.VersionTLS12, tls.VersionTLS12, 1, 0},
		{[]string{"cipher.suites", "TLS_AES_256_GCM_SHA384"}, tls.VersionTLS13, tls.VersionTLS13, 0, 0},
		{[]string{"cipher.suites", "TLS_AES_256_GCM_SHA384," + ecdsaSuite + ",TLS_DHE_RSA_WITH_AES_128_GCM_SHA256"}, tls.VersionTLS12, tls.VersionTLS13, 1, 1},
	} {
		o, err := options(t, c.pairs...)
		if err != nil || o.MinVersion != c.min || o.MaxVersion != c.max || len(o.CipherSuites) != c.suites || len(o.Warnings) != c.warnings {
			t.Errorf("%v: %v, versions %x to %x, suites %v, warnings %v", c.pairs, err, o.MinVersion, o.MaxVersion, o.CipherSuites, o.Warnings)
		}
	}
}

// newPair makes a certificate that signs itself.
func newPair(t testing.TB, name string, valid time.Duration, hosts ...string) tls.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(time.Now().UnixNano()), Subject: pkix.Name{CommonName: name}, DNSNames: hosts,
		NotBefore: time.Now().Add(-48 * time.Hour), NotAfter: time.Now().Add(valid),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
}

func write(t testing.TB, file string, pair tls.Certificate) {
	t.Helper()
	der, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	text := append(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pair.Certificate[0]})...)
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestRefreshTakesGoodFilesAndKeepsTheOldOnesBeforeBad(t *testing.T) {
	file := filepath.Join(t.TempDir(), "keys.pem")
	good := newPair(t, "a", time.Hour, "one", "two")
	write(t, file, good)
	s := open(t, "keystore.location", file)
	shown := func() string { return string(s.Server().Certificates[0].Certificate[0]) }
	refused := func(what, want string) {
		t.Helper()
		changed, err := s.Refresh()
		if changed || err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: changed %t, %v; want %q", what, changed, err, want)
		}
		if changed, err := s.Refresh(); changed || err != nil {
			t.Errorf("%s, seen again: changed %t, %v", what, changed, err)
		}
		if shown() != string(good.Certificate[0]) {
			t.Errorf("%s took the place of the good one", what)
		}
	}
	if changed, err := s.Refresh(); changed || err != nil {
		t.Errorf("same file: changed %t, %v", changed, err)
	}
	write(t, file, newPair(t, "b", time.Hour, "one", "two"))
	refused("another subject", "ssl.allow.dn.changes")
	write(t, file, newPair(t, "a", time.Hour, "one"))
	refused("fewer names", "lacks the name two")
	write(t, file, newPair(t, "a", -time.Hour, "one", "two"))
	refused("an expired certificate", "has expired")
	write(t, file, tls.Certificate{Certificate: newPair(t, "a", time.Hour, "one", "two").Certificate, PrivateKey: good.PrivateKey})
	refused("another's key", "no certificate belongs to the private key")
	if err := os.WriteFile(file, []byte(contents(t, file)[:100]), 0o600); err != nil {
		t.Fatal(err)
	}
	refused("half a file", "no private key")
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	refused("no file", "no such file")
	next := newPair(t, "a", time.Hour, "three", "two", "one")
	write(t, file, next)
	if changed, err := s.Refresh(); !changed || err != nil || shown() != string(next.Certificate[0]) {
		t.Errorf("a good file: changed %t, %v", changed, err)
	}
}

func TestNamesOfServersAreCompared(t *testing.T) {
	keys := []string{"keystore.location", "testdata/keys.pem", "truststore.location", "testdata/trust.pem"}
	s := open(t, keys...)
	if _, err := handshake(t, s.Server(), s.Client("other:9092")); err == nil || !strings.Contains(err.Error(), "not other") {
		t.Errorf("another name: %v", err)
	}
	if _, err := handshake(t, s.Server(), s.Client("127.0.0.1:9092")); err != nil {
		t.Error(err)
	}
	anyName := open(t, append(keys, "endpoint.identification.algorithm", "")...)
	if _, err := handshake(t, s.Server(), anyName.Client("other:9092")); err != nil {
		t.Error(err)
	}
	stranger := &tls.Config{Certificates: []tls.Certificate{newPair(t, "x", time.Hour, "other")}}
	if _, err := handshake(t, stranger, anyName.Client("other:9092")); err == nil || errors.Is(err, io.EOF) {
		t.Errorf("a foreign certificate: %v", err)
	}
}

// Stores that programs in Go write, such as cert-manager's, hash the bytes of a password as if they were characters.
func TestJKSPasswordsOfGoPrograms(t *testing.T) {
	text := []byte(contents(t, "testdata/trust.jks"))
	covered := text[:len(text)-20]
	text = slices.Concat(covered, sha1Of([]byte("\x00\xc3\x00\xbcMighty Aphrodite"), covered))
	if trust, err := readTrust(text, &Source{Password: "ü"}); err != nil || len(trust.certs) != 1 {
		t.Errorf("%v, %v", trust, err)
	}
}

func FuzzFormats(f *testing.F) {
	for _, name := range []string{"keys.jks", "trust.jks", "bouncy.p12", "trust.der"} {
		f.Add([]byte(contents(f, "testdata/"+name)))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		_, _ = keysOfJKS(text, &Source{Password: "storepass"})
		_, _ = trustOfDER(text)
		if der, err := definite(text); err == nil {
			if again, err := definite(der); err != nil || !slices.Equal(again, der) {
				t.Errorf("%x becomes %x, and then %x, %v", text, der, again, err)
			}
		}
	})
}
