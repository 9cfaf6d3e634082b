package membership

import "time"

// Report is what the other parts of a broker know about its health.
type Report struct {
	// OpenListeners are the addresses where clients on other machines may do everything without a login.
	OpenListeners []string
	// Certificates and MirrorProblems are as in NodeStatus.
	Certificates   []Certificate
	MirrorProblems []string
	Faults         Faults
}

// Faults counts what is wrong in the partitions of one node.
type Faults struct {
	// HangingTransactions are open in partitions that the node leads, and older than any coordinator allows.
	HangingTransactions int `json:"hanging_transactions,omitempty"`
	// DamagedPartitions have stored records that fail their checksum.
	DamagedPartitions int64 `json:"damaged_partitions,omitempty"`
	// Damage names them. It is nil if there is nothing to report, and for a node of an older version.
	Damage *DamageReport `json:"damage,omitempty"`
	// Tier is the zero value while no topic is tiered.
	Tier TierHealth `json:"tier,omitzero"`
}

// TierHealth is the state of tiered storage on one node.
type TierHealth struct {
	// NoStore: topics are tiered, but the node was started without a store.
	NoStore bool `json:"no_store,omitempty"`
	// Stopped says why the node uploads and deletes nothing until an operator acts; it is empty otherwise.
	Stopped string `json:"stopped,omitempty"`
	// BacklogBytes wait for their upload in the partitions that the node leads, the oldest for BacklogMillis. Late means
	// that this is far longer than the settings allow.
	BacklogBytes  int64 `json:"backlog_bytes"`
	BacklogMillis int64 `json:"backlog_millis"`
	Late          bool  `json:"late,omitempty"`
	// Failing: the last error has not passed yet.
	Failing        bool      `json:"failing,omitempty"`
	LastError      string    `json:"last_error,omitempty"`
	LastErrorAt    time.Time `json:"last_error_at,omitzero"`
	DamagedObjects int       `json:"damaged_objects,omitempty"`
}
