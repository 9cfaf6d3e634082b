package overview

import (
	"context"
	"sync"
	"time"

	"millrace/broker/monitor/lag"
	"millrace/broker/replica"
	"millrace/internal/cadence"
)

// standstillInterval is the time between two looks at the last stable offsets.
const standstillInterval = 2 * time.Second

// standstills knows since when the last stable offset of each replica has stood below its high watermark. The timestamps of records
// cannot tell that, because producers choose them. Followers are watched too, so that a new leader knows it at once.
type standstills struct {
	mu  sync.Mutex
	all map[*replica.Partition]standstill // is replaced as a whole, and never modified
}

type standstill struct {
	stable int64
	since  time.Time
	// producer returns the producer whose transaction begins at stable. It copies all producers of the log, and so runs only once.
	producer func() (id int64, found bool)
}

// WatchTransactions notes the partitions that open transactions hold back, until ctx ends. It must be called once.
func (c *Collector) WatchTransactions(ctx context.Context) {
	t := cadence.NewTicker(standstillInterval)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.C:
			c.standstills.look(c.o.Partitions, c.o.Now())
		}
	}
}

func (s *standstills) current() map[*replica.Partition]standstill {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.all
}

func (s *standstills) look(partitions *replica.Set, now time.Time) {
	before, all := s.current(), map[*replica.Partition]standstill{}
	for _, t := range partitions.Topics() {
		for _, p := range t.Partitions() {
			if p == nil {
				continue
			}
			end := p.HighWatermark()
			switch stable := p.Log().LastStableOffset(end); {
			case stable >= end:
			case before[p].producer != nil && before[p].stable == stable:
				all[p] = before[p]
			default:
				all[p] = standstill{stable, now, sync.OnceValues(func() (int64, bool) { return producerAt(p, stable) })}
			}
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all = all
}

// producerAt returns the producer of an open transaction that begins at the last stable offset, or before the log start.
func producerAt(p *replica.Partition, stable int64) (id int64, found bool) {
	for _, e := range p.Log().Producers() {
		if e.TxnStartOffset >= 0 && e.TxnStartOffset <= stable {
			return e.ProducerID, true
		}
	}
	return 0, false
}

// lasts reports whether the standstill of a partition has not ended, and is no brief one.
func (s standstill) lasts(p *replica.Partition, now time.Time) bool {
	return now.Sub(s.since) >= lag.Brief && p.LastStableOffset() == s.stable
}

// of returns the transaction that has held a partition back for lag.Brief or longer, or nil.
func (s *standstills) of(p *replica.Partition, now time.Time) *heldPartition {
	still, known := s.current()[p]
	if !known || !still.lasts(p, now) {
		return nil
	}
	if producer, found := still.producer(); found {
		return &heldPartition{still.stable, producer, now.Sub(still.since)}
	}
	return nil
}

// HeldPartitions counts the partitions that this broker leads, and that a transaction has held back for lag.Brief or longer.
func (c *Collector) HeldPartitions() (n int) {
	now := c.o.Now()
	for p, still := range c.standstills.current() {
		if still.lasts(p, now) {
			if _, leads := p.LeaderEpoch(); leads {
				n++
			}
		}
	}
	return n
}
