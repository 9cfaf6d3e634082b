package clientconfig

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testnames"
)

func TestBrokersAndIssuersAreReachedWithoutANameServer(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"access_token": "t"}`) }))
	defer server.Close()
	address := testnames.OfLocalhost(server.Listener.Addr().String())
	testnames.SurvivesSilence(t, func() error {
		conn, err := new(Settings).Dial(t.Context(), "tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	})
	source := must.Get(newTokenSource(map[string]string{tokenEndpoint: "http://" + address, clientIDSetting: "me", clientSecretSetting: "secret"}, nil))
	testnames.SurvivesSilence(t, func() error {
		_, err := source.request(t.Context())
		return err
	})
}
