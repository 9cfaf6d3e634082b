package dial

import (
	"context"
	"net"
	"net/netip"
	"os"
	"strings"
)

type lookupFunc func(ctx context.Context, host string) ([]netip.Addr, error)

// lookupBySystem asks the system's resolver.
func lookupBySystem(ctx context.Context, host string) ([]netip.Addr, error) {
	return confirmingUnknown(ctx, host, by(net.DefaultResolver), by(&net.Resolver{StrictErrors: true}), systemSearchList)
}

func by(r *net.Resolver) lookupFunc {
	return func(ctx context.Context, host string) ([]netip.Addr, error) { return r.LookupNetIP(ctx, "ip", host) }
}

// confirmingUnknown looks a host up, and calls it unknown only if the name servers say so for each name that it may stand for.
//
// Go's resolver tries a name with each domain of the search list, but reports the error of the bare name. So while the servers of
// example.com fail, kafka2 is "no such host". StrictErrors alone would not show a refusal, which Go does not count as temporary. It
// only keeps the answer for one address family from hiding the failure for the other.
func confirmingUnknown(ctx context.Context, host string, lookup, strict lookupFunc, searchList func() []string) ([]netip.Addr, error) {
	addrs, err := lookup(ctx, host)
	if !Unknown(err) {
		return addrs, err
	}
	name, rooted := strings.CutSuffix(host, ".")
	names := []string{name}
	if !rooted {
		for _, domain := range searchList() {
			names = append(names, name+"."+strings.TrimSuffix(domain, "."))
		}
	}
	for _, name := range names {
		switch _, failure := strict(ctx, name+"."); {
		case failure == nil:
			return lookup(ctx, host) // the outage has just ended
		case !Unknown(failure):
			return nil, failure
		}
	}
	return nil, err
}

func systemSearchList() []string {
	conf, _ := os.ReadFile("/etc/resolv.conf") // the resolver works without it too
	own, _ := os.Hostname()
	return searchListOf(string(conf), own)
}

// searchListOf returns the search list of a resolv.conf: its last search or domain line, or else the domain of the machine's name.
func searchListOf(conf, hostname string) (domains []string) {
	if _, domain, ok := strings.Cut(hostname, "."); ok {
		domains = []string{domain}
	}
	for line := range strings.Lines(conf) {
		if f := strings.Fields(line); len(f) > 1 && (f[0] == "search" || f[0] == "domain") {
			domains = f[1:]
		}
	}
	return domains
}
