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
		Name: "group.streams.assignor.offload.enable", Type: Boolean, Default: "true",
		Doc: "Whether assignments are computed in the background.", Inert: "assignments of large groups are; those of small groups are computed at once",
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
		Doc: "Maximum of streams.num.standby.replicas of a group.",
	},
	Setting{
		Name: "group.streams.num.standby.replicas", Type: Int, Default: "0", Valid: atLeast(0),
		Doc: "How many standby copies of a task's state a streams group keeps.",
	},
)

// StreamsGroup has the resolved settings of one streams group.
type StreamsGroup struct {
	SessionTimeout, HeartbeatInterval, AssignmentInterval, InitialDelay time.Duration

	Standbys int // standby tasks for each active task with state
	MaxSize  int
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
		Standbys:           int(get("streams.num.standby.replicas")),
		MaxSize:            int(b.long("group.streams.max.size")),
	}
}
