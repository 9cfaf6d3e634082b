package config

import "time"

// streamsGroupSettings has the broker settings for streams groups (KIP-1071).
var streamsGroupSettings = append(
	boundedFor("streams", []boundedSetting{
		{"assignment.interval.ms", "1000", "0", "15000", "Minimum time between two assignments of a streams group."},
		{"heartbeat.interval.ms", "5000", "5000", "15000", "How often members of streams groups send heartbeats."},
		{"session.timeout.ms", "45000", "45000", "60000", "Time without a heartbeat after which a member is removed from its streams group."},
	}),
	Setting{
		Name: "group.streams.acceptable.recovery.lag", Type: Long, Default: "10000", Valid: atLeast(0),
		Doc: "The lag up to which a warm-up task counts as caught up.", Inert: noWarmups,
	},
	Setting{
		Name: "group.streams.assignors", Type: List, Default: "sticky", Valid: oneOrMoreOf("sticky"),
		Doc: "The assignors of streams groups.", Foreign: "assignors that are Java classes cannot be loaded",
	},
	Setting{
		Name: "group.streams.assignor.offload.enable", Type: Boolean, Default: "true",
		Doc: "Whether assignments are computed in the background.", Inert: "large groups are assigned in the background, small ones at once",
	},
	Setting{
		Name: "group.streams.initial.rebalance.delay.ms", Type: Int, Default: "3000", Valid: atLeast(0),
		Doc: "How long a new streams group waits for more members before it assigns tasks.",
	},
	Setting{
		Name: "group.streams.max.size", Type: Int, Default: "2147483647", Valid: atLeast(1),
		Doc: "Maximum number of members in a streams group.",
	},
	Setting{
		Name: "group.streams.max.standby.replicas", Type: Int, Default: "2", Valid: atLeast(0),
		Doc: "The highest streams.num.standby.replicas that can be set for a group.",
	},
	Setting{
		Name: "group.streams.max.warmup.replicas", Type: Int, Default: "20", Valid: atLeast(0),
		Doc: "The highest streams.num.warmup.replicas that can be set for a group.",
	},
	Setting{
		Name: "group.streams.min.task.offset.interval.ms", Type: Int, Default: "15000", Valid: atLeast(1),
		Doc: "The lowest streams.task.offset.interval.ms that can be set for a group.",
	},
	Setting{
		Name: "group.streams.num.standby.replicas", Type: Int, Default: "0", Valid: atLeast(0),
		Doc: "How many standby copies of a task's state a streams group keeps.",
	},
	Setting{
		Name: "group.streams.num.warmup.replicas", Type: Int, Default: "2", Valid: atLeast(0),
		Doc: "Maximum number of warm-up tasks of a streams group.", Inert: noWarmups,
	},
	Setting{
		Name: "group.streams.rack.aware.assignment.tags", Type: List, Default: "",
		Doc: "The client tags over whose values standby tasks are spread.", Inert: noTags,
	},
	Setting{
		Name: "group.streams.task.offset.interval.ms", Type: Int, Default: "60000", Valid: atLeast(1),
		Doc: "How often members of streams groups report the offsets of their tasks.",
	},
)

const (
	noWarmups = "the assignor makes no warm-up tasks"
	noTags    = "the assignor ignores tags"
)

// StreamsGroup has the resolved settings of one streams group.
type StreamsGroup struct {
	SessionTimeout, HeartbeatInterval, AssignmentInterval, InitialDelay, TaskOffsetInterval time.Duration

	RecoveryLag int64
	Standbys    int // standby tasks for each active task with state
	MaxSize     int
}

// StreamsGroup returns a streams group's settings. own has those that are set for the group itself.
func (b *Broker) StreamsGroup(own map[string]string) StreamsGroup {
	sn := b.current.Load()
	get := func(name string) int64 { return b.topicValue(sn, groupByName[name], own).n }
	interval := func(name string) time.Duration { return time.Duration(get(name)) * time.Millisecond }
	return StreamsGroup{
		SessionTimeout:     interval("streams.session.timeout.ms"),
		HeartbeatInterval:  interval("streams.heartbeat.interval.ms"),
		AssignmentInterval: interval("streams.assignment.interval.ms"),
		InitialDelay:       interval("streams.initial.rebalance.delay.ms"),
		TaskOffsetInterval: interval("streams.task.offset.interval.ms"),
		RecoveryLag:        get("streams.acceptable.recovery.lag"),
		Standbys:           int(get("streams.num.standby.replicas")),
		MaxSize:            int(b.long("group.streams.max.size")),
	}
}
