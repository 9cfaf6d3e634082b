package config

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"millrace/broker/security/auth"
)

// Listener is one address of listeners or advertised.listeners.
type Listener struct {
	Name string // in upper case
	Host string // without brackets; empty means all addresses, when listening
	Port int    // 0 means any free port or, if advertised, the port of the listener with this name
	// Protocol determines whether the listener uses TLS and SASL.
	Protocol Protocol
}

// Address returns the address for net.Listen.
func (l Listener) Address() string { return net.JoinHostPort(l.Host, strconv.Itoa(l.Port)) }

func (l Listener) String() string { return l.Name + "://" + l.Address() }

// Wildcard reports whether the host means all addresses. Such a host is valid for listening, but not for clients.
func (l Listener) Wildcard() bool {
	ip := net.ParseIP(l.Host)
	return l.Host == "" || ip != nil && ip.IsUnspecified()
}

// Listeners returns the addresses to listen on. A name may have several addresses with the same port, which --bind-addr
// creates.
func (b *Broker) Listeners() ([]Listener, error) {
	list, err := parseListeners("listeners", b.get("listeners").list)
	if err != nil {
		return nil, err
	}
	if len(list) == 0 {
		return nil, invalid("listeners", "listeners must name at least one address")
	}
	for i := range list {
		l := &list[i]
		if l.Protocol, err = b.protocolOf(l.Name); err != nil {
			return nil, err
		}
		for _, o := range list[:i] {
			switch {
			case l.Name == o.Name && (l.Port != o.Port || l.Host == o.Host):
				return nil, invalid("listeners", "listeners: the name %s is given twice: each listener needs its own", l.Name)
			case l.Name != o.Name && l.Port == o.Port && l.Port != 0 && !twoStacks(l.Host, o.Host):
				return nil, invalid("listeners", "listeners: %s and %s both have port %d: each listener needs its own, unless one address is IPv4 and the other IPv6", o.Name, l.Name, l.Port)
			}
		}
	}
	return b.controllerLast(list)
}

// twoStacks reports whether one host is an IPv4 address and the other an IPv6 one.
func twoStacks(a, b string) bool {
	x, y := net.ParseIP(a), net.ParseIP(b)
	return x != nil && y != nil && (x.To4() == nil) != (y.To4() == nil)
}

// AdvertisedListeners returns the addresses for clients. If none are set, they are those of Listeners, including wildcard
// addresses.
func (b *Broker) AdvertisedListeners() ([]Listener, error) {
	const setting = "advertised.listeners"
	listeners, err := b.Listeners()
	if err != nil {
		return nil, err
	}
	list, err := parseListeners(setting, b.get(setting).list)
	if err != nil {
		return nil, err
	}
	if len(list) == 0 {
		return listeners, nil
	}
	var names []string
	for _, l := range listeners {
		names = append(names, l.Name)
	}
	for i := range list {
		l := &list[i]
		switch {
		case l.Wildcard() && l.Host != "": // as in Kafka, no host means the machine's name
			return nil, invalid(setting, "%s: clients cannot connect to %s: name a host that they can reach", setting, l)
		case !slices.Contains(names, l.Name):
			return nil, invalid(setting, "%s: %s is not in listeners, which has %s", setting, l.Name, joinComma(slices.Compact(names)))
		case slices.ContainsFunc(list[:i], func(o Listener) bool { return o.Name == l.Name }):
			return nil, invalid(setting, "%s: the name %s is given twice", setting, l.Name)
		}
		l.Protocol = listeners[slices.Index(names, l.Name)].Protocol
	}
	return b.advertiseController(list, listeners)
}

// ParseListeners returns the listeners and advertised listeners in values, which may be incomplete otherwise.
func ParseListeners(values map[string]string) (listeners, advertised []Listener, err error) {
	given := map[string]string{}
	for _, name := range []string{"listeners", "advertised.listeners", "listener.security.protocol.map", controllerListenerSetting} {
		if values[name] != "" {
			given[name] = values[name]
		}
	}
	b, err := parseAll(given)
	if err != nil {
		return nil, nil, err
	}
	if listeners, err = b.Listeners(); err != nil {
		return nil, nil, err
	}
	advertised, err = b.AdvertisedListeners()
	return listeners, advertised, err
}

// Open reports whether a listener is unprotected: other machines can connect, clients need no login or certificate, and
// there is no authorizer or anonymous clients are super users.
func (b *Broker) Open(l Listener) bool {
	ip := net.ParseIP(l.Host)
	local := l.Host == "localhost" || ip != nil && ip.IsLoopback()
	proven := l.Protocol.SASL() || l.Protocol == SSL && b.ForListener(l.Name).Text("ssl.client.auth") == "required"
	authorizer, authorizes := b.Authorizer()
	return !local && !proven && (!authorizes || slices.Contains(authorizer.SuperUsers, auth.Anonymous.String()))
}

// parseListeners parses elements of the form name://host:port.
func parseListeners(setting string, list []string) ([]Listener, error) {
	var out []Listener
	for _, e := range list {
		bad := func(format string, args ...any) ([]Listener, error) {
			return nil, invalid(setting, "%s: %s: %s", setting, shorten(e), fmt.Sprintf(format, args...))
		}
		name, address, ok := strings.Cut(e, "://")
		if !ok || name == "" {
			return bad("write PLAINTEXT://host:port")
		}
		host, port, err := net.SplitHostPort(address)
		if err != nil {
			return bad("write PLAINTEXT://host:port, an IPv6 address in brackets")
		}
		if strings.ContainsAny(host, " /") {
			return bad("%q is no host", host)
		}
		n, err := strconv.ParseUint(port, 10, 16)
		if err != nil {
			return bad("%q is no port", port)
		}
		out = append(out, Listener{Name: strings.ToUpper(name), Host: host, Port: int(n)})
	}
	return out, nil
}
