package admin

import (
	"context"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"strings"

	"millrace/broker/membership"
)

//go:embed page
var pageFiles embed.FS

// pagePolicy allows the page to load only its own files and data.
const pagePolicy = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self'; frame-ancestors 'none'; base-uri 'none'"

// The routes that are listed for scripts that request /. The public ones need no rights.
var (
	publicRoutes = []string{"/metrics", "/healthz", "/readyz"}
	allRoutes    = []string{"/metrics", "/metrics/partitions", "/healthz", "/readyz", "/cluster", "/debug/pprof/"}
)

// routePage serves the page for people at / and its files under /page/. The page omits parts for which a protected
// address has no data.
func (s *Server) routePage(mux *http.ServeMux, routes []string) {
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

// pageMetrics returns the figures for the page's tables of topics and groups.
func (s *Server) pageMetrics(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", metricsType)
	if n := s.node.Load(); n != nil {
		(*n).WritePageMetrics(r.Context(), w)
	}
}

// pageCluster returns the state of the cluster for the page. It is null where GET /cluster returns 404, because
// browsers log each 404 as an error.
func pageCluster(ctx context.Context, c Cluster, _ io.Reader) (any, error) {
	status, err := c.Status(ctx)
	if errors.Is(err, membership.ErrAlone) {
		return json.RawMessage("null"), nil
	}
	return status, err
}

func withPolicy(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Security-Policy", pagePolicy)
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.Header().Set("Cache-Control", "no-cache")
		next.ServeHTTP(w, r)
	})
}
