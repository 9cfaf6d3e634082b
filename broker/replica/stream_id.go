package replica

// StreamID identifies one stream of a partition's batches from its leader to one follower, from the handshake to the
// end of its connection. Only acknowledgements of the newest StreamID count. An older one may be of a log that was
// truncated since.
type StreamID struct {
	Follower    int32
	LeaderEpoch int32
	Generation  uint64 // unique in this process; sent with the stream
	Image       uint64 // raft index of the metadata that the leader acts on; the follower must have applied it
}

// Offer describes a follower's log in the handshake.
type Offer struct {
	BrokerEpoch   int64 // from the registration of the follower's process
	LastEpoch     int32 // leader epoch of its last batch or epoch start; -1 if none
	End           int64 // end of the appended records, flushed or not
	HighWatermark int64
	// LeaderVerified is set by the leader's stream, and not sent: it has checked the leader's log after ErrUnverified.
	LeaderVerified bool
}

// VerdictKind is the kind of answer to an offer.
type VerdictKind uint8

const (
	// Agreed: both logs are equal below Verdict.Offset, which is the follower's end. Batches follow from there.
	Agreed VerdictKind = iota
	// Cut: the follower truncates its log and offers again (KIP-101, KIP-279). The new end is the smaller of
	// Verdict.Offset and the follower's own end of Verdict.Epoch.
	Cut
	// Restart: no part of the follower's log can be used. It starts an empty log at Verdict.Offset and offers again.
	Restart
	// Reseed is Restart for a leader whose older records are only in the store. The follower starts from the seed of the
	// first object that ends at or above Verdict.Offset. Only clusters with tiered topics use it.
	Reseed
)

// Verdict is the leader's answer to an offer.
type Verdict struct {
	Kind     VerdictKind
	Epoch    int32 // of Cut: the leader's largest epoch that is not above the offered one
	Offset   int64
	LogStart int64 // of Reseed
}

// Replicator moves batches from leaders to followers (package replication). Its methods may be called on any
// goroutine, also under a partition's lock: they record the event, wake a goroutine and return. A standalone broker
// has none.
type Replicator interface {
	// Lead: p leads in its current epoch, with these other replicas. Called again whenever one of both changes.
	Lead(p *Partition, followers []int32)
	// Resign: p no longer leads.
	Resign(p *Partition)
	// Appended: there are new batches below p.Log().AppendedEnd(). It is called once for each append, on the hot
	// path. quiet: the caller is the driver thread of the log's shard, and ends its turn with a flush.
	Appended(p *Partition, quiet bool)
	// Moved: the high watermark has moved, and followers need the new one.
	Moved(p *Partition)
	// Deleted: the log start has moved, and the followers or the leader need the new one.
	Deleted(p *Partition)
	// Stored: p, a follower, can acknowledge more records (Partition.AckEnd). Called on the driver thread of the
	// log's shard.
	Stored(p *Partition)
}
