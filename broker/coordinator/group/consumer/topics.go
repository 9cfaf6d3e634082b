package consumer

import (
	"encoding/binary"
	"hash/fnv"
	"slices"
	"strings"

	"millrace/broker/coordinator/group/record"
	"millrace/broker/coordinator/group/topicset"
	"millrace/broker/protocol/errcode"
)

// Topics is an immutable view of the cluster's topics.
type Topics interface {
	topicset.Cluster
	Name(id record.TopicID) (name string, ok bool)
	// Each calls f with every name, in no order, until it returns false.
	Each(f func(name string) bool)
}

// counted has the topics of a subscription, or of the result of a regular expression, in Group.names.
type counted = []*topicset.Topic[struct{}]

// subscription is a subscription and the number of members with it. Members with equal subscriptions share the slice of
// topics, which saves memory in large groups. Jobs read topics and regex, which do not change.
type subscription struct {
	topics  []string
	regex   string
	key     string
	counted counted
	members int
}

// useSubscription returns the subscription of a member's record, and counts the member.
func (g *Group) useSubscription(m *record.Member) *subscription {
	key := strings.Join(m.Topics, "\x00") + "\x01" + m.Regex
	s := g.subscriptions[key]
	if s == nil {
		s = &subscription{regex: m.Regex, key: key, counted: g.names.Add(m.Topics)}
		s.topics = topicset.Names(s.counted)
		g.subscriptions[key] = s
		g.wanting[s.regex]++
	}
	s.members++
	m.Topics = s.topics // share the equal slice
	return s
}

// releaseSubscription undoes useSubscription.
func (g *Group) releaseSubscription(s *subscription) {
	if s.members--; s.members == 0 {
		delete(g.subscriptions, s.key)
		g.names.Remove(s.counted)
		less(g.wanting, s.regex)
	}
}

// setRegex sets the result of a regular expression; nil removes it.
func (g *Group) setRegex(regex string, x *record.Regex) {
	was := g.found[regex]
	if x == nil {
		delete(g.regexes, regex)
		delete(g.found, regex)
	} else {
		g.regexes[regex], g.found[regex] = x, g.names.Add(x.Topics)
	}
	g.names.Remove(was)
}

// SubscribedTo reports whether a member subscribes to a topic.
func (g *Group) SubscribedTo(topic string) bool { return g.names.Has(topic) }

func (g *Group) subscribes(m *member, topic string) bool {
	if _, ok := slices.BinarySearch(m.sub.Topics, topic); ok {
		return true
	}
	found := g.regexes[m.sub.Regex]
	if found == nil {
		return false
	}
	_, ok := slices.BinarySearch(found.Topics, topic)
	return ok
}

// partitions returns the number of partitions of all subscribed topics.
func (g *Group) partitions(t Topics) (n int) {
	topics, _ := g.names.Existing(t)
	for _, topic := range topics {
		n += int(topic.Partitions)
	}
	return n
}

// hash returns a hash of the subscribed topics with their ids and partition counts. It is stored in the log: with another
// function each group would rebalance after an upgrade of the broker. Kafka's hash has the partitions' racks too, but no assignor uses them.
func (g *Group) hash(t Topics) int64 {
	topics, revision := g.names.Existing(t)
	if len(topics) == 0 {
		return 0
	}
	if revision != g.hashed {
		h, b := fnv.New64a(), make([]byte, 0, 20)
		for _, topic := range topics {
			_, _ = h.Write(binary.BigEndian.AppendUint32(append(b, topic.ID[:]...), uint32(topic.Partitions)))
		}
		g.hashed, g.lastHash = revision, int64(h.Sum64())
	}
	return g.lastHash
}

// A group with more than eagerNames topic names does not compute its hash for each new epoch, because the hash covers the topics of
// all members. The epoch's record has the hash unhashed until the assignment begins, which uses the topics of that time anyway.
const (
	eagerNames       = 128
	unhashed   int64 = -1
)

// awaitsHash reports whether the epoch's record has no hash yet.
func (g *Group) awaitsHash() bool {
	return g.epoch != nil && g.epoch.Hash == unhashed && g.Epoch() != g.targetEpoch()
}

// TooManyNames is the error for a subscription that takes a group above topicset.NamesMax.
func TooManyNames() *Refusal {
	return refuse(errcode.InvalidRequest, "The members of a group may subscribe to at most %d different topic names.", topicset.NamesMax)
}
