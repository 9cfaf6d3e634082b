package controller

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"millrace/raft"
)

// Errors of placement.
var (
	ErrTooFewBrokers = errors.New("controller: fewer brokers than replicas")
	ErrNoBrokerAlive = errors.New("controller: no broker is alive")
)

// load counts the replicas and the preferred leaderships of every broker.
type load struct {
	replicas, leaders map[int32]int
	racks             map[int32]string
	topic             topicLoad
}

// topicLoad counts the same for the topic that is being placed, so that no broker takes all of it.
type topicLoad struct {
	replicas, leaders map[int32]int
	inRack, rackSize  map[string]int // by rack: replicas of the topic, and brokers that may take some
}

// fuller compares two racks by the topic's replicas per broker.
func (t *topicLoad) fuller(a, b string) int {
	return cmp.Compare(t.inRack[a]*t.rackSize[b], t.inRack[b]*t.rackSize[a])
}

func loadOf(m *raft.Image) *load {
	l := new(Census).load(m)
	m.EachTopic(func(t *raft.Topic) bool {
		for _, p := range t.Partitions.All() {
			l.add(target(p))
		}
		return true
	})
	return l
}

// target returns the replicas of a partition as they are after its reassignment.
func target(p *raft.Partition) []int32 {
	if len(p.Removing) == 0 {
		return p.Replicas
	}
	return p.Replicas[:len(p.Replicas)-len(p.Removing)] // Replicas lists the target first
}

func (l *load) add(replicas []int32) { l.count(replicas, 1) }

// count adds n partitions with these replicas to the load.
func (l *load) count(replicas []int32, n int) {
	for i, id := range replicas {
		l.replicas[id] += n
		if i == 0 {
			l.leaders[id] += n
		}
	}
}

// next chooses a broker for one more replica of a partition that have holds already. It prefers the rack with the
// fewest replicas of the partition, then the rack and the broker with the fewest of the topic, then the broker with
// the fewest of all. For the first replica, which leads, the fewest leaderships come before the load of racks. tie
// changes the order of equal brokers.
func (l *load) next(candidates, have []int32, first bool, tie uint64) int32 {
	used := map[string]int{}
	for _, id := range have {
		used[l.racks[id]]++
	}
	best := raft.NoBroker
	compare := func(a, b int32) int {
		c := cmp.Compare(used[l.racks[a]], used[l.racks[b]])
		if first {
			c = cmp.Or(c, cmp.Compare(l.topic.leaders[a], l.topic.leaders[b]), cmp.Compare(l.topic.replicas[a], l.topic.replicas[b]), cmp.Compare(l.leaders[a], l.leaders[b]))
		}
		return cmp.Or(c, l.topic.fuller(l.racks[a], l.racks[b]), cmp.Compare(l.topic.replicas[a], l.topic.replicas[b]), cmp.Compare(l.replicas[a], l.replicas[b]),
			cmp.Compare(mix(tie, a), mix(tie, b)), cmp.Compare(a, b))
	}
	for _, id := range candidates {
		if !slices.Contains(have, id) && (best == raft.NoBroker || compare(id, best) < 0) {
			best = id
		}
	}
	return best
}

func mix(seed uint64, id int32) uint64 {
	h := seed ^ uint64(uint32(id))*0x9e3779b97f4a7c15
	h ^= h >> 29
	h *= 0xbf58476d1ce4e5b9
	return h ^ h>>32
}

// candidates returns the brokers that may hold new replicas. alive has the live brokers that are neither being drained
// nor cordoned. If these are fewer than want, all also has brokers that are away, such as a node that starts later.
func candidates(m *raft.Image, want int) (alive, all []int32) {
	for _, b := range m.SortedBrokers() {
		if b.Draining || b.Cordoned {
			continue
		}
		if m.Live(b.ID) {
			alive = append(alive, b.ID)
		} else {
			all = append(all, b.ID)
		}
	}
	if len(alive) >= want {
		return alive, alive
	}
	return alive, append(slices.Clone(alive), all...)
}

// Move is a partition and its new replicas.
type Move struct {
	TopicID   raft.UUID
	Topic     string
	Partition int32
	Replicas  []int32
	epoch     int32
}

func (v Move) reassignment() raft.Reassignment {
	return raft.Reassignment{TopicID: v.TopicID, Partition: v.Partition, Replicas: v.Replicas, PartitionEpoch: v.epoch}
}

// Commands turns moves into commands of at most 500 partitions each.
func Commands(moves []Move) []raft.Command {
	var out []raft.Command
	for chunk := range slices.Chunk(moves, 500) {
		var c raft.ReassignPartitions
		for _, v := range chunk {
			c.Partitions = append(c.Partitions, v.reassignment())
		}
		out = append(out, c)
	}
	return out
}

