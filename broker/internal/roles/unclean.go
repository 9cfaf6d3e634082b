package roles

import (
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

	list []raft.Election
	ends map[dirs.Key][]controller.LogEnd
}

// NewBallot returns the ballot for the unclean elections of list. commanded means that an operator has asked for them.
func NewBallot(img *raft.Image, list []raft.Election, commanded bool) *Ballot {
	b := &Ballot{Questions: map[int32][]dirs.Key{}, list: list, ends: map[dirs.Key][]controller.LogEnd{}}
	for _, e := range list {
		p := img.TopicByID(e.TopicID).Partition(e.Partition)
		if !e.Unclean || p == nil {
			continue
		}
		for _, id := range p.Replicas {
			if commanded && img.Serves(p, id) || controller.UncleanCandidate(img, p, id) {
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
func (b *Ballot) Close() {
	for i, e := range b.list {
		if ends := b.ends[keyOf(e)]; e.Unclean && len(ends) > 0 {
			b.list[i].Leader = controller.Recover(ends)
		}
	}
}
