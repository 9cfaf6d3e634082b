//go:build !broken

package disabledrules

// Any reports whether a test has disabled a rule.
const Any = false

// The log and its recovery.
const (
	// NoFlush: acknowledge without the WAL flush.
	NoFlush = false
	// IgnoreCRC: recovery accepts every commit header and batch.
	IgnoreCRC = false
	// IgnoreSalt: every WAL file has the same salt.
	IgnoreSalt = false
	// NoDirSync: names are never made durable.
	NoDirSync = false
	// RecycleEarly: WAL files are recycled before the checkpoint.
	RecycleEarly = false
	// SkipTruncate: recovery does not replay Truncate.
	SkipTruncate = false
	// SkipDrop: recovery does not replay Drop.
	SkipDrop = false
	// LoseTail: the checkpoint leaves out the tail blocks.
	LoseTail = false
	// CheckpointCopyLags: the copy of the checkpoint gets no further frames.
	CheckpointCopyLags = false
	// StaleCopyTrusted: the copy of a checkpoint or journal counts although an earlier version has run since.
	StaleCopyTrusted = false
	// RewriteUnchecked: a new checkpoint takes the entries of the old one without verifying them.
	RewriteUnchecked = false
	// SkippedRecordsFreed: WAL files with records of a quarantined log are used again.
	SkippedRecordsFreed = false
	// WALUseUnrecorded: the checkpoint does not show that the newest WAL file has commits.
	WALUseUnrecorded = false
	// ForgottenReplicaReturns: a node that has lost its raft log joins without the removal of its old replica.
	ForgottenReplicaReturns = false
	// NoSegmentSync: segments are not flushed before the checkpoint.
	NoSegmentSync = false
	// NoRecoveryFlush: recovery trusts what it read without flushing it.
	NoRecoveryFlush = false
	// AckOutOfOrder: a group is done as soon as it is durable itself.
	AckOutOfOrder = false
	// DsyncIsFlush: RWF_DSYNC is taken for a flush of what was written before.
	DsyncIsFlush = false
	// CountParts: recovery takes the parts of a batch for a whole one.
	CountParts = false
	// PadInPlace: the mover writes over blocks that in-place records need.
	PadInPlace = false
	// OrphanInPlace: recovery takes files that only in-place records need for orphans.
	OrphanInPlace = false
	// SweepAll: a sweep is taken for a flush of what was written after it began.
	SweepAll = false
)

// Damaged segments.
const (
	// TrustHeaders: reads take the base offset and the leader epoch of a stored batch on trust.
	TrustHeaders = false
	// SpliceAnyEpoch: healing takes batches from a replica whose log has diverged.
	SpliceAnyEpoch = false
	// SpliceAnyCopy: healing takes a range from a replica that has compacted it differently.
	SpliceAnyCopy = false
)

// Kept WAL files.
const (
	// KeptNameNotFlushed: a kept file takes commits before its name in the folder is durable.
	KeptNameNotFlushed = false
	// SlabHasOnePlace: all commits of a slab are taken to lie in the file of the first.
	SlabHasOnePlace = false
	// RecycleKept: a kept file is recycled like the others.
	RecycleKept = false
	// DeleteUnretired: a kept file is deleted while the WAL needs it.
	DeleteUnretired = false
	// UnpinEarly: a segment's pins end before the checkpoint that no longer names it.
	UnpinEarly = false
	// ActivePinsItsRange: an active segment pins no later files.
	ActivePinsItsRange = false
	// JoinEras: a segment takes stubs of a later era.
	JoinEras = false
	// IdleEraStays: the current file of an era that has ended waits until it is full.
	IdleEraStays = false
	// CutKeepsSums: a truncation leaves the sums of stubs as they are.
	CutKeepsSums = false
	// SwapCutSegment: a move-out replaces a segment that was cut meanwhile.
	SwapCutSegment = false
	// CacheCurrentFile: the current kept file is read through the page cache.
	CacheCurrentFile = false
	// CacheFileInFlight: the kept file before the current one is read through the page cache while its last writes are under way.
	CacheFileInFlight = false
	// HeaderBeforeFlush: a kept file gets its header before the file before it is flushed.
	HeaderBeforeFlush = false
	// PunchUnretired: holes are punched in a kept file that the WAL needs.
	PunchUnretired = false
	// PunchBeforeCheckpoint: the batches of a deleted segment are punched while a checkpoint names it.
	PunchBeforeCheckpoint = false
	// PunchCutBatches: the batches that a truncation has removed are punched while a checkpoint has them.
	PunchCutBatches = false
	// PunchUnderReader: the batches of a deleted segment are punched while a read has them.
	PunchUnderReader = false
)