// draining reports whether a broker is being drained.
func draining(m *raft.Image, id int32) bool {
	b := m.Broker(id)
	return b != nil && b.Draining
}

// mustLeave reports whether a partition has a replica on a broker that is being drained, also after its reassignment.
func mustLeave(m *raft.Image, p *raft.Partition) bool {
	return slices.ContainsFunc(target(p), func(id int32) bool { return draining(m, id) })
}

// mayEnd reports whether a reassignment could end but has not. It normally ends with a change of the ISR. After an
// election or a lower min.insync.replicas no such change may follow; repeating the reassignment then ends it.
func mayEnd(m *raft.Image, t *raft.Topic, p *raft.Partition) bool {
	if !p.Reassigning() || p.Leader == raft.NoLeader {
		return false
	}
	to, inSync := target(p), 0
	for _, id := range to {
		if slices.Contains(p.ISR, id) {
			inSync++
		} else if slices.Contains(p.Adding, id) {
			return false
		}
	}
	return inSync >= m.MinISR(t, &raft.Partition{Replicas: to})
}

// Drain moves up to most replicas away from brokers that are being drained. It also redirects reassignments that
// target them, because such a broker may be lost. left is the number of partitions that stay because there are too
// few other brokers.
func Drain(m *raft.Image, most int) (moves []Move, left int) {
	if !slices.ContainsFunc(m.SortedBrokers(), func(b *raft.Broker) bool { return b.Draining }) {
		return nil, 0
	}
	var l *load
	for _, t := range m.SortedTopics() {
		for i, p := range t.Partitions.All() {
			if !mustLeave(m, p) {
				continue
			}
			if len(moves) >= most {
				return moves, left
			}
			if l == nil {
				l = loadOf(m)
			}
			have := target(p)
			keep := slices.DeleteFunc(slices.Clone(have), func(id int32) bool { return draining(m, id) })
			_, all := candidates(m, 1)
			to := slices.Clone(keep)
			for len(to) < len(have) {
				id := l.next(all, to, len(to) == 0, uint64(i))
				if id == raft.NoBroker {
					break
				}
				to = append(to, id)
			}
			if len(to) < len(have) {
				left++
				continue
			}
			l.add(to[len(keep):])
			moves = append(moves, Move{t.ID, t.Name, int32(i), to, p.PartitionEpoch})
		}
	}
	return moves, left
}

// Balance returns up to most moves. They move replicas from the brokers with the most to those with the fewest, one
// replica of a partition at a time and never into fewer racks, then preferred leaderships likewise. It returns none
// if the load is balanced.
func Balance(m *raft.Image, most int) []Move {
	alive, _ := candidates(m, 1)
	if len(alive) < 2 {
		return nil
	}
	l := loadOf(m)
	var topics []*ownLoad
	for _, t := range m.SortedTopics() {
		own := &ownLoad{t, load{replicas: map[int32]int{}, leaders: map[int32]int{}}}
		for _, p := range t.Partitions.All() {
			own.add(target(p))
		}
		topics = append(topics, own)
	}
	replicas := func(l *load) map[int32]int { return l.replicas }
	leaders := func(l *load) map[int32]int { return l.leaders }
	var moves []Move
	moved := map[*raft.Partition]bool{}
	for len(moves) < most {
		own, i, to := narrow(l, topics, moved, alive, replicas, l.otherReplica)
		if to == nil {
			own, i, to = narrow(l, topics, moved, alive, leaders, otherLeader)
		}
		if to == nil {
			return moves
		}
		p := own.t.Partitions.At(i)
		for _, counted := range []*load{l, &own.load} {
			counted.count(p.Replicas, -1)
			counted.count(to, 1)
		}
		moved[p] = true
		moves = append(moves, Move{own.t.ID, own.t.Name, int32(i), to, p.PartitionEpoch})
	}
	return moves
}

// ownLoad is the load that one topic causes.
type ownLoad struct {
	t *raft.Topic
	load
}

