package config

import "strings"

// Protocol is a listener's security protocol. It determines whether clients use TLS and SASL.
type Protocol int8

// The protocols, by Kafka's names.
const (
	Plaintext     Protocol = iota // PLAINTEXT
	SSL                           // TLS; clients need a certificate if ssl.client.auth requires one
	SASLPlaintext                 // SASL without encryption
	SASLSSL                       // SASL over TLS
)

const protocolMap = "listener.security.protocol.map"

var protocolNames = []string{Plaintext: "PLAINTEXT", SSL: "SSL", SASLPlaintext: "SASL_PLAINTEXT", SASLSSL: "SASL_SSL"}

func (p Protocol) String() string { return protocolNames[p] }

// TLS reports whether connections are encrypted.
func (p Protocol) TLS() bool { return p == SSL || p == SASLSSL }

// SASL reports whether clients must log in.
func (p Protocol) SASL() bool { return p == SASLPlaintext || p == SASLSSL }

// protocolNamed returns the protocol with a name. Case is ignored.
func protocolNamed(name string) (Protocol, bool) {
	for p, n := range protocolNames {
		if strings.EqualFold(n, name) {
			return Protocol(p), true
		}
	}
	return 0, false
}

// protocolOf returns the protocol of a listener: that in listener.security.protocol.map, or else the one with the
// listener's name.
func (b *Broker) protocolOf(name string) (Protocol, error) {
	const setting = protocolMap
	guarded := false // the map has a protected protocol for a listener with a custom name
	for _, e := range b.get(setting).list {
		of, protocol, ok := strings.Cut(e, ":")
		p, known := protocolNamed(strings.TrimSpace(protocol))
		of = strings.TrimSpace(of)
		own := strings.EqualFold(of, name)
		if !ok || own && !known {
			return 0, invalid(setting, "%s: %s: write NAME:PROTOCOL with one of %s", setting, shorten(e), joinComma(protocolNames))
		}
		if own {
			return p, nil
		}
		_, standard := protocolNamed(of) // Kafka's example files have all standard names in the map
		guarded = guarded || (p != Plaintext || !known) && !standard
	}
	if p, ok := protocolNamed(name); ok {
		return p, nil
	}
	if guarded || strings.HasPrefix(name, "SASL") || strings.HasPrefix(name, "SSL") {
		return 0, invalid("listeners", "listeners: %s: %s must say what it speaks, as %s:SASL_SSL", shorten(name), setting, shorten(name))
	}
	return Plaintext, nil
}
