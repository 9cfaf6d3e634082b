package recovery

import (
	"cmp"
	"slices"

	"millrace/engine/dirs"
	"millrace/internal/disabledrules"
	"millrace/raft/controller"
	"millrace/raft/metadata"
)

// Urgency says which waits a verdict may end.
type Urgency uint8

// The urgencies of a Case. The first three are those of a candidate, as its time passes.
const (
	// InTime waits for every replica that may have more records.
	InTime Urgency = iota
	// Overdue waits only where acknowledged records are at stake although all disks are sound.
	Overdue
	// Unclean waits for nothing, because the topic allows unclean elections.
	Unclean
	// CommandedForCaching is an operator's order to end the waits for cached records.
	CommandedForCaching
	// Commanded is an operator's order of an unclean election.
	Commanded
)

// Case is all that a verdict depends on.
type Case struct {
	Image     *metadata.Image
	Partition *metadata.Partition
	// Logs is parallel to Partition.Replicas. An element is nil if the replica has not responded.
	Logs    []*Log
	Urgency Urgency

	// EpochEnds is nil unless the partition's elected replica asks. It is engine.Log.EndOffsetForEpoch of that replica, and Verified is
	// replica.Partition.Verified.
	EpochEnds func(epoch int32) (int32, int64)
	Verified  bool
}

// Decision is the result of Decide: the fields of a metadata.Verdict that depend on the logs.
type Decision struct {
	Action metadata.Action
	Broker int32
	Nodes  []int32
	// Start is the offset below which the candidate must delete its records before it leads, because a witness has.
	Start int64
}

// Verdict returns a decision about a partition of an image in the form of the metadata.
func (d Decision) Verdict(img *metadata.Image, k dirs.Key) metadata.Verdict {
	return metadata.Verdict{
		TopicID: k.Topic, Partition: k.Partition, PartitionEpoch: img.TopicByID(k.Topic).Partition(k.Partition).PartitionEpoch,
		Action: d.Action, Broker: d.Broker, BrokerEpoch: img.Broker(d.Broker).Epoch, Nodes: d.Nodes,
	}
}

// Decide returns the next step of a partition that needs a leader. It is a pure function.
func Decide(c *Case) Decision {
	switch {
	case c.EpochEnds != nil:
		return c.recover()
	case c.Partition.Elected() != metadata.NoLeader:
		return c.endWait()
	default:
		return c.electUncleanly()
	}
}

// recover is the decision of the candidate. A witness is a replica of the ISR or ELR with an intact log. It has every committed record,
// unless its log is in doubt or its disk has lost writes. So two witnesses, of which one is not in doubt, cover for any one disk.
func (c *Case) recover() Decision {
	p, self := c.Partition, c.Partition.Elected()
	if c.Verified {
		return Decision{Action: metadata.Lead, Broker: self}
	}
	winner := c.winner(self, c.canLead)
	disputed := slices.ContainsFunc(p.Replicas, func(id int32) bool { return c.disputes(id, winner) && c.canLead(id) })
	if disputed {
		winner = c.winner(self, func(id int32) bool { return p.Eligible(id) && c.canLead(id) })
	}
	var (
		silent, ahead      []int32 // may have more than the winner; do have more, but cannot lead now
		witnesses          int
		certain, committed bool // a witness is not in doubt; a replica that is ahead is known to have committed records
		start              int64
	)
	for i, id := range p.Replicas {
		l := c.Logs[i]
		switch more, known := c.exceeds(id, self); {
		case more && !c.canLead(id) && (winner == self || order(l, c.log(winner)) > 0 || c.disputes(id, winner)):
			ahead, committed = append(ahead, id), committed || known
		case l == nil || l.starting:
			if p.Eligible(id) || !c.coversOthers(winner) {
				silent = append(silent, id)
			}
		case l.Intact && p.Eligible(id):
			witnesses, certain, start = witnesses+1, certain || !c.inDoubt(l), max(start, l.Start)
		}
	}
	if certain && witnesses >= 2 {
		silent = nil
	}
	missing := slices.Concat(silent, ahead)
	awaited := slices.DeleteFunc(slices.Clone(missing), c.Image.Removed)
	mustWait := c.Urgency < Unclean || c.Image.Level < metadata.CachingLevel // below that level no command replaces a leader uncleanly
	switch {
	case mustWait && !certain && slices.ContainsFunc(awaited, p.Eligible):
		return Decision{Action: metadata.WaitForCached, Broker: self, Nodes: slices.DeleteFunc(awaited, func(id int32) bool { return !p.Eligible(id) })}
	case mustWait && committed:
		return Decision{Action: metadata.WaitForCommitted, Broker: self, Nodes: ahead}
	case c.Urgency == InTime && len(awaited) > 0:
		return Decision{Action: metadata.WaitForWitness, Broker: self, Nodes: awaited}
	// After a dispute the winner compares the logs again before a loss is accepted. Below that level it might lead without doing so.
	case !certain && (!disputed || c.Image.Level < metadata.RecoveryLevel):
		return c.acceptLoss(winner, missing, start)
	case committed:
		return Decision{Action: metadata.ElectUncleanly, Broker: winner, Nodes: missing}
	case winner != self:
		return Decision{Action: metadata.ElectAnother, Broker: winner, Nodes: missing}
	default:
		return Decision{Action: metadata.Lead, Broker: self, Nodes: missing, Start: start}
	}
}

