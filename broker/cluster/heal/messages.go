package heal

import (
	"time"

	"millrace/broker/cluster/membership"
	"millrace/engine/dirs"
	"millrace/raft/calls"
)

// method is the call between Healers.
var method = calls.Method[Request, Response]{Entry: calls.Heal, MembersOnly: true}

// readMethod is method for opRead, whose response has batches.
var readMethod = calls.Method[Request, Response]{Entry: calls.Heal, Timeout: callTimeout, Large: true}

// The values of Request.Op.
const (
	opRead     = "read"     // returns intact batches of [From, To), without their first Skip bytes
	opServes   = "serves"   // fails if the replica has a finding, or cannot read one of Offsets
	opVouch    = "vouch"    // makes the leader of Epoch verify one step of [From, To)
	opDismiss  = "dismiss"  // makes the leader of Epoch remove the caller from the ISR and the ELR
	opDamaged  = "damaged"  // tells the controller that the caller's replicas of Keys should not get their lead back
	opInspect  = "inspect"  // verifies the replicas of Keys for at most Patience, and returns the damaged ones
	opCleaned  = "cleaned"  // returns in Next the offset below which compaction has removed records from the replica
	opBounds   = "bounds"   // describes the replicas of Keys to a node whose logs start at Offsets
	opVerify   = "verify"   // starts the check ID
	opProgress = "progress" // returns the state of the check ID
)

// Request is a call to the Healer of another node.
type Request struct {
	Op       string
	Key      dirs.Key
	From, To int64
	Skip     int
	Epoch    int32
	Offsets  []int64
	Keys     []dirs.Key
	Patience time.Duration
	ID       string
	Verify   membership.VerifyRequest
	// CompactedBelow tells opVouch that the gaps below this offset may be from compaction.
	CompactedBelow int64
}

// Response is the result of a Request.
type Response struct {
	Batches []byte
	// More means that the batches go on, or that the dismissal is not complete.
	More bool
	// The leader's log is whole below Next, and ends at End. Holes are where it has lost records.
	Next, End int64
	Holes     []Hole
	Damaged   []dirs.Key
	Progress  membership.NodeVerification
	Bounds    []Bounds
}

// Bounds describes a replica for a comparison with another one.
type Bounds struct {
	Missing              bool // the replica is offline or gone
	Start, HighWatermark int64
	// Expiring means that retention may explain why the other replica starts later.
	Expiring bool
}

// Hole is the offsets [From, To).
type Hole struct{ From, To int64 }
