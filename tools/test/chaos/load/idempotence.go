package load

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/tools/test/chaos/history"
)

// dripMin is the least time between the records of a producer that probes idempotence. It exceeds librdkafka's linger.ms.
const dripMin = 6 * time.Millisecond

// ProbeIdempotence makes the producer send the records of a burst one by one, because librdkafka sends a further batch only
// while fewer than five records of the partition are in flight. A failed record or a raised epoch then fails the run. It must be
// called before any client runs.
func (p *Producer) ProbeIdempotence() {
	p.drips, p.mustDeliver = true, true
	p.target.keepEpoch = append(p.target.keepEpoch, p.number)
}

// raisedEpochs returns an event for each record that a producer has sent with a new epoch, although it had to keep its first one.
func (t *Target) raisedEpochs(fetches kgo.Fetches) (events []history.Event) {
	fetches.EachRecord(func(r *kgo.Record) {
		if r.ProducerEpoch <= 0 {
			return
		}
		where := history.Where{Topic: r.Topic, Partition: r.Partition}
		e := read(history.Event{Kind: history.Renumbered, Where: where, Offset: r.Offset, Epoch: int32(r.ProducerEpoch)}, r.Value)
		if slices.Contains(t.keepEpoch, e.ID.Producer()) {
			events = append(events, e)
		}
	})
	return events
}
