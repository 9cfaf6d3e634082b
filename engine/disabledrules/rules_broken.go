//go:build broken

package disabledrules

// The log and its recovery. rules.go describes each switch.
var (
	NoFlush         = named("NoFlush")
	IgnoreCRC       = named("IgnoreCRC")
	IgnoreSalt      = named("IgnoreSalt")
	NoDirSync       = named("NoDirSync")
	RecycleEarly    = named("RecycleEarly")
	SkipTruncate    = named("SkipTruncate")
	SkipDrop        = named("SkipDrop")
	LoseTail        = named("LoseTail")
	NoSegmentSync   = named("NoSegmentSync")
	NoRecoveryFlush = named("NoRecoveryFlush")
	AckOutOfOrder   = named("AckOutOfOrder")
	DsyncIsFlush    = named("DsyncIsFlush")
	CountParts      = named("CountParts")
	PadInPlace      = named("PadInPlace")
	OrphanInPlace   = named("OrphanInPlace")
	SweepAll        = named("SweepAll")
)

// Damaged segments. rules.go describes each switch.
var (
	TrustHeaders   = named("TrustHeaders")
	SpliceAnyEpoch = named("SpliceAnyEpoch")
	SpliceAnyCopy  = named("SpliceAnyCopy")
)

// Damage to a single copy. rules.go describes each switch.
var (
	CheckpointCopyLags      = named("CheckpointCopyLags")
	StaleCopyTrusted        = named("StaleCopyTrusted")
	RewriteUnchecked        = named("RewriteUnchecked")
	SkippedRecordsFreed     = named("SkippedRecordsFreed")
	ForgottenReplicaReturns = named("ForgottenReplicaReturns")
	WALUseUnrecorded        = named("WALUseUnrecorded")
)

// Kept WAL files. rules.go describes each switch.
var (
	KeptNameNotFlushed    = named("KeptNameNotFlushed")
	SlabHasOnePlace       = named("SlabHasOnePlace")
	RecycleKept           = named("RecycleKept")
	DeleteUnretired       = named("DeleteUnretired")
	UnpinEarly            = named("UnpinEarly")
	ActivePinsItsRange    = named("ActivePinsItsRange")
	JoinEras              = named("JoinEras")
	IdleEraStays          = named("IdleEraStays")
	CutKeepsSums          = named("CutKeepsSums")
	SwapCutSegment        = named("SwapCutSegment")
	CacheCurrentFile      = named("CacheCurrentFile")
	PunchUnretired        = named("PunchUnretired")
	PunchBeforeCheckpoint = named("PunchBeforeCheckpoint")
	PunchCutBatches       = named("PunchCutBatches")
	PunchUnderReader      = named("PunchUnderReader")
)

// Several data directories. rules.go describes each switch.
var (
	ServeBeforeEntry      = named("ServeBeforeEntry")
	OldCopyTrusted        = named("OldCopyTrusted")
	MissingBeginsEmpty    = named("MissingBeginsEmpty")
	AbsenceForgiven       = named("AbsenceForgiven")
	RemovedStaysInSync    = named("RemovedStaysInSync")
	CopyIgnoresTruncation = named("CopyIgnoresTruncation")
	SwitchWithoutRest     = named("SwitchWithoutRest")
	SwitchBeforeFlush     = named("SwitchBeforeFlush")
)

// Transactions in a log. rules.go describes each switch.
var (
	StaleAdmission  = named("StaleAdmission")
	ForgetEnded     = named("ForgetEnded")
	KeepMarkerEpoch = named("KeepMarkerEpoch")
	AnyCoordinator  = named("AnyCoordinator")
)

// Metadata. rules.go describes each switch.
var (
	ResumeOwnEpoch    = named("ResumeOwnEpoch")
	NoControllerEpoch = named("NoControllerEpoch")
	NoDirectoryID     = named("NoDirectoryID")
	PowerLossForgiven = named("PowerLossForgiven")
	StaleELR          = named("StaleELR")
	UncleanElection   = named("UncleanElection")
	OfflineKeepsRoles = named("OfflineKeepsRoles")
	AnyTierCommit     = named("AnyTierCommit")
)

// Replication. rules.go describes each switch.
var (
	AckBeforeFlush          = named("AckBeforeFlush")
	AnyAcknowledgement      = named("AnyAcknowledgement")
	TruncateByHighWatermark = named("TruncateByHighWatermark")
	EarlyJoin               = named("EarlyJoin")
	EarlyLead               = named("EarlyLead")
	MaximalISRIsEnough      = named("MaximalISRIsEnough")
	NoContiguity            = named("NoContiguity")
	AnyEpoch                = named("AnyEpoch")
	DropBeforeUpload        = named("DropBeforeUpload")
	RestartWithoutSeed      = named("RestartWithoutSeed")
	KeepEndedRun            = named("KeepEndedRun")
	NoLocalRecheck          = named("NoLocalRecheck")
)

// Sick nodes. rules.go describes each switch.
var (
	KeepClients         = named("KeepClients")
	WaitAtTheEnd        = named("WaitAtTheEnd")
	WaitForFollowers    = named("WaitForFollowers")
	LeadAlone           = named("LeadAlone")
	LeadWithOldMetadata = named("LeadWithOldMetadata")
	FixedReturn         = named("FixedReturn")
)

