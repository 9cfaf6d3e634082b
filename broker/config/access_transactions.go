package config

import (
	"strconv"
	"time"
)

// TransactionVersion is the cluster-wide setting that stores Kafka's feature transaction.version.
const TransactionVersion = "millrace.transaction.version"

// MaxTransactionVersion is the default of TransactionVersion, and the first value with which clients use the newer
// protocol (KIP-890).
const MaxTransactionVersion = 2

// TransactionVersionOf returns the value of TransactionVersion in an image. It does not use a Broker's settings, which
// follow the image later: clients keep the value that came with the highest index of an image.
func TransactionVersionOf(d Dynamic) int16 {
	if text, ok := d.ClusterConfig()[TransactionVersion]; ok {
		if v, err := brokerByName[TransactionVersion].parse(text); err == nil {
			return int16(v.n)
		}
	}
	return MaxTransactionVersion
}

// TransactionMaxTimeout returns the longest timeout that a transactional producer may request.
func (b *Broker) TransactionMaxTimeout() time.Duration { return b.millis("transaction.max.timeout.ms") }

// TransactionalIDExpiration returns how long an unused transactional id is kept.
func (b *Broker) TransactionalIDExpiration() time.Duration {
	return b.millis("transactional.id.expiration.ms")
}

// TransactionalIDExpiryInterval returns the interval between searches for expired transactional ids.
func (b *Broker) TransactionalIDExpiryInterval() time.Duration {
	return b.millis("transaction.remove.expired.transaction.cleanup.interval.ms")
}

// TransactionTopicPartitions returns the number of partitions of __transaction_state.
func (b *Broker) TransactionTopicPartitions() int32 {
	return int32(b.long("transaction.state.log.num.partitions"))
}

// TransactionTopicReplicationFactor is like DefaultReplicationFactor, for __transaction_state.
func (b *Broker) TransactionTopicReplicationFactor(brokers int) int {
	return b.factor("transaction.state.log.replication.factor", brokers)
}

// TransactionTopicConfigs returns the topic settings for a new __transaction_state.
func (b *Broker) TransactionTopicConfigs() map[string]string {
	return map[string]string{
		CleanupPolicy:                    "compact",
		CompressionType:                  "uncompressed",
		MinInsyncReplicas:                strconv.FormatInt(b.long("transaction.state.log.min.isr"), 10),
		SegmentBytes:                     strconv.FormatInt(max(b.long("transaction.state.log.segment.bytes"), segmentBytesMin), 10),
		"unclean.leader.election.enable": "false",
	}
}
