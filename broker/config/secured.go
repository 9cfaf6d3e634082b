package config

import (
	"fmt"
	"slices"
	"strings"
)

// Secured reports whether settings ask for an authorizer, or for a listener with TLS or SASL. No port of such a broker may be
// open to everyone. The values may be incomplete, and invalid listeners count as secured.
func Secured(values map[string]string) bool {
	listeners, _, err := ParseListeners(values)
	return err != nil || values["authorizer.class.name"] != "" ||
		slices.ContainsFunc(listeners, func(l Listener) bool { return l.Protocol != Plaintext })
}

// TLSBetweenNodes returns the line with which the file asks for TLS between Kafka's brokers or controllers, as NAME=VALUE with its
// place; "" if it has none. The cluster port carries all that traffic here.
func (f *File) TLSBetweenNodes() string {
	named, err := parseAll(map[string]string{protocolMap: f.written[protocolMap].value})
	if err != nil {
		return "" // Parse has reported it
	}
	for _, key := range []string{"inter.broker.listener.name", "security.inter.broker.protocol", "controller.listener.names", "control.plane.listener.name"} {
		l := f.written[key]
		for _, name := range splitList(l.value) {
			if protocol, err := named.protocolOf(name); err == nil && protocol.TLS() {
				return fmt.Sprintf("%s=%s (%s)", key, shorten(strings.TrimSpace(l.value)), l.in(f.name))
			}
		}
	}
	return ""
}
