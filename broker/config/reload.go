package config

import (
	"slices"
	"strings"
)

// storeSettings are the settings that name the certificate files of a listener.
var storeSettings = []string{"ssl.keystore.location", "ssl.keystore.type", "ssl.truststore.location", "ssl.truststore.type"}

// AsksForReload reports whether an alteration sets a listener's key store or trust store to the value that it has. As in
// Kafka, that is a request to read the file again. Other values are refused, because no client may choose a file.
func (b *Broker) AsksForReload(op Alteration) bool {
	s, listener := ofListener(op.Name)
	if s == nil || op.Op != OpSet || op.Value == nil || !slices.Contains(storeSettings, s.Name) {
		return false
	}
	listeners, _ := b.Listeners() // New has checked them
	return *op.Value == b.ForListener(listener).Text(s.Name) &&
		slices.ContainsFunc(listeners, func(l Listener) bool { return l.Protocol.TLS() && strings.EqualFold(l.Name, listener) })
}
