package admin

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
)

// privateDomains cannot be registered in the public DNS. Kubernetes names its services below svc and cluster.local.
var privateDomains = []string{"*.localhost", "*.local", "*.internal", "*.home.arpa", "*.svc"}

// AllowHosts adds DNS names under which browsers may use an address that is not protected. "*.example.com" stands for all
// names below that domain, and "*" for any. It must be called before Listen.
func (s *Server) AllowHosts(names ...string) { s.hosts = append(s.hosts, names...) }

// checkHost guards against DNS rebinding, in which a web page makes its own name resolve to this address and then reads
// from it as from its own server. Such a page cannot choose the Host header, so browsers are served only under names that
// no stranger can own: IP addresses, names without a dot, private domains, the name of this machine or of addr, and allowed.
// On loopback that holds for every client. Elsewhere other clients may use any name, as Prometheus does with that of a service.
// The routes for supervisors and Prometheus are served under any name.
func checkHost(addr string, loopback bool, allowed []string, next http.Handler) http.Handler {
	machine, _ := os.Hostname() // an empty name allows nothing
	known := slices.Concat(privateDomains, allowed, []string{machine, addr})
	for i := range known {
		known[i] = hostName(known[i])
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if name := hostName(r.Host); !slices.Contains(publicRoutes, r.URL.Path) && (loopback || mayBeBrowser(r.Header)) && !isKnownHost(name, known) {
			answerError(w, http.StatusForbidden, fmt.Errorf("the admin address does not serve this path under the name %s, which a foreign web page "+
				"could have (DNS rebinding): use an IP address or localhost, or start the broker with --admin-hosts %s", name, name))
			return
		}
		next.ServeHTTP(w, r)
	})
}

// hostName returns a host in lower case, without a port, brackets or the dot of the root.
func hostName(host string) string {
	host = strings.TrimSpace(host)
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	return strings.ToLower(strings.TrimSuffix(strings.Trim(host, "[]"), "."))
}

func isKnownHost(name string, known []string) bool {
	if _, err := netip.ParseAddr(name); err == nil || !strings.Contains(name, ".") {
		return true
	}
	return slices.ContainsFunc(known, func(pattern string) bool {
		return pattern == name || pattern == "*" || strings.HasPrefix(pattern, "*.") && strings.HasSuffix(name, pattern[1:])
	})
}

// mayBeBrowser reports whether a request may come from a web page. A page can add headers and replace some, User-Agent among
// them, but the Fetch standard leaves Accept-Encoding to the browser: it lists several encodings, or identity in a request
// with Range. Go's client, and so Prometheus and the millrace command, send gzip alone, and curl sends none. The other headers
// give away a browser behind a proxy that rewrites Accept-Encoding.
func mayBeBrowser(h http.Header) bool {
	if strings.Contains(strings.Join(h.Values("Accept-Encoding"), ","), ",") {
		return true
	}
	return slices.ContainsFunc([]string{"Range", "Accept-Language", "Origin", "Sec-Fetch-Site"}, func(name string) bool { return h[name] != nil })
}
