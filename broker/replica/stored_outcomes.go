package replica

import (
	"errors"
	"fmt"
	"slices"

	"millrace/engine"
	"millrace/engine/producer"
)

// EndStoredTransactions begins the epoch in which a partition is held, and appends a marker for each of some open
// transactions. They have ended on another replica: those in aborted by an abort, all others by a commit. It blocks on the
// device.
func (p *Partition) EndStoredTransactions(epoch int32, open []producer.Entry, aborted []engine.AbortedTxn) error {
	return p.set.dirs.DirOf(p.log).Do(func() error {
		p.transitionMu.Lock()
		defer p.transitionMu.Unlock()
		if in, held := p.Held(); !held || in != epoch {
			return ErrNotLeader
		}
		if err := beginEpoch(p.log, epoch); err != nil {
			return err
		}
		for _, e := range open {
			m := &producer.Marker{
				Transaction: producer.Transaction{ProducerID: e.ProducerID, Epoch: e.ProducerEpoch, Start: producer.Unnamed},
				MarkerEpoch: e.ProducerEpoch, CoordinatorEpoch: max(e.CoordinatorEpoch, 0),
				Commit: !slices.ContainsFunc(aborted, func(t engine.AbortedTxn) bool {
					return t.ProducerID == e.ProducerID && t.FirstOffset <= e.TxnStartOffset && e.TxnStartOffset <= t.LastOffset
				}),
			}
			if err := p.appendMarker(epoch, m); err != nil {
				return fmt.Errorf("end the transaction of producer %d: %w", e.ProducerID, err)
			}
		}
		return nil
	})
}

// appendMarker appends a marker to the log of a held partition. It waits for room in a busy log.
func (p *Partition) appendMarker(epoch int32, m *producer.Marker) error {
	for {
		r := p.markerRequest(m)
		r.LeaderEpoch = epoch
		if _, err := p.log.Append(r); !errors.Is(err, engine.ErrBusy) {
			return err
		}
		if err := p.log.WaitRoom(); err != nil {
			return err
		}
	}
}