// Several data directories.
const (
	// ServeBeforeEntry: a new log is served although the table does not durably name its directory.
	ServeBeforeEntry = false
	// OldCopyTrusted: a directory is recognised by its id alone.
	OldCopyTrusted = false
	// MissingBeginsEmpty: a replica whose directory is missing is created again in another one.
	MissingBeginsEmpty = false
	// AbsenceForgiven: a directory that missed the start after a power cut is trusted when it returns.
	AbsenceForgiven = false
	// RemovedStaysInSync: the replicas of a directory that was given up begin anew without leaving ISR and ELR.
	RemovedStaysInSync = false
	// CopyIgnoresTruncation: a future log keeps records that its source has lost by a truncation.
	CopyIgnoresTruncation = false
	// SwitchWithoutRest: a future log replaces its source without the newest records.
	SwitchWithoutRest = false
	// SwitchBeforeFlush: the table names a future log before its records are flushed.
	SwitchBeforeFlush = false
)

// Transactions in a log.
const (
	// StaleAdmission admits the first batch of a transaction even if the transaction has ended, or another leader epoch
	// has begun, since its coordinator was asked.
	StaleAdmission = false
	// ForgetEnded lets the last stable offset pass a transaction as soon as its marker is appended.
	ForgetEnded = false
	// KeepMarkerEpoch keeps the epoch of a marker that a truncation has removed.
	KeepMarkerEpoch = false
	// AnyCoordinator lets a late marker of a replaced coordinator end the transaction that is open by then.
	AnyCoordinator = false
)

// Metadata.
const (
	// ResumeOwnEpoch: a broker that registers again continues in the leader epochs in which it led.
	ResumeOwnEpoch = false
	// NoControllerEpoch: the state machine accepts commands of a controller that was replaced.
	NoControllerEpoch = false
	// NoDirectoryID: a broker with an empty directory stays in the ISRs that it had with its old directory.
	NoDirectoryID = false
	// PowerLossForgiven: a broker that lost unflushed records stays in the ISR of topics that acknowledge before the flush.
	PowerLossForgiven = false
	// LeadUncompared: a replica leads with a log from the disk that it has not compared with any other.
	LeadUncompared = false
	// OfflineNotAwaited: an elected replica does not wait for an eligible one whose disk is offline.
	OfflineNotAwaited = false
	// HandOverUnadmitted: an elected replica hands the lead to a member of the ELR directly, and so stops being eligible.
	HandOverUnadmitted = false
	// CompareEndsOnly: an elected replica keeps records that a witness has deleted.
	CompareEndsOnly = false
	// LatencyIsGuessed: the model of a device takes its latency for 1 ms, and lets each sample set its rate.
	LatencyIsGuessed = false
	// TurnsNeverEnd: the admission keeps counting the bytes of a turn that has ended.
	TurnsNeverEnd = false
	// StaleELR: replicas stay eligible although records were acknowledged without them.
	StaleELR = false
	// UncleanElection: any live replica may lead a partition without an eligible one, whatever the topic's settings
	// are.
	UncleanElection = false
	// OfflineKeepsRoles: a replica whose data directory is out of service stays the leader, and in the ISR.
	OfflineKeepsRoles = false
	// AnyTierCommit: the pointer of a tiered partition is replaced whatever its leader epoch and its old value are.
	AnyTierCommit = false
)

