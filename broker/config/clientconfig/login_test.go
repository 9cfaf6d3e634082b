package clientconfig

import (
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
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

func TestALoginReadsOnlyTheTokenFilesThatAreAllowed(t *testing.T) {
	s, err := New(map[string]string{"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER", tokenEndpoint: "file:///token"})
	if err != nil {
		t.Fatal(err)
	}
	text, err := s.Login()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := FromLogin(text, "/other"); err == nil || !strings.Contains(err.Error(), "millrace.mirror.token.files") {
		t.Error(err)
	}
	if _, err := FromLogin(text, "/other", "/token"); err != nil {
		t.Error(err)
	}
}

func TestALoginGetsTokensFromAnIssuerWithoutItsTrustStore(t *testing.T) {
	var issued atomic.Int64
	issuer := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"access_token": "token-%d", "expires_in": "3600"}`, issued.Add(1))
	}))
	defer issuer.Close()
	file := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: issuer.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	s, err := New(map[string]string{
		"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER", tokenEndpoint: issuer.URL,
		"sasl.jaas.config": `a.B required clientId="me" clientSecret="horse" extension_pool="p" ssl.truststore.location="` + file + `";`,
	})
	if err != nil {
		t.Fatal(err)
	}
	text, err := s.Login()
	if err = errors.Join(err, os.Remove(file)); err != nil {
		t.Fatal(err)
	}
	if s, err = FromLogin(text); err != nil {
		t.Fatal(err)
	}
	for range 2 { // the second connection gets the same token
		if _, message, err := s.SASL.Authenticate(t.Context(), "h:1"); err != nil || !strings.Contains(string(message), "Bearer token-1\x01pool=p\x01") {
			t.Errorf("%q, %v", message, err)
		}
	}
}

func TestTheIAMOfAWSIsRefusedByName(t *testing.T) {
	for mechanism, handler := range map[string]string{"AWS_MSK_IAM": "IAMClientCallbackHandler", "OAUTHBEARER": "IAMOAuthBearerLoginCallbackHandler"} {
		handler = "software.amazon.msk.auth.iam." + handler
		_, err := New(map[string]string{
			"security.protocol": "SASL_SSL", "sasl.mechanism": mechanism, "sasl.client.callback.handler.class": handler, "sasl.login.callback.handler.class": handler,
		})
		if err == nil || !strings.Contains(err.Error(), "IAM of AWS is not supported") {
			t.Errorf("%s: %v", mechanism, err)
		}
	}
}

func TestALoginThatNamesAFileIsRefused(t *testing.T) {
	file := filepath.Join(t.TempDir(), "secret")
	for _, login := range []map[string]string{
		{"security.protocol": "SSL", "ssl.truststore.location": file},
		{"security.protocol": "SSL", "ssl.keystore.location": file},
		{"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER", tokenEndpoint: "file://" + file},
		{"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER", "sasl.jaas.config": `a.B required ssl.truststore.location="` + file + `";`},
		{"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "GSSAPI", "sasl.jaas.config": `com.sun.security.auth.module.Krb5LoginModule required keyTab="` + file + `" principal="a@B";`},
		{"security.protocol": "SASL_PLAINTEXT", "sasl.jaas.config": `com.sun.security.auth.module.Krb5LoginModule required keyTab="` + file + `" principal="a@B";`},
		{
			"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER", tokenEndpoint: "https://issuer.test", clientIDSetting: "me", clientSecretSetting: "horse",
			"sasl.jaas.config": `a.B required ssl.keystore.location="` + file + `";`,
		},
	} {
		text, _ := json.Marshal(login)
		if _, err := FromLogin(text); err == nil || strings.Contains(err.Error(), file) {
			t.Errorf("%v: %v", login, err)
		}
	}
}
