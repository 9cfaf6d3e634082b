package mirrorapi

// Status is the state of one mirror in the whole cluster.
type Status struct {
	Name            string   `json:"name"`
	From            []string `json:"from"`
	SourceClusterID string   `json:"source_cluster_id"`
	Patterns        []string `json:"patterns,omitempty"`
	Forward         bool     `json:"forward"`
	Access          bool     `json:"access"`
	MaxRate         int64    `json:"max_rate,omitempty"`
	Stopped         bool     `json:"stopped,omitempty"`

	Topics []TopicStatus `json:"topics"`
	Report
}

// The values of TopicStatus.State.
const (
	Copying  = "copying"
	Halted   = "stopped" // the mirror or some partition is stopped
	Closing  = "closing"
	Switched = "switched"
)

// TopicStatus is the state of one topic.
type TopicStatus struct {
	Name       string `json:"name"`
	State      string `json:"state"`
	Partitions int    `json:"partitions"`
	// BehindMillis is the time since the topic last had all that the source showed, or since its copy began.
	BehindMillis int64 `json:"behind_ms"`
	// Lag counts the offsets that the source showed and that are not here yet.
	Lag int64 `json:"lag"`
	// Rate is in bytes per second.
	Rate int64 `json:"rate"`
	// LeftMillis estimates how long the copy takes to catch up; -1 if the lag does not shrink.
	LeftMillis int64 `json:"left_ms"`
	// Writers counts the producers that wrote straight to the source in the last minute. Those without an id count as one.
	Writers int `json:"writers"`
	// Forwarded counts the producers whose batches were forwarded in the last minute, in the same way.
	Forwarded int `json:"forwarded"`
	// Unverified counts the partitions that may have missed deletions, and whose keys are not compared with the source's yet.
	Unverified int               `json:"unverified,omitempty"`
	Details    []PartitionStatus `json:"details,omitempty"`
}

// PartitionStatus is the state of one partition.
type PartitionStatus struct {
	Partition    int32 `json:"partition"`
	Leader       int32 `json:"leader"` // -1 if no leader has responded
	End          int64 `json:"end"`    // high watermark here
	SourceEnd    int64 `json:"source_end"`
	BehindMillis int64 `json:"behind_ms"`
	SwitchOffset int64 `json:"switch_offset"` // -1 before the switch
	// Begin is the offset below which the mirror's start time has left records out.
	Begin int64 `json:"begin,omitempty"`
}

// Report is what the nodes say beside the topics. The reports of all nodes are joined: counts are added up.
type Report struct {
	Problems []Problem `json:"problems,omitempty"`
	Groups   []Group   `json:"groups,omitempty"`
	// Offsets has the committed offsets of the groups that have moved.
	Offsets []GroupOffset `json:"offsets,omitempty"`
	ACLs    int           `json:"acls,omitempty"`
	Quotas  int           `json:"quotas,omitempty"`
}

// Problem is something that the operator should know or decide.
type Problem struct {
	// Text names the cause, and Next the next step. Each is one or more whole sentences.
	Text string `json:"text"`
	Next string `json:"next,omitempty"`
	// Topic is set if the problem concerns one topic.
	Topic string `json:"topic,omitempty"`
	// Notice: nothing has stopped. Notices do not appear in the cluster's status.
	Notice bool `json:"notice,omitempty"`
	// LeftBehind is set if the problem names something that the source has or had, and that is not copied.
	LeftBehind bool `json:"left_behind,omitempty"`
}

// Group is the state of a group whose offsets are copied.
type Group struct {
	Name  string `json:"name"`
	State string `json:"state"` // "copied", "waiting" or "moved"
}

// GroupOffset is one committed offset.
type GroupOffset struct {
	Group     string `json:"group"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
}
