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

	"millrace/tools/millrace/internal/records"
)

// proxiedPath matches the routes that the page loads or links to.
var proxiedPath = regexp.MustCompile(`^/(|page/[a-z]+(\.[a-z]+)?|metrics|metrics/partitions|cluster)$`)

// PageSources are what PageProxy serves the page from. At least one of Dir and Records must be set.
type PageSources struct {
	// Dir is the data directory of a running broker. Without it the page has only topics and their records.
	Dir string
	// Records reads with the user's own permissions from the cluster at the address Brokers. Without it the page has no records.
	Records *records.Reader
	Brokers string
}

// PageProxy returns a server for a loopback address. It passes the page's requests to the socket of a broker, and reads records
// itself. The socket has all permissions, so only GET requests for the page's routes are passed on. Other users
// of the machine can connect to loopback, so all routes are below root, which is a secret.
func PageProxy(from PageSources) (server *http.Server, root string) {
	root = "/" + rand.Text() + "/"
	mux := http.NewServeMux()
	if from.Records != nil {
		mux.Handle("GET /page/records", pageJSON(func(r *http.Request) (any, error) { return pageRecords(r.Context(), from.Records, r.URL.Query()) }))
	}
	if from.Dir == "" {
		routeClientPage(mux, from.Records, from.Brokers)
	} else {
		mux.Handle("/", socketProxy(from.Dir))
	}
	page := http.StripPrefix(root[:len(root)-1], mux)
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
			page.ServeHTTP(w, r)
		}
	})
	return newHTTPServer(handler), root
}

func socketProxy(dir string) http.Handler {
	return &httputil.ReverseProxy{
		Transport: SocketTransport(dir),
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL = &url.URL{Scheme: "http", Host: "localhost", Path: r.In.URL.Path, RawQuery: r.Out.URL.RawQuery}
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) {
			answerError(w, http.StatusBadGateway, fmt.Errorf("the broker does not respond on its %s", SocketName))
		},
	}
}
