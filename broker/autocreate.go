package broker

import (
	"context"
	"errors"
	"fmt"

	"millrace/broker/config"
	"millrace/raft"
)

// createTopicAuto creates a topic on first use, with the broker's defaults.
func (b *Broker) createTopicAuto(ctx context.Context, name string) error {
	if name == offsetsTopic {
		return b.createOffsetsTopic(ctx)
	}
	img := b.meta.Image()
	rf := b.member.ReplicationFactor(b.conf.DefaultReplicationFactor(knownBrokers(img)))
	return b.createTopicNow(ctx, img, raft.NewTopic{Name: name}, b.conf.NumPartitions(), rf)
}

// createOffsetsTopic creates __consumer_offsets on first use.
func (b *Broker) createOffsetsTopic(ctx context.Context) error {
	return b.createInternalTopic(ctx, offsetsTopic, b.conf.OffsetsTopicConfigs(), b.conf.OffsetsTopicPartitions(), b.conf.OffsetsTopicReplicationFactor)
}

// createTransactionTopic creates __transaction_state on first use.
func (b *Broker) createTransactionTopic(ctx context.Context) error {
	return b.createInternalTopic(ctx, transactionStateTopic, b.conf.TransactionTopicConfigs(), b.conf.TransactionTopicPartitions(), b.conf.TransactionTopicReplicationFactor)
}

// mendTransactionTopic corrects the settings of __transaction_state. Older brokers, without transactions, let clients
// create the topic with any settings.
func (b *Broker) mendTransactionTopic(ctx context.Context, t *raft.Topic) {
	have, set := b.meta.Image().TopicConfig(t.Name), map[string]string{}
	if have[config.CleanupPolicy] == "compact" {
		return
	}
	for name, value := range b.conf.TransactionTopicConfigs() {
		if have[name] != value {
			set[name] = value
		}
	}
	err := b.propose(ctx, raft.AlterConfigs{Resources: []raft.ConfigChange{{Resource: raft.ConfigResource{Type: raft.ConfigTopic, Name: t.Name}, Set: set}}})
	b.log.Warn("settings of internal topic corrected: a client had created it", "topic", t.Name, "settings", fmt.Sprint(set), "error", err)
}

// createInternalTopic creates the topic of a coordinator. If there are too few brokers for its replication factor, the
// topic gets fewer replicas.
func (b *Broker) createInternalTopic(ctx context.Context, name string, configs map[string]string, partitions int32, factor func(brokers int) int) error {
	img := b.meta.Image()
	known := knownBrokers(img)
	rf := factor(known)
	if rf > known && known > 0 {
		b.log.Warn("internal topic created with fewer replicas than configured, because there are too few brokers", "topic", name, "wanted", rf, "brokers", known)
		rf = known
	}
	return b.createTopicNow(ctx, img, raft.NewTopic{Name: name, Internal: true, Configs: configs}, partitions, rf)
}

// createTopicNow creates a topic and waits until this broker has applied the change. It succeeds if another request has
// created the topic meanwhile.
func (b *Broker) createTopicNow(ctx context.Context, img *raft.Image, t raft.NewTopic, partitions int32, rf int) (err error) {
	ctx, cancel := context.WithTimeout(ctx, firstUsePatience)
	defer cancel()
	t.ID = raft.NewUUID()
	places := placer{index: &b.topicIndex, img: img}
	if t.Assignments, err = places.place(t.Name, 0, int(partitions), rf); err != nil {
		return err
	}
	err = b.propose(ctx, raft.CreateTopics{Topics: []raft.NewTopic{t}})
	if errors.Is(err, raft.TopicExists) {
		return nil
	}
	if err == nil {
		b.log.Info("topic created on its first use", "topic", t.Name, "partitions", partitions, "replicas", rf)
	}
	return err
}
