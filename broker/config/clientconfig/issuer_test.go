package clientconfig

import (
	"encoding/json"
	"encoding/pem"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"millrace/internal/testkit/must"
)

// tokenValues returns the settings of a client of an issuer.
func tokenValues(endpoint string, more map[string]string) map[string]string {
	values := map[string]string{"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER", tokenEndpoint: endpoint, clientIDSetting: "me:1", clientSecretSetting: "a+b/c= "}
	maps.Copy(values, more)
	return values
}

func TestResponsesThatKafkaAccepts(t *testing.T) {
	for body, life := range map[string]time.Duration{
		`{"access_token":"t","expires_in":3600.0}`:                           time.Hour,
		`{"access_token":"t","expires_in":"3600"}`:                           time.Hour,
		`{"access_token":" t ","expires_in":3.6e3,"scope":["a"],"error":{}}`: time.Hour,
		`{"access_token":"t","expires_in":"soon","token_type":7}`:            0,
		`{"access_token":null,"id_token":"t","expires_in":null}`:             0,
	} {
		issuer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, body) }))
		token, got, err := must.Get(newTokenSource(tokenValues(issuer.URL, nil), nil)).ask(t.Context())
		if issuer.Close(); token != "t" || got != life || err != nil {
			t.Errorf("%s: %q for %v, %v", body, token, got, err)
		}
	}
}

func TestTheHeaderIsEncodedOnRequestAlsoForAMirror(t *testing.T) {
	issuer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		id, secret, _ := r.BasicAuth()
		fmt.Fprintf(w, `{"access_token": "%s:%s %s"}`, id, secret, r.FormValue("scope"))
	}))
	defer issuer.Close()
	for _, c := range []struct{ urlencode, scope, want string }{
		{"", "api://a b", "me:1:a+b/c= api://a b"},
		{"false", "api%3A%2F%2Fa%20b", "me:1:a+b/c= api://a b"},
		{"TRUE", "api://a b", "me%3A1:a%2Bb%2Fc%3D api://a b"},
	} {
		values := tokenValues(issuer.URL, map[string]string{urlencodeSetting: c.urlencode, scopeSetting: c.scope})
		var login map[string]string
		must.OK(t, json.Unmarshal(must.Get(must.Get(New(values)).Login()), &login))
		must.OK(t, checkLogin(login, nil))
		for _, values := range []map[string]string{values, login} {
			if token, _, err := must.Get(newTokenSource(values, nil)).ask(t.Context()); token != c.want || err != nil {
				t.Errorf("%v: the issuer got %q, %v", values, token, err)
			}
		}
	}
	if _, err := New(tokenValues(issuer.URL, map[string]string{urlencodeSetting: "yes"})); err == nil || !strings.Contains(err.Error(), "true or false") {
		t.Error(err)
	}
}

func TestTheSecretFollowsNoRedirectToHTTPOrAnotherHost(t *testing.T) {
	plain := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the secret was sent without TLS") }))
	defer plain.Close()
	issuer := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, _, ok := r.BasicAuth(); r.URL.Path == "/token/" && ok {
			fmt.Fprint(w, `{"access_token": "t"}`)
			return
		}
		http.Redirect(w, r, r.URL.Query().Get("to"), http.StatusPermanentRedirect)
	}))
	defer issuer.Close()
	options := map[string]string{"ssl.truststore.certificates": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: issuer.Certificate().Raw}))}
	for to, follows := range map[string]bool{"/token/": true, plain.URL + "/token/": false, strings.Replace(issuer.URL, "127.0.0.1", "localhost", 1) + "/token/": false} {
		token, _, err := must.Get(newTokenSource(tokenValues(issuer.URL+"/token?to="+to, nil), options)).ask(t.Context())
		if follows && token != "t" || !follows && (err == nil || !strings.Contains(err.Error(), "redirects to")) {
			t.Errorf("%s: %q, %v", to, token, err)
		}
	}
}
