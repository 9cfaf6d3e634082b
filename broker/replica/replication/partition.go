package replication

import (
	"millrace/broker/replica"
	"millrace/engine"
)

// Key names a partition in the cluster.
type Key struct {
	Topic     [16]byte
	Partition int32
}

// Partition is the part of *replica.Partition that streams use.
type Partition interface {
	// As the leader.

	OpenStream(follower int32) (s replica.StreamID, logStart, hw int64, err error)
	Offered(s replica.StreamID, o replica.Offer) (replica.Verdict, error)
	Acknowledged(s replica.StreamID, stored, logStart int64, into *replica.Collection) error
	IsCurrentStream(s replica.StreamID) bool
	CloseStream(s replica.StreamID)
	FollowerStopped(s replica.StreamID)
	FollowerRefused(s replica.StreamID)
	FollowerThrottled(s replica.StreamID)
	Log() *engine.Log
	HighWatermark() int64
	LeaderEpoch() (epoch int32, leading bool)
	Damaged(err error) (stopped bool)
	InSync(follower int32) bool

	// As a follower.

	Follow(leader, epoch int32, generation uint64) (replica.LeaderStream, replica.Offer, error)
	CutTo(in replica.LeaderStream, v replica.Verdict) (replica.Offer, error)
	Reseed(in replica.LeaderStream, v replica.Verdict, wake func()) (replica.Offer, error)
	Agree(in replica.LeaderStream, v replica.Verdict) error
	AppendRun(in replica.LeaderStream, run *replica.Run) error
	UpdateWatermarks(in replica.LeaderStream, hw, logStart int64) error
	AckEnd() int64

	// Throttled reports whether the replica is throttled as a leader, or as a follower.
	Throttled(leads bool) bool
}
