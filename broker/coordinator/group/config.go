package group

import (
	"crypto/rand"
	"fmt"
	"math"
	"time"

	"millrace/broker/coordinator/group/consumer"
	"millrace/broker/coordinator/group/share"
	"millrace/broker/coordinator/group/streams"
)

// Config has the group settings, with Kafka's names. DefaultConfig returns the defaults.
type Config struct {
	MinSessionTimeout     time.Duration // group.min.session.timeout.ms
	MaxSessionTimeout     time.Duration // group.max.session.timeout.ms
	InitialRebalanceDelay time.Duration // group.initial.rebalance.delay.ms
	MaxSize               int           // group.max.size

	// NewMemberJoinTimeout limits the wait in JoinGroup of a member that was never in a generation. It has no id yet and
	// cannot send heartbeats.
	NewMemberJoinTimeout time.Duration

	OffsetsRetention     time.Duration // offsets.retention.minutes
	OffsetsCheckInterval time.Duration // offsets.retention.check.interval.ms
	MetadataBytesMax     int           // offset.metadata.max.bytes, counted like Kafka in UTF-16 units

	// PendingMembersMax limits the members of one group that have got an id (KIP-394) but have not joined with it yet.
	// Kafka has no such limit.
	PendingMembersMax int

	// BytesMax limits the size of a classic group's members, and that of their assignments. Single responses contain all of them.
	BytesMax int

	// TopicID returns the current id of a topic, zero if it does not exist or is unknown. It prevents that offsets of a
	// deleted topic are used for a new one with the same name.
	TopicID func(topic string) [16]byte

	// Topics returns the current topics. Only groups of other types than the classic one need it, and the following
	// functions.
	Topics func() consumer.Topics
	// Consumers returns the settings of a group of KIP-848.
	Consumers func(group string) *consumer.Settings
	// Shares returns the settings of a share group.
	Shares func(group string) *share.Settings
	// Streams returns the settings of a streams group.
	Streams func(group string) *streams.Settings
	// Upgrade allows that a classic group becomes one of KIP-848 when a member with that protocol joins.
	Upgrade bool

	// Mirrors returns which topics are copies. It returns nil if the cluster never had a mirror.
	Mirrors func() Mirrors

	// TrustsClock reports whether the machine's clock is plausible. Offsets do not expire otherwise, because a wrong
	// clock could delete all of them.
	TrustsClock func() bool

	// NewMemberUUID returns the random part of a new member id. Tests replace it.
	NewMemberUUID func() string
}

// DefaultConfig returns Kafka's defaults.
func DefaultConfig() Config {
	return Config{
		MinSessionTimeout:     6 * time.Second,
		MaxSessionTimeout:     30 * time.Minute,
		InitialRebalanceDelay: 3 * time.Second,
		MaxSize:               math.MaxInt32,
		NewMemberJoinTimeout:  5 * time.Minute,
		OffsetsRetention:      7 * 24 * time.Hour,
		OffsetsCheckInterval:  10 * time.Minute,
		MetadataBytesMax:      4096,
		PendingMembersMax:     10_000,
		BytesMax:              40 << 20,
		TopicID:               func(string) [16]byte { return [16]byte{} },
		Mirrors:               func() Mirrors { return nil },
		TrustsClock:           func() bool { return true },
		NewMemberUUID:         randomUUID,
	}
}

// randomUUID returns a version 4 UUID in text form.
func randomUUID() string {
	var u [16]byte
	_, _ = rand.Read(u[:]) // never fails (crypto/rand)
	u[6] = u[6]&0x0f | 0x40
	u[8] = u[8]&0x3f | 0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", u[0:4], u[4:6], u[6:8], u[8:10], u[10:16])
}
