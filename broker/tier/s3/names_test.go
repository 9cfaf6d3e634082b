package s3

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"millrace/internal/testkit/testnames"
)

func TestStoreIsReachedWithoutANameServer(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	transport := &http.Transport{DisableKeepAlives: true}
	configureTransport(transport)
	testnames.SurvivesSilence(t, func() error {
		resp, err := (&http.Client{Transport: transport}).Get("http://" + testnames.OfLocalhost(server.Listener.Addr().String()))
		if err != nil {
			return err
		}
		return resp.Body.Close()
	})
}
