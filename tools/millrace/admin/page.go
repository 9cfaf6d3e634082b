package admin

import (
	"context"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"strings"
	"time"

	"millrace/broker/monitor/overview"
	"millrace/tools/millrace/internal/records"
)

//go:embed page
var pageFiles embed.FS

// pagePolicy allows the page to load only its own files and data.
const pagePolicy = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self'; frame-ancestors 'none'; base-uri 'none'; form-action 'none'"

// The routes that are listed for scripts that request /. The public ones need no rights.
var (
	publicRoutes = []string{"/metrics", "/healthz", "/readyz"}
	allRoutes    = []string{"/metrics", "/metrics/partitions", "/healthz", "/readyz", "/cluster", "/debug/pprof/"}
)

// routePage serves the page for people at / and its files under /page/.
func routePage(mux *http.ServeMux, routes []string) {
	files, err := fs.Sub(pageFiles, "page")
	if err != nil {
		panic("BUG: " + err.Error())
	}
	serve := http.FileServerFS(files)
	mux.Handle("GET /page/{file}", http.StripPrefix("/page/", withPolicy(serve)))
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, r *http.Request) {
		if !strings.Contains(r.Header.Get("Accept"), "text/html") {
			fmt.Fprintln(w, "millrace\n\n"+strings.Join(routes, "\n"))
			return
		}
		withPolicy(serve).ServeHTTP(w, r)
	})
}

// pageData has the routes below /page/ that name topics, groups and clients.
var pageData = map[string]pageSource{"topics": pageTopics, "topic": pageTopic, "groups": pageGroups, "group": pageGroup, "producers": pageProducers, "clients": pageClients}

// pageSource returns the JSON value for a request of the page.
type pageSource func(ctx context.Context, n Node, query url.Values) (any, error)

// routeFullPage adds the routes from which the page loads its data.
func (s *Server) routeFullPage(mux *http.ServeMux) {
	mux.Handle("GET /page/status", s.onPage(pageStatus))
	for name, source := range pageData {
		mux.Handle("GET /page/"+name, s.onPage(source))
	}
}

// routePublicPage is routeFullPage for a protected address.
func (s *Server) routePublicPage(mux *http.ServeMux) {
	mux.Handle("GET /page/status", s.onPage(publicPageStatus))
	for name := range pageData {
		mux.HandleFunc("GET /page/"+name, elsewhere)
	}
	mux.HandleFunc("GET /page/records", elsewhere)
}

func (s *Server) onPage(source pageSource) http.Handler {
	return pageJSON(func(r *http.Request) (any, error) {
		n, err := s.running()
		if err != nil {
			return nil, err
		}
		return source(r.Context(), n, r.URL.Query())
	})
}

// pageJSON responds with the value or the error of load.
func pageJSON(load func(*http.Request) (any, error)) http.Handler {
	return withPolicy(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "no-store")
		data, err := load(r)
		_, bad := errors.AsType[badRequest](err)
		switch {
		case bad:
			answerError(w, http.StatusBadRequest, err)
		case errors.Is(err, records.ErrDenied):
			answerError(w, http.StatusForbidden, err)
		case errors.Is(err, overview.ErrNotFound), errors.Is(err, records.ErrNotFound):
			answerError(w, http.StatusNotFound, err)
		case err != nil:
			answerError(w, http.StatusServiceUnavailable, err)
		default:
			w.Header().Set("Content-Type", "application/json")
			enc := json.NewEncoder(w)
			enc.SetEscapeHTML(false) // it could make names six times as long
			_ = enc.Encode(data)     // fails only if the client has disconnected
		}
	}))
}

// running returns the broker, or an error while it starts or ends and after it has failed.
func (s *Server) running() (Node, error) {
	switch why, err, n := s.state.Load(), s.failed.Load(), s.node.Load(); {
	case err != nil:
		return nil, fmt.Errorf("failed: %w", *err)
	case why != nil:
		return nil, errors.New(*why)
	case n == nil:
		return nil, errors.New("not ready")
	default:
		return *n, nil
	}
}

// freshness is a part of each response to the page.
type freshness struct {
	Age     int64    `json:"age_ms"`
	Missing []string `json:"missing,omitempty"`
}

func freshnessOf(c overview.Collected) freshness {
	return freshness{time.Since(c.At).Milliseconds(), firstLines(c.Missing)}
}

// firstLines bounds a list of messages.
func firstLines(lines []string) []string {
	const most = 20
	if len(lines) <= most {
		return lines
	}
	return append(lines[:most:most], fmt.Sprintf("and %d more", len(lines)-most))
}

func withPolicy(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Security-Policy", pagePolicy)
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.Header().Set("Referrer-Policy", "no-referrer")
		w.Header().Set("Cache-Control", "no-cache")
		next.ServeHTTP(w, r)
	})
}