// Replication.
const (
	// AckBeforeFlush: a follower acknowledges records before they are flushed.
	AckBeforeFlush = false
	// AnyAcknowledgement: acknowledgements of older epochs and streams count.
	AnyAcknowledgement = false
	// TruncateByHighWatermark: a follower truncates its log to the high watermark, and does not compare the rest
	// (KIP-101).
	TruncateByHighWatermark = false
	// EarlyJoin: a follower joins the ISR before it has all committed records.
	EarlyJoin = false
	// EarlyLead: a broker leads before it knows the ISR.
	EarlyLead = false
	// MaximalISRIsEnough: members that are only proposed count for min.insync.replicas.
	MaximalISRIsEnough = false
	// NoContiguity: a run may start after the end of the follower's log.
	NoContiguity = false
	// CutCompacted: a log keeps the gaps that compaction made for records that were given up, on a follower and in a mirror.
	CutCompacted = false
	// EmptyAtOnce: a follower empties its log before the metadata knows of that, and beside other followers that do the same.
	EmptyAtOnce = false
	// EmptyUnverified: the only other copy is emptied although the leader has not read its own.
	EmptyUnverified = false
	// ElectPartialCopy: the controller elects a replica uncleanly although it is still copying its partition again.
	ElectPartialCopy = false
	// AnyEpoch: a follower accepts streams of older leaders.
	AnyEpoch = false
	// DropBeforeUpload: local retention drops records that are not in the store.
	DropBeforeUpload = false
	// RestartWithoutSeed: a follower that starts above the log start does not get the producers of the records below.
	RestartWithoutSeed = false
	// KeepEndedRun: a replica keeps its log start although the objects below its local start are gone.
	KeepEndedRun = false
	// NoLocalRecheck: a read does not notice that the local start has passed it, and with it its aborted transactions.
	NoLocalRecheck = false
)

// Sick nodes.
const (
	// KeepClients: a broker that is cut off names itself as the leader to the clients that it has refused.
	KeepClients = false
	// WaitAtTheEnd: a broker that is cut off lets consumers wait at the end of its logs.
	WaitAtTheEnd = false
	// WaitForFollowers: a broker that is cut off lets acks=all wait until the request times out.
	WaitForFollowers = false
	// LeadAlone: a leader whose followers all stall removes them from the ISR.
	LeadAlone = false
	// LeadWithOldMetadata: a broker that gets no metadata keeps its roles while its heartbeats arrive.
	LeadWithOldMetadata = false
	// FixedReturn: leaderships return after the same delay, however often their replica has dropped out.
	FixedReturn = false
)

// Coordinators and groups.
const (
	// AnswerFromMemory sends the replies of steps without records at once, although another broker may be the coordinator by
	// now.
	AnswerFromMemory = false
	// OffsetsGoWithTheGroup makes the tombstone of a classic group delete its offsets.
	OffsetsGoWithTheGroup = false
	// MembersBeforeEpoch writes the record of a new epoch after those of the members that it is for.
	MembersBeforeEpoch = false
	// TakenAtOnce assigns a partition to its next owner before the last one has confirmed the revocation.
	TakenAtOnce = false
	// ExactEpochs fences a member whose last answer was lost.
	ExactEpochs = false
	// AnyShareWrite lets a late write of a share group's state replace a newer one of the same leader.
	AnyShareWrite = false
	// AnyShareLeader lets a leader save the state of a share group after its successor has loaded it.
	AnyShareLeader = false
	// AnyOffsetsCoordinator is AnyCoordinator for the offsets that a transaction commits.
	AnyOffsetsCoordinator = false
	// CopyOverwritesCommits stores the offsets of a mirror's source for a group that has moved.
	CopyOverwritesCommits = false
)

// Share partitions.
const (
	// AnswerBeforeWrite answers acknowledgements before the coordinator has the new state.
	AnswerBeforeWrite = false
	// LockEndsInWrite makes acknowledged records available again if their lock ends before the state is written.
	LockEndsInWrite = false
	// UnsavedStart delivers records before the coordinator knows where the group has begun.
	UnsavedStart = false
)

