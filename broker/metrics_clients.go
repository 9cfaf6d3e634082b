package broker

import (
	"io"

	"millrace/internal/printable"
	"millrace/internal/promtext"
)

// HiddenName is the value of labels that would name a user, a client id or an address on the protected admin address.
const HiddenName = "(hidden)"

// WriteClientMetrics writes, in Prometheus' text format, the metrics that are about single clients or that clients have
// pushed. WriteMetrics has none of them. Unless named is set, the output has no name of a user, client id, address or
// subscription, and nothing that a client has pushed.
func (b *Broker) WriteClientMetrics(w io.Writer, named bool) {
	b.writeThrottledClients(w, named)
	if named {
		b.telemetry.WriteSeries(w, func(name, help string) { promtext.Declare(w, name, help) }, printable.Label)
	}
}
