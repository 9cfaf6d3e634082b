package replica

import (
	"errors"
	"fmt"

	"millrace/engine"
	"millrace/engine/dirs"
	"millrace/internal/disabledrules"
)

// A replica whose damage cannot be replaced in place is rebuilt in three steps: Withdraw on the follower, Dismiss on the leader,
// and Rebuild on the follower. After the first two no acknowledgement of the old log counts, and none can follow.

// ErrNeeded means that a replica cannot be rebuilt now, because it may be elected or is out of service.
var ErrNeeded = errors.New("the replica may be elected, or is out of service")

var (
	errWithdrawn = fmt.Errorf("%w: it is damaged, and will copy the partition again", ErrStopped)
	errRebuilt   = fmt.Errorf("%w: its damaged log was replaced", ErrNotLeader)
)

// SetDamage makes Read refuse ranges that are known to be damaged, because their bytes would be sent unchecked. The caller must
// not change the slice afterwards.
func (p *Partition) SetDamage(ranges []engine.Damage) {
	if len(ranges) == 0 || disabledrules.ServeKnownDamage {
		p.damage.Store(nil)
	} else {
		p.damage.Store(&ranges)
	}
}

// KnownDamage returns the ranges of the last SetDamage. The slice is read-only.
func (p *Partition) KnownDamage() []engine.Damage {
	if known := p.damage.Load(); known != nil {
		return *known
	}
	return nil
}

// endBeforeDamage returns where a read must end, or an error if it begins in a damaged range.
func endBeforeDamage(ranges []engine.Damage, from, upTo int64) (int64, error) {
	for _, d := range ranges {
		if from < d.From {
			upTo = min(upTo, d.From)
		} else if from < d.To {
			return from, &engine.CorruptionError{File: d.File, Pos: d.Pos, Reason: d.Reason}
		}
	}
	return upTo, nil
}

// ReadStored is ReadOrWake for the store's copy of records that the log may have too.
func (p *Partition) ReadStored(r engine.ReadRequest, wake func()) ([]engine.Span, error) {
	at := p.Stored()
	if err := p.checkStore(at, r.Offset); err != nil {
		return nil, err
	}
	spans, _, err := p.set.store.Read(at, r, false, nil, wake)
	return spans, err
}

// Withdraw makes a follower end its stream and refuse new ones, or accept them again. It can still be read and elected.
func (p *Partition) Withdraw(on bool) {
	defer p.WakeWatchers() // see ReadState.Steady
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.withdrawn = on; on && p.state.follows() {
		p.leaderStream = LeaderStream{}
		p.become(following)
	}
}

// Dismiss removes a follower that has withdrawn from the ISR and the ELR of a partition that this broker leads in an epoch. It reports
// whether that is complete, so that neither a proposal nor an unclean election could bring the follower back. It returns an
// error while another follower has its turn to copy the partition. It waits for an Apply in progress.
func (s *Set) Dismiss(p *Partition, epoch, follower int32) (out bool, err error) {
	s.applying.Lock() // orders the calls of Replicator.Lead
	defer s.applying.Unlock()
	p.mu.Lock()
	if err = p.checkEpoch(epoch, false); err == nil && p.lead.Follower(follower) == nil {
		err = ErrNotReplica
	}
	if err == nil && !p.lead.TakeTurn(p.lead.Follower(follower), s.now(), s.lag().Time) {
		err = errNotItsTurn
	}
	if err != nil {
		p.mu.Unlock()
		return false, err
	}
	p.lead.Follower(follower).Dismiss()
	out = !p.lead.InMaximalISR(follower) && !p.lead.MayLead(follower) && p.lead.MayEmpty(p.lead.Follower(follower))
	others := p.lead.Streamed()
	p.mu.Unlock()
	s.pokeISR()
	s.replicator.Lead(p, others) // opens a new stream, also if the partition is idle
	return out, nil
}

// Rebuild replaces the log of a dismissed follower by an empty one, which its leader then fills. Errors other than ErrNeeded are
// fatal, like those of Apply. It blocks on the device.
func (s *Set) Rebuild(p *Partition) error {
	s.applying.Lock()
	defer s.applying.Unlock()
	defer s.noteOffline()
	p.mu.Lock()
	needed := p.failed != nil || !p.withdrawn || p.standing != outside && !disabledrules.RebuildInSync
	p.mu.Unlock()
	if needed || s.partitionOf(p.log) != p {
		return ErrNeeded
	}
	if s.suspend(p, errRebuilt); s.quiesce(p) != nil {
		return ErrNeeded
	}
	if err := s.dirs.DropLogs([]dirs.Key{p.key()}); err != nil {
		return err
	}
	if err := s.dirs.CreateLogs([]engine.LogSpec{{TopicID: p.TopicID, Topic: p.Topic, Partition: p.Index, Config: p.log.Config()}}); err != nil {
		return err
	}
	return s.resume()
}
