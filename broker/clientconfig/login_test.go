package clientconfig

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"millrace/tools/millrace/authority"
)

func TestALoginWorksWithoutItsFiles(t *testing.T) {
	dir := t.TempDir()
	file, err := authority.New(dir, time.Now(), time.Hour).Client("mirror")
	if err != nil {
		t.Fatal(err)
	}
	s, err := New(map[string]string{
		"security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-256", "sasl.jaas.config": `a.B required username="alice" password="horse";`,
		"ssl.truststore.location": filepath.Join(dir, "ca.pem"), "ssl.keystore.location": filepath.Join(dir, file), "ssl.enabled.protocols": "TLSv1.3",
	})
	if err != nil {
		t.Fatal(err)
	}
	text, err := s.Login()
	if err != nil || strings.Contains(string(text), dir) {
		t.Fatalf("the login names a file, or: %v", err)
	}
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	got, err := FromLogin(text)
	if err != nil {
		t.Fatal(err)
	}
	want, have := s.Store.Client("h"), got.Store.Client("h")
	if got.Protocol != "SASL_SSL" || got.User != "alice" || got.SASL.Name() != "SCRAM-SHA-256" {
		t.Errorf("got %s as %s with %s", got.Protocol, got.User, got.SASL.Name())
	}
	if !have.RootCAs.Equal(want.RootCAs) || !have.Certificates[0].Leaf.Equal(want.Certificates[0].Leaf) || have.MinVersion != want.MinVersion {
		t.Error("the TLS configuration differs")
	}
}

func TestAnEmptyLoginIsPlainText(t *testing.T) {
	text, err := (*Settings)(nil).Login()
	if err != nil {
		t.Fatal(err)
	}
	if s, err := FromLogin(text); err != nil || s.Protocol != "PLAINTEXT" || s.User != Anonymous {
		t.Errorf("%+v, %v", s, err)
	}
}

func TestTokensCannotBecomeALogin(t *testing.T) {
	s, err := New(map[string]string{"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER", tokenEndpoint: "file:///token"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Login(); err == nil || !strings.Contains(err.Error(), "use SCRAM") {
		t.Error(err)
	}
}

func TestALoginThatNamesAFileIsRefused(t *testing.T) {
	file := filepath.Join(t.TempDir(), "secret")
	for _, login := range []map[string]string{
		{"security.protocol": "SSL", "ssl.truststore.location": file},
		{"security.protocol": "SSL", "ssl.keystore.location": file},
		{"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER", tokenEndpoint: "file://" + file},
		{"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER", "sasl.jaas.config": `a.B required ssl.truststore.location="` + file + `";`},
	} {
		text, _ := json.Marshal(login)
		if _, err := FromLogin(text); err == nil || strings.Contains(err.Error(), file) {
			t.Errorf("%v: %v", login, err)
		}
	}
}
