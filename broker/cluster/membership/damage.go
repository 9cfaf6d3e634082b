package membership

// Damage is a part of a replica that cannot be read as it was written.
type Damage struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	// The damaged offsets are [From, To). If Whole is set, the log as a whole is unusable, and these are its offsets.
	From   int64  `json:"from"`
	To     int64  `json:"to"`
	Whole  bool   `json:"whole,omitempty"`
	File   string `json:"file,omitempty"`
	Reason string `json:"reason"`
	// Stuck says why several attempts to heal have failed, and what helps without a loss. It is empty before that.
	Stuck string `json:"stuck,omitempty"`
}

// DamageReport describes the damage on one node.
type DamageReport struct {
	// List has the first findings, those that are stuck before the others. More is the number of further ones.
	List []Damage `json:"list,omitempty"`
	More int      `json:"more,omitempty"`
	// Repair is the command for the stopped node that gives up the damaged records of the partitions that it names. It is empty
	// while something gentler can heal them all.
	Repair string `json:"repair,omitempty"`
	// FailingDirs are the data directories that keep producing damage.
	FailingDirs []string `json:"failing_dirs,omitempty"`
}

// VerifyRequest starts a check of stored records. It replaces the one that an earlier request has started on the same nodes.
type VerifyRequest struct {
	// Topics and Node select replicas. Without them all are checked.
	Topics []string `json:"topics,omitempty"`
	Node   *int32   `json:"node,omitempty"`
	// BytesPerSecond is the pace on each disk. With 0 the check is as fast as producers allow.
	BytesPerSecond int64 `json:"bytes_per_second,omitempty"`
	// Cancel only ends the earlier check.
	Cancel bool `json:"cancel,omitempty"`
}

// Verification is the state of the check that a VerifyRequest has started.
type Verification struct {
	ID    string             `json:"id"`
	Nodes []NodeVerification `json:"nodes"`
}

// NodeVerification is one node's part of a Verification.
type NodeVerification struct {
	Node       int32 `json:"node"`
	ReadBytes  int64 `json:"read_bytes"`
	TotalBytes int64 `json:"total_bytes"`
	// Done means that the reading has ended, and that all damage is healed or stuck.
	Done bool `json:"done"`
	// Error says why records were left out. Without Done it says why the node did not respond this time.
	Error string `json:"error,omitempty"`
	// Found counts the damaged ranges and logs that the check has met. Left has those that are not healed, and is nil without any.
	Found int64         `json:"found"`
	Left  *DamageReport `json:"left,omitempty"`
	// Compared is nil before Done.
	Compared *Comparison `json:"compared,omitempty"`
}

// Comparison is what a node has found when it compared its replicas with those of other nodes.
type Comparison struct {
	// Replicas counts the comparisons of two replicas.
	Replicas int `json:"replicas"`
	// Differences has the first findings. More is the number of further ones.
	Differences []Difference `json:"differences,omitempty"`
	More        int          `json:"more,omitempty"`
	// Incomplete counts the comparisons that were left out, or made only in part. Reason explains the first of them.
	Incomplete int    `json:"incomplete,omitempty"`
	Reason     string `json:"reason,omitempty"`
}

// Difference says how a replica differs from the one on the node Other, although both are in sync, and what helps.
type Difference struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Other     int32  `json:"other"`
	Text      string `json:"text"`
}
