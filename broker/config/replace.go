package config

import (
	"maps"
	"math"
	"slices"
)

// The old AlterConfigs replaces all dynamic settings of a resource, but many clients send only those that they care about.
// The tables in this file have the settings that such a request does not remove by omitting them. They are read-only.
var (
	// keptOfBrokers always stay. The broker or an operator's command has stored them, or their values have no order.
	keptOfBrokers = []string{
		MinInsyncReplicas, "unclean.leader.election.enable", "auto.leader.rebalance.enable", DefaultWriteCaching, BalanceMode, BalanceDelay, RepairAfter, PausedUntil,
		TransactionVersion, ELRVersion, DrainedDirs, cordonedDirs, maintenanceUntil,
		"max.connections.per.ip.overrides", "errors.deadletterqueue.topic.name.prefix",
	}
	// keptOfTopics always stay.
	keptOfTopics = []string{TierMissing}
	// keptOfInternalTopics are the settings with which the broker creates the topics of its coordinators.
	keptOfInternalTopics = []string{CleanupPolicy, CompressionType, MinInsyncReplicas, SegmentBytes, "unclean.leader.election.enable"}

	// topicSafeguards stay if the topic would inherit a less safe value.
	topicSafeguards = map[string]safety{
		MinInsyncReplicas: higher, "unclean.leader.election.enable": lower, WriteCaching: lower, FlushMs: lower, MaxRecordBytes: lower,
	}
	// brokerSafeguards stay unless a safer value would take their place. An equal one is not enough, because the files of other
	// nodes may differ. The name of a topic setting stands for the broker settings that are its default.
	brokerSafeguards = map[string]safety{
		FlushMs: lower, MaxRecordBytes: lower, CleanupPolicy: fewerCleanups,
		RetentionMs: longer, RetentionBytes: longer, DeleteRetentionMs: higher, MinCompactionLagMs: higher,
		"default.replication.factor": higher, "producer.id.expiration.ms": higher, "transaction.partition.verification.enable": higher,
		"delete.topic.enable": lower, "auto.create.topics.enable": lower, "errors.deadletterqueue.auto.create.topics.enable": lower,
		"max.connections": lower, perIPLimit: lower, "max.connection.creation.rate": lower,
	}
)

// safety ranks the values of a setting. A greater rank means more durability or security.
type safety func(value) int64

func higher(v value) int64        { return v.n }
func lower(v value) int64         { return -v.n }
func fewerCleanups(v value) int64 { return -int64(len(v.list)) }

func longer(v value) int64 {
	if v.n < 0 {
		return math.MaxInt64
	}
	return v.n
}

// Remainder is what a replacement of all settings leaves of the stored ones.
type Remainder struct {
	// Values has the settings that stay unless the replacement sets them.
	Values map[string]string

	stored   map[string]string
	examined []string // the names that could have stayed
}

func newRemainder(stored map[string]string, kept []string) *Remainder {
	r := &Remainder{Values: map[string]string{}, stored: stored}
	for _, name := range kept {
		r.examine(name, true)
	}
	return r
}

func (r *Remainder) examine(name string, keep bool) {
	r.examined = append(r.examined, name)
	if text, ok := r.stored[name]; ok && keep {
		r.Values[name] = text
	}
}

// TopicRemainder returns what a replacement leaves of a topic's overrides.
func (b *Broker) TopicRemainder(stored map[string]string, internal bool) *Remainder {
	kept := keptOfTopics
	if internal {
		kept = keptOfInternalTopics
	}
	r, sn := newRemainder(stored, kept), b.current.Load()
	for name, rank := range topicSafeguards {
		s := topicByName[name]
		r.examine(name, rank(b.topicValue(sn, s, stored)) > rank(b.topicValue(sn, s, nil)))
	}
	r.examine(FlushMessages, !b.Topic(stored).WriteCaching && b.Topic(r.Values).WriteCaching)
	return r
}

// BrokerRemainder returns what a replacement leaves of dynamic broker settings. inherited has the cluster-wide settings if
// stored has those of one broker, and is nil otherwise.
func (b *Broker) BrokerRemainder(stored, inherited map[string]string) *Remainder {
	r, with, without := newRemainder(stored, keptOfBrokers), b.resolve(stored, inherited), b.resolve(nil, inherited)
	for name, rank := range brokerSafeguards {
		s := topicByName[name]
		if s == nil {
			s = brokerByName[name]
		}
		keep := rank(b.topicValue(with, s, nil)) >= rank(b.topicValue(without, s, nil))
		for _, syn := range s.Synonyms {
			r.examine(syn.Name, keep)
		}
	}
	return r
}

// AddTo adds the remainder to the change that replaces the settings. The change then fails if a setting that could have
// stayed has changed since it was read.
func (r *Remainder) AddTo(c *Change) {
	requested := maps.Clone(c.Set)
	for _, name := range r.examined {
		if setsAnySynonym(requested, name) {
			continue
		}
		if text, ok := r.Values[name]; ok {
			c.Set[name] = text
		}
		c.expect(r.stored, name)
	}
}

// setsAnySynonym reports whether values has a setting under any of its names. A log.retention.ms that stayed would otherwise
// override a new log.retention.hours.
func setsAnySynonym(values map[string]string, name string) bool {
	synonyms := under(name)
	if s := brokerByName[name]; s != nil {
		synonyms = s.Synonyms
	}
	return slices.ContainsFunc(synonyms, func(syn Synonym) bool {
		_, ok := values[syn.Name]
		return ok
	})
}