// Rules for idempotent producers.
const (
	// GapAfterRefusal reports every gap in a producer's sequence, also behind a batch that has got a retriable error.
	GapAfterRefusal = false
	// GapAfterTruncation reports the gap behind a batch that the leader has truncated between two of its epochs.
	GapAfterTruncation = false
	// OvertakeRefused lets a log take a batch as the first one of its producer although an earlier one was refused.
	OvertakeRefused = false
	// PassParked keeps reading a connection whose Produce request is parked, and appends the next request at once.
	PassParked = false
)

// Mirrors.
const (
	// AnyNote: a note counts for the batches of later leader epochs too.
	AnyNote = false
	// NoEpochCheck: the copy goes on after an election without comparing the logs.
	NoEpochCheck = false
	// LossByHighWatermark: a high watermark of the source below the end of the log counts as a loss.
	LossByHighWatermark = false
	// RefuseBeyondEnd: a fetch beyond the end of a mirrored partition is out of range.
	RefuseBeyondEnd = false
	// EmptyIsHole: the copy skips to the source's high watermark after an empty response.
	EmptyIsHole = false
	// AnyHole: a partition that has skipped compacted offsets is switched before its keys are compared with the source's.
	AnyHole = false
	// ForgetHoles: a new leader takes the log that it has inherited for verified.
	ForgetHoles = false
	// AnyProducerID: producer ids from before the first mirror may write to its topics.
	AnyProducerID = false
	// AckBeforeCopy: a forwarded batch is acknowledged as soon as the source has it.
	AckBeforeCopy = false
	// SwitchAtHighWatermark: the switch takes the source's high watermark for its end.
	SwitchAtHighWatermark = false
	// SwitchBeforeCommit: a leader notes the switch offset before its high watermark is there.
	SwitchBeforeCommit = false
	// SwitchInTransaction: a planned switch does not wait for open transactions.
	SwitchInTransaction = false
	// ReuseLostOffsets: a forced switch continues at the end of the copy.
	ReuseLostOffsets = false
	// KeepOpenTransactions: the source's open transactions are not aborted after the switch.
	KeepOpenTransactions = false
	// NoWaitForSource: members join, and offsets are fetched, without a question to the source.
	NoWaitForSource = false
	// UnlimitedOffsets: copied offsets may lie beyond the switch offset or a proven loss.
	UnlimitedOffsets = false
)

// Tiered storage.
const (
	// UploadUnstable uploads records of transactions that are still open.
	UploadUnstable = false
	// NoReadBack commits an object without reading its manifest back.
	NoReadBack = false
	// LogWins lets a new leader go on with a log that disagrees with the store.
	LogWins = false
	// SweepAboveEnd deletes unlisted objects even if they can still be committed.
	SweepAboveEnd = false
	// IgnoreMarks uses a store that has marks of another cluster.
	IgnoreMarks = false
	// IgnoreStop goes on although the metadata may be behind the store.
	IgnoreStop = false
	// LeadAfterRecovery lets a log lead after a recovery before it has looked for newer objects.
	LeadAfterRecovery = false
	// NoEarlierChain adopts no objects of an earlier leader than the pointer's.
	NoEarlierChain = false
	// SilentWithoutMarks lets a stopped cluster write no marks once its copy has deleted those that they share.
	SilentWithoutMarks = false
)

