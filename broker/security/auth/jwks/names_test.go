package jwks

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testnames"
)

func TestIssuerIsReachedWithoutANameServer(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()
	trust := server.Client().Transport.(*http.Transport).TLSClientConfig.Clone()
	trust.ServerName = "example.com" // the name in the server's certificate
	s := must.Get(New(Options{URL: "https://" + testnames.OfLocalhost(server.Listener.Addr().String()), TLS: trust}))
	testnames.SurvivesSilence(t, func() error {
		_, err := s.fetch(t.Context())
		return err
	})
}
