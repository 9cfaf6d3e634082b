package producers

// Client identifies a producer as far as a broker can. Instances of a program on one host with one client id count as one.
type Client struct {
	ClientID string `json:"client_id"`
	User     string `json:"user"`
	Host     string `json:"host"`
	// Software and Version are the name and version that the library has sent (KIP-511), if any.
	Software string `json:"software,omitempty"`
	Version  string `json:"software_version,omitempty"`
}

// Report describes the producers of a cluster during one window. Its JSON form is stable: fields are added, never renamed.
type Report struct {
	Seconds float64 `json:"seconds"`
	// Producers is sorted by bytes per second, the highest first.
	Producers []Producer `json:"producers"`
	Nodes     []Node     `json:"nodes"`
	// UnlistedBatches were sent by producers for which the report has no room.
	UnlistedBatches int64 `json:"unlisted_batches,omitempty"`
	// Missing has a sentence for each node that was not watched.
	Missing []string `json:"missing,omitempty"`
}

// Producer is what one client has sent to one topic. Rates and batches count acknowledged batches, with their size on the wire.
type Producer struct {
	Client
	Library Library `json:"library"`
	Topic   string  `json:"topic"`

	RecordsPerSecond float64 `json:"records_per_second"`
	BytesPerSecond   float64 `json:"bytes_per_second"`
	BatchesPerSecond float64 `json:"batches_per_second"`
	RecordsPerBatch  float64 `json:"records_per_batch"`
	BytesPerBatch    float64 `json:"bytes_per_batch"`
	// LargestBatch is in bytes.
	LargestBatch int `json:"largest_batch_bytes"`
	// Codec is the one that most bytes had.
	Codec         string `json:"codec"`
	Acks          string `json:"acks"`
	Idempotent    bool   `json:"idempotent"`
	Transactional bool   `json:"transactional"`
	// Partitions were written to, up to partitionBits of them. The topic has TopicPartitions.
	Partitions      int `json:"partitions"`
	TopicPartitions int `json:"topic_partitions"`
	// Refused is the share of batches that got an error, and Error the name of the last one.
	Refused float64 `json:"refused_share,omitempty"`
	Error   string  `json:"error,omitempty"`

	// The figures below are about the connections that carried the topic, including their requests for other topics.

	Connections       int     `json:"connections"`
	RequestsPerSecond float64 `json:"requests_per_second"`
	// InFlight is the mean number of a connection's requests in the broker when one arrives, itself included. Requests
	// on the wire do not count.
	InFlight    float64 `json:"in_flight"`
	InFlightMax int     `json:"in_flight_max"`
	// RequestMillis is the mean time from the arrival of a request to its response.
	RequestMillis float64 `json:"request_ms"`
	// Shares of the window, as the mean of the connections: Waiting with a request in the broker, Checking while a worker
	// checks a batch, Stalled while the WAL has no room, and Throttled by a quota.
	Waiting   float64 `json:"waiting_share"`
	Checking  float64 `json:"checking_share"`
	Stalled   float64 `json:"stalled_share"`
	Throttled float64 `json:"throttled_share"`
	// Held is the share in which no request was in the broker, and the client kept its newest record back. Fresh is the
	// share of the requests that did not linger. Both rest on the records' timestamps, and are 0 if those do not fit the broker's clock.
	Held  float64 `json:"held_share"`
	Fresh float64 `json:"fresh_share"`
	// Yielding is the share in which the broker held the producer back in favour of small ones.
	Yielding float64 `json:"yielding_share"`

	Advice Advice `json:"advice"`
}

// Node says how busy one broker was, with all its clients.
type Node struct {
	ID     int32 `json:"id"`
	Shards int   `json:"shards"`
	Loops  int   `json:"event_loops"`
	// LoopRunning and LoopQueued are the shares of the window in which the busiest event loop ran, and waited for a core.
	LoopRunning float64 `json:"loop_running_share"`
	LoopQueued  float64 `json:"loop_queued_share"`
	// WALBusy is the share of the window in which the busiest shard had a write or flush in progress.
	WALBusy            float64 `json:"wal_busy_share"`
	DiskBytesPerSecond float64 `json:"disk_bytes_per_second"`
	FlushesPerSecond   float64 `json:"flushes_per_second"`
	BytesPerFlush      float64 `json:"bytes_per_flush"`
	// FlushMillis is the busy time of the WAL for each flush. SmallFlushMillis is the median of recent small ones, or 0.
	FlushMillis      float64 `json:"flush_ms"`
	SmallFlushMillis float64 `json:"small_flush_ms"`
	// CommitMillis is the mean time from the start of a commit to its end, which exceeds FlushMillis where commits overlap.
	CommitMillis float64 `json:"commit_ms,omitempty"`
	// OnlyFollows means that no producer has written to this broker in the window.
	OnlyFollows bool `json:"only_follows,omitempty"`
	// FollowerShare is the share of the wait for acknowledgements in which the records were already flushed on this
	// broker. SlowestFollower caused most of that; it is -1 if no record waited for a follower.
	FollowerShare   float64 `json:"follower_share"`
	SlowestFollower int32   `json:"slowest_follower"`
	// FollowerMillis has the mean time for which a record has waited for each follower after this broker's flush. It is nil without
	// followers.
	FollowerMillis map[int32]float64 `json:"follower_ms,omitempty"`
}

// ratio returns a/b, or 0 if b is 0.
func ratio[A, B ~int | ~int64 | ~uint64 | ~float64](a A, b B) float64 {
	if b == 0 {
		return 0
	}
	return float64(a) / float64(b)
}
