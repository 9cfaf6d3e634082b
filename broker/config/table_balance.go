package config

import "time"

// The names of settings for balancing that are used in code.
const (
	BalanceMode  = "millrace.balance.mode"
	BalanceDelay = "millrace.balance.delay.ms"
	RepairAfter  = "millrace.balance.repair.ms"
	PausedUntil  = "millrace.balance.paused.until.ms"
	DrainedDirs  = "millrace.drained.log.dirs"

	maintenanceUntil = "millrace.maintenance.until.ms"
)

// lastMillis is in the year 9000, and bounds the ends of pauses.
const lastMillis = 221_845_392_000_000

// balanceSettings has the broker settings for moving replicas.
var balanceSettings = []Setting{
	{
		Name: "millrace.balance.bytes.per.second", Type: Long, Default: "0", Valid: between(0, 1<<50), Update: ClusterWide,
		Doc: "Maximum bytes per second that a node sends, and that it receives, for the replica moves that repair partitions, free space on filling disks, drain nodes or disks, or balance the load. The node adds the produce rate of the moving partitions to this limit. 0 means no fixed limit.",
	},
	{
		Name: BalanceDelay, Type: Long, Default: "900000", Valid: between(100, 24*hourMillis), Update: ClusterWide,
		Doc: "With millrace.balance.mode=full: how long the load must be uneven before the controller balances it. Other waiting times scale with this setting. For example, rates are averaged over twice this time, and a moved partition is not moved again for four times this time.",
	},
	{
		Name: BalanceMode, Type: String, Unset: true, Valid: oneOf("off", "repair", "full"), Update: ClusterWide,
		Doc: "Which replica moves the controller starts by itself. off: none. repair: the controller rebuilds the replicas of dead nodes and offline directories, and moves replicas off disks that are filling up. It also moves a replica back to a rack that its partition lost in a repair or drain. full: the controller also spreads all partitions over racks and evens out the load. The default is repair in a cluster that was created at metadata level 12 or later, and off in an older cluster. This setting needs metadata level 12.",
	},
	{
		Name: PausedUntil, Type: Long, Default: "0", Valid: between(0, lastMillis), Update: ClusterWide,
		Doc:    "The time until which all replica moves are paused, in milliseconds since 1970.",
		InFile: "use millrace cluster pause",
	},
	{
		Name: RepairAfter, Type: Long, Default: "1800000", Valid: atLeast(100), Update: ClusterWide,
		Doc: "How long a node must be fenced, a data directory offline, or a replica out of sync without progress, before the replicas are rebuilt on other nodes.",
	},
	{
		Name: DrainedDirs, Type: List, Default: "", Update: ClusterWide,
		Doc:    "Data directories of one broker that are cordoned, and whose replicas the controller moves away.",
		InFile: "use millrace disk empty",
	},
	{
		Name: maintenanceUntil, Type: Long, Unset: true, Valid: between(0, lastMillis), Update: ClusterWide,
		Doc:    "The end of one broker's maintenance, in milliseconds since 1970.",
		InFile: "use millrace cluster maintenance",
	},
}

// Balance has the settings for moving replicas.
type Balance struct {
	Mode               string // empty if it is not set
	RepairAfter, Delay time.Duration
	PausedUntil        time.Time
	BytesPerSecond     int64
}

// Balance returns the current settings for moving replicas.
func (b *Broker) Balance() Balance {
	return Balance{
		Mode: b.get(BalanceMode).text, RepairAfter: b.millis(RepairAfter), Delay: b.millis(BalanceDelay),
		PausedUntil: time.UnixMilli(b.long(PausedUntil)), BytesPerSecond: b.long("millrace.balance.bytes.per.second"),
	}
}

// DrainedDirs returns the absolute paths of the data directories that are being emptied. The slice is read-only.
func (b *Broker) DrainedDirs() []string { return b.get(DrainedDirs).list }
