package raft

// The commands of tiered storage.
const (
	kindCommitTier    kind = 50
	kindAddTierMark   kind = 51
	kindStopTier      kind = 52
	kindClaimTier     kind = 53
	kindFinishTierJob kind = 54
	kindRestoreTier   kind = 55
)

// CommitTier is a leader's change of pointers. Result.Items has the outcome of each partition.
type CommitTier struct{ Partitions []TierCommit }

// TierCommit is one element of CommitTier. It is refused unless run, leader epoch and pointer are still as given.
type TierCommit struct {
	TopicID     UUID
	Run         uint64
	Partition   int32
	LeaderEpoch int32
	Old, New    TierPointer
}

// AddTierMark makes a mark known, before the controller writes it. Its sequence must follow that of the newest mark.
type AddTierMark struct {
	ControllerEpoch uint64
	Mark            TierMark
}

// StopTier stops uploads and deletion in the whole cluster until the next ClaimTier. It does nothing if TierOwner.Claims
// has changed since the proposer found the reason.
type StopTier struct {
	Claims uint32
	Reason string
}

// ClaimTier makes a mark the only known one, which makes all marks with lower sequences obsolete, and ends a stop. Every
// leader must then compare its pointer with the store before it uploads.
type ClaimTier struct {
	Claims uint32 // TierOwner.Claims that the proposer saw
	Mark   TierMark
}

// FinishTierJob removes the job of a run whose objects are deleted.
type FinishTierJob struct{ Run TierRun }

// RestoreTier creates a tiered topic of another cluster, or adds partitions to it: a large topic takes several commands.
// It stops uploads and deletion until the next ClaimTier.
type RestoreTier struct {
	// Topic has the assignments of the partitions from First on. Name and Configs count only if First is 0.
	Topic    NewTopic
	First    int32
	Run      uint64
	Pointers []TierPointer // one for each assignment
	// LeaderEpoch and NextProducerID are the greatest that are known of the other cluster. This one continues far above.
	LeaderEpoch    int32
	NextProducerID int64
}

func (CommitTier) kind() kind    { return kindCommitTier }
func (AddTierMark) kind() kind   { return kindAddTierMark }
func (StopTier) kind() kind      { return kindStopTier }
func (ClaimTier) kind() kind     { return kindClaimTier }
func (FinishTierJob) kind() kind { return kindFinishTierJob }
func (RestoreTier) kind() kind   { return kindRestoreTier }

func (c CommitTier) encode(e *encoder) {
	list(e, c.Partitions, func(e *encoder, p *TierCommit) {
		encodeTierRun(e, &TierRun{p.TopicID, p.Run})
		e.int32(p.Partition)
		e.int32(p.LeaderEpoch)
		encodeTierPointer(e, &p.Old)
		encodeTierPointer(e, &p.New)
	})
}

func (c *CommitTier) decode(d *decoder) {
	c.Partitions = unlist(d, 19+2*tierPointerBytesMin, func(d *decoder, p *TierCommit) {
		p.TopicID, p.Run, p.Partition, p.LeaderEpoch = d.uuid(), d.Uint(), d.Int32(), d.Int32()
		decodeTierPointer(d, &p.Old)
		decodeTierPointer(d, &p.New)
	})
}

func (c AddTierMark) encode(e *encoder) {
	e.uint(c.ControllerEpoch)
	encodeTierMark(e, &c.Mark)
}

func (c *AddTierMark) decode(d *decoder) {
	c.ControllerEpoch = d.Uint()
	decodeTierMark(d, &c.Mark)
}

func (c StopTier) encode(e *encoder) {
	e.uint(uint64(c.Claims))
	e.string(c.Reason)
}

func (c *StopTier) decode(d *decoder) { c.Claims, c.Reason = d.uint32(), d.string() }

func (c ClaimTier) encode(e *encoder) {
	e.uint(uint64(c.Claims))
	encodeTierMark(e, &c.Mark)
}

func (c *ClaimTier) decode(d *decoder) {
	c.Claims = d.uint32()
	decodeTierMark(d, &c.Mark)
}

func (c FinishTierJob) encode(e *encoder)  { encodeTierRun(e, &c.Run) }
func (c *FinishTierJob) decode(d *decoder) { decodeTierRun(d, &c.Run) }

func (c RestoreTier) encode(e *encoder) {
	e.string(c.Topic.Name)
	e.uuid(c.Topic.ID)
	list(e, c.Topic.Assignments, func(e *encoder, a *[]int32) { e.int32s(*a) })
	e.stringMap(c.Topic.Configs)
	e.int32(c.First)
	e.uint(c.Run)
	list(e, c.Pointers, encodeTierPointer)
	e.int32(c.LeaderEpoch)
	e.int(c.NextProducerID)
}

func (c *RestoreTier) decode(d *decoder) {
	c.Topic.Name, c.Topic.ID = d.string(), d.uuid()
	c.Topic.Assignments = unlist(d, 1, func(d *decoder, a *[]int32) { *a = d.int32s() })
	c.Topic.Configs = d.stringMap()
	c.First, c.Run = d.Int32(), d.Uint()
	c.Pointers = unlist(d, tierPointerBytesMin, decodeTierPointer)
	c.LeaderEpoch, c.NextProducerID = d.Int32(), d.Int()
}
