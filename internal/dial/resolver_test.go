package dial

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"testing"
)

func TestOutageOfASearchDomainIsNoUnknownHost(t *testing.T) {
	unknown := &net.DNSError{Err: "no such host", IsNotFound: true}
	servfail := &net.DNSError{Err: "server misbehaving", IsTemporary: true}
	refused := &net.DNSError{Err: "server misbehaving"}
	home := []netip.Addr{netip.MustParseAddr(oldHome)}
	for _, c := range []struct {
		what, host string
		zone, want error // zone is the answer for kafka2.example.com.
	}{
		{"the zone's servers fail", "kafka2", servfail, servfail},
		{"they refuse", "kafka2", refused, refused},
		{"the name is removed", "kafka2", unknown, unknown},
		{"the outage ends after the first look-up", "kafka2", nil, nil},
		{"a rooted name is not searched for", "kafka2.", servfail, unknown},
		{"only the other address family is answered", "kafka2.example.com.", servfail, servfail},
	} {
		first := true
		lookup := func(context.Context, string) ([]netip.Addr, error) {
			if !first {
				return home, nil
			}
			first = false
			return nil, unknown // Go's resolver prefers the error of the bare name
		}
		strict := func(_ context.Context, name string) ([]netip.Addr, error) {
			if name == "kafka2.example.com." {
				return home, c.zone
			}
			return nil, unknown
		}
		addrs, err := confirmingUnknown(t.Context(), c.host, lookup, strict, func() []string { return []string{"prod.example.com", "example.com."} })
		if !errors.Is(err, c.want) || (err == nil) != slices.Equal(addrs, home) {
			t.Errorf("%s: %v, %v", c.what, addrs, err)
		}
	}
}

func TestSearchListIsTheResolvers(t *testing.T) {
	for conf, want := range map[string][]string{
		"":                             {"own.example"},
		"nameserver ::1\n# search a\n": {"own.example"},
		"domain a\nsearch b\tc.\noptions ndots:5": {"b", "c."},
		"search b c\ndomain a\n":                  {"a"},
	} {
		if got := searchListOf(conf, "kafka1.own.example"); !slices.Equal(got, want) {
			t.Errorf("%q: %q, want %q", conf, got, want)
		}
	}
}
