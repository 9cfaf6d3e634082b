package txn

import (
	"time"

	"millrace/broker/coordinator"
	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// SourceID is a transactional id at the source of a mirror.
type SourceID struct {
	ID         string
	ProducerID int64
	Committed  bool // its last transaction was committed, and it has begun no other
}

// copied reports whether CopyIDs has made the entry. No producer has a timeout of 0.
func (e *entry) copied() bool { return e.epoch == fencedEpoch && e.timeoutMs == 0 }

// copyRenewals is how often a copied id is written again within Config.IDExpiration, while the source has it.
const copyRenewals = 8

// CopyIDs stores the ids whose last transaction was committed at the source, and removes copies that no longer say the truth.
// It leaves alone the ids that a producer has used here. The response is an EndTxnResponse.
//
// A copied id confirms a commit that its producer repeats, as Flink does whenever it starts from a checkpoint. It does so for
// every epoch, because ListTransactions does not tell the epoch. It begins no transaction, and InitProducerId gives it a new
// producer id.
func (s *Machine) CopyIDs(now time.Time, token any, list []SourceID) Effects {
	s.begin(now)
	renewBefore := now.Add(-s.cfg.IDExpiration / copyRenewals).UnixMilli()
	for _, c := range list {
		t := s.ids[c.ID]
		switch {
		case c.ID == "" || len(c.ID) > idBytesMax, t != nil && !t.copied(), t == nil && !c.Committed:
			continue
		case !c.Committed:
			s.change(t)
			delete(s.ids, t.id)
			s.fx.Records = append(s.fx.Records, coordinator.Record{Key: appendKey(t.id)})
			continue
		case t == nil:
			t = s.add(c.ID)
		case t.producerID == c.ProducerID && t.updatedMs > renewBefore:
			continue
		default:
			s.change(t)
		}
		t.producerID, t.epoch, t.state = c.ProducerID, fencedEpoch, CompleteCommit
		s.write(t)
	}
	s.fx.Replies = append(s.fx.Replies, reply(token, 0, kmsg.NewPtrEndTxnResponse()))
	return s.take()
}

// endCopied handles EndTxn for a copied id.
func (t *transactional) endCopied(from identity, commit bool) int16 {
	if commit && from.producerID == t.producerID {
		return errcode.None
	}
	return errcode.ProducerFenced
}

// retired reports whether a producer id was given out before the cluster's first mirror began. The source may have it too.
func (s *Machine) retired(producerID int64) bool {
	return s.cfg.FirstProducerID != nil && producerID < s.cfg.FirstProducerID()
}