// winner returns the greatest among some logs that exceeds the candidate's, or the candidate.
func (c *Case) winner(candidate int32, among func(id int32) bool) int32 {
	winner := candidate
	for i, id := range c.Partition.Replicas {
		if more, _ := c.exceeds(id, candidate); more && among(id) && (winner == candidate || order(c.Logs[i], c.log(winner)) > 0) {
			winner = id
		}
	}
	return winner
}

// canLead reports whether a replica serves, and its log stays as it has described it: it follows no earlier leader any more.
func (c *Case) canLead(id int32) bool {
	fenced := c.log(id).LeaderEpoch >= c.Partition.LeaderEpoch || c.Image.Broker(id).MaxLevel < metadata.RecoveryLevel || disabledrules.StaleLeaderCutsWinner
	return fenced && !c.log(id).starting && c.Image.Serves(c.Partition, id)
}

// coversOthers reports whether a log has every committed record that the replicas outside the ISR and ELR can have confirmed.
func (c *Case) coversOthers(id int32) bool {
	return c.Image.Level >= metadata.RecoveryLevel && c.Image.KeepsEligible() && c.log(id).End >= c.Partition.Flushed
}

// acceptLoss lets a log lead that may lack cached records. That is an unclean election only if some replica was not heard while
// another one was out of sync. The latter may have copied gaps from compaction that only the former's records justify.
func (c *Case) acceptLoss(winner int32, missing []int32, start int64) Decision {
	d := Decision{Action: metadata.AcceptLoss, Broker: winner, Nodes: missing}
	if p := c.Partition; len(missing) > 0 && len(p.ISR)+len(p.ELR) < len(p.Replicas) {
		d.Action = metadata.ElectUncleanly
	}
	if winner == c.Partition.Elected() {
		d.Start = start
	}
	return d
}

// endWait is the decision of an operator's command for a partition whose candidate waits. WaitForWitness means that there is nothing to
// end: the wait of a flushed log ends by itself. WaitForCached means that the command must be repeated, because a replica is silent
// that serves, and that the candidate has heard.
func (c *Case) endWait() Decision {
	p, r := c.Partition, cmp.Or(c.Partition.Recovery, &metadata.Recovery{})
	usable := func(id int32) bool { return c.log(id) != nil && c.Image.Serves(p, id) }
	witness := func(id int32) bool { return usable(id) && c.log(id).Intact && p.Eligible(id) }
	winner, missing := c.greatest(witness), slices.DeleteFunc(slices.Clone(p.Replicas), usable)
	late := func(id int32) bool {
		return c.Image.Serves(p, id) && (r.Wait == metadata.WaitForWitness || !slices.Contains(r.Awaited, id))
	}
	if winner == metadata.NoBroker || slices.ContainsFunc(missing, late) {
		return Decision{Action: metadata.WaitForCached, Broker: p.Elected(), Nodes: missing}
	}
	// Without the candidate's epochs, only a log of the same epoch is sure to continue that of the greatest witness.
	epoch := c.log(winner).Epoch
	winner = c.greatest(func(id int32) bool { return usable(id) && c.log(id).Intact && c.log(id).Epoch == epoch })
	switch {
	case len(missing) > 0 && !slices.ContainsFunc(p.Replicas, func(id int32) bool { return witness(id) && !c.inDoubt(c.log(id)) }):
		return c.acceptLoss(winner, missing, 0)
	case len(missing) > 0 && c.Urgency == Commanded && r.Wait == metadata.WaitForCommitted:
		return Decision{Action: metadata.ElectUncleanly, Broker: winner, Nodes: missing}
	default:
		return Decision{Action: metadata.WaitForWitness, Broker: p.Elected(), Nodes: missing}
	}
}

// electUncleanly is the decision for a partition of which no eligible replica serves. Its Broker is metadata.NoBroker if no replica has
// described an intact log.
//
// Without a command, a partial copy wins only if every replica has described its log. It would truncate an absent log, and the next
// best log would truncate the partial one.
func (c *Case) electUncleanly() Decision {
	p := c.Partition
	counts := func(id int32) bool { return c.Urgency == Commanded || !slices.Contains(p.Adding, id) }
	described := func(id int32) bool {
		return counts(id) && c.log(id) != nil && c.log(id).Intact && c.Image.Serves(p, id)
	}
	winner := c.greatest(described)
	missing := slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return described(id) || !counts(id) })
	partial := controller.Partial(p, winner) || winner == metadata.NoBroker && len(p.Refilling) > 0
	if c.Urgency != Commanded && partial && len(missing) > 0 {
		return Decision{Action: metadata.WaitForCommitted, Broker: metadata.NoBroker, Nodes: missing}
	}
	return Decision{Action: metadata.ElectUncleanly, Broker: winner, Nodes: missing}
}

// greatest returns the replica with the greatest log among some, or metadata.NoBroker. Of equal logs it prefers one that is no partial copy.
func (c *Case) greatest(among func(id int32) bool) int32 {
	p, winner := c.Partition, metadata.NoBroker
	for i, id := range p.Replicas {
		if !among(id) {
			continue
		}
		if winner == metadata.NoBroker {
			winner = id
		} else if by := order(c.Logs[i], c.log(winner)); by > 0 || by == 0 && controller.Partial(p, winner) && !controller.Partial(p, id) {
			winner = id
		}
	}
	return winner
}

func (c *Case) log(id int32) *Log { return c.Logs[slices.Index(c.Partition.Replicas, id)] }

// inDoubt ignores the doubt about a log below the level of write caching, where only a damaged file can have caused it.
func (c *Case) inDoubt(l *Log) bool { return l.InDoubt && c.Image.Level >= metadata.CachingLevel }