// Coordinators and groups. rules.go describes each switch.
var (
	AnswerFromMemory      = named("AnswerFromMemory")
	OffsetsGoWithTheGroup = named("OffsetsGoWithTheGroup")
	MembersBeforeEpoch    = named("MembersBeforeEpoch")
	TakenAtOnce           = named("TakenAtOnce")
	ExactEpochs           = named("ExactEpochs")
	AnyShareWrite         = named("AnyShareWrite")
	AnyShareLeader        = named("AnyShareLeader")
	AnyOffsetsCoordinator = named("AnyOffsetsCoordinator")
	CopyOverwritesCommits = named("CopyOverwritesCommits")
)

// Share partitions. rules.go describes each switch.
var (
	AnswerBeforeWrite = named("AnswerBeforeWrite")
	LockEndsInWrite   = named("LockEndsInWrite")
	UnsavedStart      = named("UnsavedStart")
)

// Rules for idempotent producers.
var (
	GapAfterRefusal    = named("GapAfterRefusal")
	GapAfterTruncation = named("GapAfterTruncation")
)

// Mirrors. rules.go describes each switch.
var (
	AnyNote               = named("AnyNote")
	NoEpochCheck          = named("NoEpochCheck")
	LossByHighWatermark   = named("LossByHighWatermark")
	RefuseBeyondEnd       = named("RefuseBeyondEnd")
	EmptyIsHole           = named("EmptyIsHole")
	AnyHole               = named("AnyHole")
	AnyProducerID         = named("AnyProducerID")
	AckBeforeCopy         = named("AckBeforeCopy")
	SwitchAtHighWatermark = named("SwitchAtHighWatermark")
	SwitchBeforeCommit    = named("SwitchBeforeCommit")
	SwitchInTransaction   = named("SwitchInTransaction")
	ReuseLostOffsets      = named("ReuseLostOffsets")
	KeepOpenTransactions  = named("KeepOpenTransactions")
	NoWaitForSource       = named("NoWaitForSource")
	UnlimitedOffsets      = named("UnlimitedOffsets")
)

// Tiered storage. rules.go describes each switch.
var (
	UploadUnstable    = named("UploadUnstable")
	NoReadBack        = named("NoReadBack")
	LogWins           = named("LogWins")
	SweepAboveEnd     = named("SweepAboveEnd")
	IgnoreMarks       = named("IgnoreMarks")
	IgnoreStop        = named("IgnoreStop")
	LeadAfterRecovery = named("LeadAfterRecovery")
)

// Balancing. rules.go describes each switch.
var (
	RunningMovesIgnored   = named("RunningMovesIgnored")
	BalanceThrashes       = named("BalanceThrashes")
	RatesForgotten        = named("RatesForgotten")
	MovesIgnoreRacks      = named("MovesIgnoreRacks")
	TopicsNotSpread       = named("TopicsNotSpread")
	AbsenceNotSummed      = named("AbsenceNotSummed")
	RepairStorm           = named("RepairStorm")
	BalanceWhileDegraded  = named("BalanceWhileDegraded")
	TargetMayFill         = named("TargetMayFill")
	LeaderlessMoved       = named("LeaderlessMoved")
	CancelInSync          = named("CancelInSync")
	StuckMovesStay        = named("StuckMovesStay")
	RepairWaitsForBalance = named("RepairWaitsForBalance")
	MovesUnlimited        = named("MovesUnlimited")
	LimitIgnoresProducers = named("LimitIgnoresProducers")
	SilentNodeIsTarget    = named("SilentNodeIsTarget")
	MovesWithoutEpoch     = named("MovesWithoutEpoch")
	ObstaclesUnnamed      = named("ObstaclesUnnamed")
	DeadBytesCountAsUsed  = named("DeadBytesCountAsUsed")
	UploadedCountsAsUsed  = named("UploadedCountsAsUsed")
	WavesUnlimited        = named("WavesUnlimited")
	PauseLooksStuck       = named("PauseLooksStuck")

	ProgressByLowestLag    = named("ProgressByLowestLag")
	MovesObeyThrottles     = named("MovesObeyThrottles")
	MirrorsUncounted       = named("MirrorsUncounted")
	FileSystemCountedTwice = named("FileSystemCountedTwice")
	RetriesUnlimited       = named("RetriesUnlimited")
	RacksStayLost          = named("RacksStayLost")
	MovesOutliveReason     = named("MovesOutliveReason")
	RepairOwnsReassignment = named("RepairOwnsReassignment")
	StalledReplicasStay    = named("StalledReplicasStay")
)

// The checks of produced batches. rules.go describes each switch.
var (
	AppendWhenChecked = named("AppendWhenChecked")
)

// Healing in the broker. rules.go describes each switch.
var (
	ServeKnownDamage  = named("ServeKnownDamage")
	HandOverBlindly   = named("HandOverBlindly")
	RebuildUnverified = named("RebuildUnverified")
	RebuildInSync     = named("RebuildInSync")
)

// Authorization. rules.go describes each switch.
var (
	TrustedSessions = named("TrustedSessions")
	LastingRights   = named("LastingRights")
)