// narrow finds a partition whose change reduces the largest difference in load between two brokers that can be
// reduced. It takes the topic with the largest difference between these two, so that every topic is spread. what
// selects the kind of load. change returns a partition's replicas after a part of its load went from one broker to
// the other, or nil if that is not possible.
func narrow(all *load, topics []*ownLoad, moved map[*raft.Partition]bool, brokers []int32, what func(*load) map[int32]int,
	change func(p *raft.Partition, from, to int32) []int32,
) (topic *ownLoad, partition int, replicas []int32) {
	has := what(all)
	by := slices.SortedFunc(slices.Values(brokers), func(a, b int32) int { return cmp.Or(cmp.Compare(has[a], has[b]), cmp.Compare(a, b)) })
	for hi := len(by) - 1; hi > 0; hi-- {
		for lo := 0; lo < hi && has[by[hi]]-has[by[lo]] >= 2; lo++ {
			widest := 0
			for _, t := range topics {
				gap := what(&t.load)[by[hi]] - what(&t.load)[by[lo]]
				if replicas != nil && gap <= widest {
					continue
				}
				for i, p := range t.t.Partitions.All() {
					if moved[p] || p.Reassigning() {
						continue
					}
					if to := change(p, by[hi], by[lo]); to != nil {
						topic, partition, replicas, widest = t, i, to, gap
						break
					}
				}
			}
			if replicas != nil {
				return topic, partition, replicas
			}
		}
	}
	return nil, 0, nil
}

// otherReplica moves a replica to another broker, never into fewer racks.
func (l *load) otherReplica(p *raft.Partition, from, to int32) []int32 {
	at := slices.Index(p.Replicas, from)
	if at < 0 || slices.Contains(p.Replicas, to) {
		return nil
	}
	replicas := slices.Clone(p.Replicas)
	replicas[at] = to
	if l.spread(replicas) < l.spread(p.Replicas) {
		return nil
	}
	return replicas
}

// otherLeader swaps the preferred leader with another replica, which moves no records. This spreads the leaderships
// of a broker that started alone, because all its partitions prefer it.
func otherLeader(p *raft.Partition, from, to int32) []int32 {
	at := slices.Index(p.Replicas, to)
	if at < 0 || p.Replicas[0] != from {
		return nil
	}
	replicas := slices.Clone(p.Replicas)
	replicas[0], replicas[at] = to, from
	return replicas
}

// spread returns the number of racks that hold the replicas.
func (l *load) spread(replicas []int32) int {
	racks := map[string]bool{}
	for _, id := range replicas {
		racks[l.racks[id]] = true
	}
	return len(racks)
}

// SetReplicationFactor gives every partition of the topics this number of replicas. Additional ones are placed by
// load, surplus ones are chosen by shrink.
func SetReplicationFactor(m *raft.Image, topics []string, replicationFactor int) ([]Move, error) {
	_, all := candidates(m, replicationFactor)
	if replicationFactor < 1 || len(all) < replicationFactor {
		return nil, fmt.Errorf("%w: replication factor %d, %d brokers", ErrTooFewBrokers, replicationFactor, len(all))
	}
	l := loadOf(m)
	var moves []Move
	for _, name := range topics {
		t := m.Topic(name)
		if t == nil {
			return nil, fmt.Errorf("%w: %s", raft.UnknownTopic, name)
		}
		for i, p := range t.Partitions.All() {
			to := slices.Clone(target(p))
			if len(to) == replicationFactor {
				continue
			}
			if len(to) > replicationFactor {
				to = shrink(p, to, replicationFactor)
			}
			for len(to) < replicationFactor {
				id := l.next(all, to, false, uint64(i))
				if id == raft.NoBroker {
					return nil, ErrTooFewBrokers
				}
				l.add([]int32{id})
				l.leaders[id]-- // add counted a leader too
				to = append(to, id)
			}
			moves = append(moves, Move{t.ID, t.Name, int32(i), to, p.PartitionEpoch})
		}
	}
	return moves, nil
}

// shrink keeps n replicas: in-sync ones first, then by preference.
func shrink(p *raft.Partition, replicas []int32, n int) []int32 {
	var keep []int32
	for _, wantSync := range []bool{true, false} {
		for _, id := range replicas {
			if slices.Contains(p.ISR, id) == wantSync && len(keep) < n {
				keep = append(keep, id)
			}
		}
	}
	return keep
}

// LogEnd is the end of a replica's log, for a partition that lost all in-sync replicas.
type LogEnd struct {
	Broker int32
	Epoch  int32 // leader epoch of its last record
	End    int64
}

// Recover returns the broker with the greatest (epoch, end): an unclean election of it loses the fewest records. It
// returns NoBroker if ends is empty.
func Recover(ends []LogEnd) int32 {
	best := LogEnd{Broker: raft.NoBroker, Epoch: -2}
	for _, e := range ends {
		if c := cmp.Or(cmp.Compare(e.Epoch, best.Epoch), cmp.Compare(e.End, best.End)); c > 0 || c == 0 && e.Broker < best.Broker {
			best = e
		}
	}
	return best.Broker
}