// Balancing.
const (
	// RunningMovesIgnored: a replica that is leaving still counts on its source.
	RunningMovesIgnored = false
	// BalanceThrashes: automatic balance neither waits nor lets partitions rest.
	BalanceThrashes = false
	// RatesForgotten: a rate is only that since the last report.
	RatesForgotten = false
	// MovesIgnoreRacks: moves may reduce a partition's racks.
	MovesIgnoreRacks = false
	// TopicsNotSpread: balance does not prefer the move that spreads its topic.
	TopicsNotSpread = false
	// AbsenceNotSummed: the time for which a node was fenced is forgotten as soon as it is unfenced.
	AbsenceNotSummed = false
	// RepairStorm: everything is repaired although many nodes are down.
	RepairStorm = false
	// BalanceWhileDegraded: automatic balance runs while nodes are down or have just returned.
	BalanceWhileDegraded = false
	// TargetMayFill: a move's target needs no room.
	TargetMayFill = false
	// LeaderlessMoved: a drain reassigns partitions without a leader.
	LeaderlessMoved = false
	// CancelInSync: a move is cancelled although its new replica is in sync.
	CancelInSync = false
	// StuckMovesStay: moves that cannot end are never cancelled.
	StuckMovesStay = false
	// RepairWaitsForBalance: a repair does not cancel the moves of balance.
	RepairWaitsForBalance = false
	// MovesUnlimited: a directory may have any number of moves under way.
	MovesUnlimited = false
	// LimitIgnoresProducers: the limit on copying is not raised by the produce rate of the moving partitions.
	LimitIgnoresProducers = false
	// SilentNodeIsTarget: a node that has not reported gets replicas.
	SilentNodeIsTarget = false
	// MovesWithoutEpoch: moves are applied whatever has happened to the partition since they were planned.
	MovesWithoutEpoch = false
	// ObstaclesUnnamed: what cannot move is not reported.
	ObstaclesUnnamed = false
	// DeadBytesCountAsUsed: dropped replicas count on their source until the file system has freed them.
	DeadBytesCountAsUsed = false
	// UploadedCountsAsUsed: segments that are in tiered storage too count as used space.
	UploadedCountsAsUsed = false
	// WavesUnlimited: moves for rates alone may copy any amount.
	WavesUnlimited = false
	// PauseLooksStuck: a pause counts as time without progress.
	PauseLooksStuck = false
	// ProgressByLowestLag: a move makes progress only when it lacks fewer bytes than ever, not counting uploaded ones.
	ProgressByLowestLag = false
	// MovesObeyThrottles: Kafka's throttles slow the controller's moves too.
	MovesObeyThrottles = false
	// MirrorsUncounted: what a mirror appends is not part of a partition's rate.
	MirrorsUncounted = false
	// FileSystemCountedTwice: each data directory counts as a file system.
	FileSystemCountedTwice = false
	// RetriesUnlimited: a move that fails again and again begins anew at once.
	RetriesUnlimited = false
	// RacksStayLost: only a balance restores the racks that a repair has given up.
	RacksStayLost = false
	// MovesOutliveReason: a move goes on after its reason has ended, and to a node in maintenance.
	MovesOutliveReason = false
	// RepairOwnsReassignment: a repair makes an operator's reassignment its own, and may cancel all of it.
	RepairOwnsReassignment = false
	// StalledReplicasStay: a replica on a live node is never repaired.
	StalledReplicasStay = false
)

// The checks of produced batches.
const (
	// AppendWhenChecked: a request whose check ends first overtakes an earlier one of its connection.
	AppendWhenChecked = false
)

// Planned hand-overs.
const (
	// HandOverAtOnce: a planned change of the leader does not wait for the successor.
	HandOverAtOnce = false
	// AckWithoutHeir: a leader that is about to hand over acknowledges acks=1 for records that its successor lacks.
	AckWithoutHeir = false
)

// Overload and short outages.
const (
	// AppendWithoutCredit: a leader appends all that a connection sends with acks=all, however slow its followers are.
	AppendWithoutCredit = false
	// TimeOutInQueue: a request with acks=all times out although the replicas are storing the records ahead of it.
	TimeOutInQueue = false
	// FenceForCommonStall: a hanging flush fences its broker although the disks of the other brokers stall too.
	FenceForCommonStall = false
	// CountSilenceAlone: a voter that hears no majority counts that time against the sessions of the brokers.
	CountSilenceAlone = false
)

// Healing in the broker.
const (
	// ServeKnownDamage: consumers get ranges that are known to be damaged.
	ServeKnownDamage = false
	// HandOverBlindly: a damaged leader hands the lead to a replica that is damaged too.
	HandOverBlindly = false
	// RebuildUnverified: a replica gives up its records although the leader has not verified its own.
	RebuildUnverified = false
	// RebuildInSync: a replica gives up its records while it may still be elected.
	RebuildInSync = false
)

// Authorization.
const (
	// TrustedSessions: the partitions that a fetch session remembers are not asked about again.
	TrustedSessions = false
	// LastingRights: a connection remembers what its client may do for as long as it lasts.
	LastingRights = false
)
