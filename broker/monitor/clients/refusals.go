package clients

import (
	"io"
	"slices"
	"sync/atomic"

	"millrace/broker/protocol/errcode"
	"millrace/internal/logging"
	"millrace/internal/promtext"

	"github.com/twmb/franz-go/pkg/kerr"
)

// codesMax is above Kafka's error codes. Each is counted at its value plus one, because they begin with -1.
const codesMax = 255

// refusals counts the records that a broker has refused since its start.
type refusals struct {
	records [codesMax + 1]atomic.Int64
	logged  logging.Few
}

// usualRefusals have a series from the start, so that Prometheus sees their first increase.
var usualRefusals = []int16{
	errcode.CorruptMessage, errcode.MessageTooLarge, errcode.NotEnoughReplicas, errcode.TopicAuthorizationFailed, errcode.InvalidTimestamp,
	errcode.KafkaStorageError, errcode.InvalidRecord,
}

// Refused books records of a Produce request that get an error. It logs a sample of the errors after which producers give up.
func (m *Meter) Refused(topic string, code int16, records int) {
	if m == nil {
		return
	}
	m.Failed(code)
	r, o := &m.w.refusals, &m.w.o
	r.records[min(max(int(code)+1, 0), codesMax)].Add(int64(records))
	if err := kerr.TypedErrorForCode(code); losesRecords(err) && r.logged.Allow(o.Now(), topic[:min(len(topic), topicBytesMax)]) {
		o.Logger.Warn("records refused; see: millrace clients", "error", err.Message, "topic", topic[:min(len(topic), topicBytesMax)],
			"client", m.client.ClientID, "user", m.client.User, "host", "/"+m.client.Host)
	}
}

// losesRecords reports whether sending the records again does not help. The errors of sequences and transactions are left out,
// because clients recover from them.
func losesRecords(err *kerr.Error) bool {
	switch err {
	case kerr.CorruptMessage, kerr.MessageTooLarge, kerr.RecordListTooLarge, kerr.InvalidRecord, kerr.InvalidTimestamp, kerr.InvalidRequiredAcks,
		kerr.InvalidTopicException, kerr.UnsupportedCompressionType, kerr.UnsupportedForMessageFormat:
		return true
	}
	return false
}

// WriteMetrics writes the counters of refused records in Prometheus' text format.
func (w *Watcher) WriteMetrics(out io.Writer) {
	promtext.Declare(out, "records_refused_total", "Records of Produce requests that were refused, by the name of the error. A record that is sent again counts again.")
	for i := range w.refusals.records {
		code := int16(i - 1)
		if n := w.refusals.records[i].Load(); n > 0 || slices.Contains(usualRefusals, code) {
			promtext.Sample(out, n, `millrace_records_refused_total{error="`, errorName(code), `"}`)
		}
	}
}

func errorName(code int16) string {
	if err := kerr.TypedErrorForCode(code); err != nil {
		return err.Message
	}
	return "NONE"
}
