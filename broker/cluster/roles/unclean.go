package roles

import (
	"slices"

	"millrace/broker/replica"
	"millrace/engine/dirs"
	"millrace/raft"
	"millrace/raft/controller"
)

// LogEnd returns the leader epoch of the newest batch of a broker's log, and its end. Both are -1 if the log is missing, stopped or
// quarantined. partitions is nil before the broker has any.
func LogEnd(d *dirs.Dirs, partitions *replica.Set, k dirs.Key) (epoch int32, end int64) {
	l := d.Log(k.Topic, k.Partition)
	if l == nil || l.Quarantined() != "" || Stopped(partitions, k) {
		return -1, -1
	}
	return l.LastEpoch(), l.AppendedEnd()
}

// Stopped reports whether a broker's replica is out of service until a restart. partitions may be nil.
func Stopped(partitions *replica.Set, k dirs.Key) bool {
	if partitions == nil {
		return false
	}
	t := partitions.TopicByID(k.Topic)
	return t != nil && t.Partition(k.Partition) != nil && t.Partition(k.Partition).Stopped()
}

// Ballot chooses the winners of unclean elections by the ends of their candidates' logs.
type Ballot struct {
	// Questions has the logs whose ends each broker must report to Add.
	Questions map[int32][]dirs.Key

	img       *raft.Image
	list      []raft.Election
	commanded bool
	ends      map[dirs.Key][]controller.LogEnd
}

// NewBallot returns the ballot for the unclean elections of list. commanded means that an operator has asked for them.
func NewBallot(img *raft.Image, list []raft.Election, commanded bool) *Ballot {
	b := &Ballot{Questions: map[int32][]dirs.Key{}, img: img, list: list, commanded: commanded, ends: map[dirs.Key][]controller.LogEnd{}}
	for _, e := range list {
		p := img.TopicByID(e.TopicID).Partition(e.Partition)
		if !e.Unclean || p == nil {
			continue
		}
		for _, id := range p.Replicas {
			if img.Serves(p, id) && (commanded || !slices.Contains(p.Adding, id)) {
				b.Questions[id] = append(b.Questions[id], keyOf(e))
			}
		}
	}
	return b
}

func keyOf(e raft.Election) dirs.Key { return dirs.Key{Topic: e.TopicID, Partition: e.Partition} }

// Add records the end of a candidate's log.
func (b *Ballot) Add(k dirs.Key, end controller.LogEnd) { b.ends[k] = append(b.ends[k], end) }

// Close names the candidate with the greatest log in each election of the list. It leaves an election as it is if no candidate has
// responded.
//
// Without a command, a partial copy wins only if every replica has reported its log. Otherwise Close withdraws the election by
// clearing its Unclean: the partial copy would truncate an absent log, and the next best log would truncate the partial one.
func (b *Ballot) Close() {
	for i, e := range b.list {
		ends := b.ends[keyOf(e)]
		if !e.Unclean || len(ends) == 0 {
			continue
		}
		p := b.img.TopicByID(e.TopicID).Partition(e.Partition)
		winner := greatest(p, ends)
		b.list[i].Leader = winner
		b.list[i].Unclean = b.commanded || !controller.Partial(p, winner) || len(ends) >= len(p.Replicas)-len(p.Adding)
	}
}

// greatest returns the broker with the greatest log. Of equal logs it prefers one that is no partial copy.
func greatest(p *raft.Partition, ends []controller.LogEnd) int32 {
	winner := controller.Recover(ends)
	best := ends[slices.IndexFunc(ends, func(e controller.LogEnd) bool { return e.Broker == winner })]
	equal := slices.DeleteFunc(slices.Clone(ends), func(e controller.LogEnd) bool {
		return e.Epoch != best.Epoch || e.End != best.End || controller.Partial(p, e.Broker)
	})
	if len(equal) > 0 {
		return controller.Recover(equal)
	}
	return winner
}
