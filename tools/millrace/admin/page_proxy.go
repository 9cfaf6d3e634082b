package admin

import (
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"net/http"
	"net/http/httputil"
	"net/url"
	"regexp"
)

// proxiedPath matches the routes that the page loads or links to.
var proxiedPath = regexp.MustCompile(`^/(|page/[a-z]+(\.[a-z]+)?|metrics|metrics/partitions|cluster)$`)

// PageProxy returns a server for a loopback address. It passes the page's requests to the socket of the broker that runs on
// a data directory. The socket has all permissions, so only GET requests for the page's routes are passed on. Other users
// of the machine can connect to loopback, so all routes are below root, which is a secret.
func PageProxy(dir string) (server *http.Server, root string) {
	root = "/" + rand.Text() + "/"
	proxy := &httputil.ReverseProxy{
		Transport: SocketTransport(dir),
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL = &url.URL{Scheme: "http", Host: "localhost", Path: r.In.URL.Path[len(root)-1:], RawQuery: r.Out.URL.RawQuery}
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) {
			answerError(w, http.StatusBadGateway, fmt.Errorf("the broker does not respond on its %s", SocketName))
		},
	}
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		path := r.URL.Path
		switch {
		case !isKnownHost(hostName(r.Host), nil): // see checkHost
			answerError(w, http.StatusForbidden, errors.New("open this page under 127.0.0.1 or localhost"))
		case subtle.ConstantTimeCompare([]byte(path[:min(len(path), len(root))]), []byte(root)) == 0:
			answerError(w, http.StatusForbidden, errors.New("open the whole address that millrace page has printed, with its last slash; it changes with each start"))
		case r.Method != http.MethodGet || !proxiedPath.MatchString(path[len(root)-1:]):
			answerError(w, http.StatusForbidden, errors.New("millrace page serves only the read-only page"))
		default:
			proxy.ServeHTTP(w, r)
		}
	})
	return newHTTPServer(handler), root
}
