package streams

import (
	"fmt"
	"slices"

	"millrace/broker/coordinator/group/consumer"
	"millrace/broker/coordinator/group/record"
	"millrace/broker/coordinator/group/topology"
	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Special values of the member epoch in requests.
const (
	joins        int32 = 0
	leaves       int32 = -1
	leavesForNow int32 = -2 // a static member leaves temporarily
)

func refuse(code int16, format string, args ...any) *consumer.Refusal {
	return &consumer.Refusal{Code: code, Message: fmt.Sprintf(format, args...)}
}

// Check returns an error for a heartbeat that is invalid for every group. The offsets of tasks, which Kafka Streams reports
// from 4.4 on, are ignored: the assignor makes no warm-up tasks.
func Check(req *kmsg.StreamsGroupHeartbeatRequest) *consumer.Refusal {
	invalid := func(format string, args ...any) *consumer.Refusal {
		return refuse(errcode.InvalidRequest, format, args...)
	}
	lists := 0
	for _, list := range [...][]kmsg.TaskIDs{req.ActiveTasks, req.StandbyTasks, req.WarmupTasks} {
		if list != nil {
			lists++
		}
	}
	switch epoch := req.MemberEpoch; {
	case len(req.WarmupTasks) > 0:
		return invalid("WarmupTasks are not supported yet.")
	case req.Topology != nil && slices.ContainsFunc(req.Topology.Subtopologies, hasRegexes):
		return invalid("Regular expressions for source topics are not supported yet.")
	case req.MemberID == "":
		return invalid("MemberId can't be empty.")
	case req.Group == "":
		return invalid("GroupId can't be empty.")
	case req.InstanceID != nil && *req.InstanceID == "":
		return invalid("InstanceId can't be empty.")
	case req.RackID != nil && *req.RackID == "":
		return invalid("RackId can't be empty.")
	case epoch == joins && req.RebalanceTimeoutMillis == -1:
		return invalid("RebalanceTimeoutMs must be provided in first request.")
	case epoch == joins && len(req.ActiveTasks) > 0:
		return invalid("ActiveTasks must be empty when (re-)joining.")
	case epoch == joins && len(req.StandbyTasks) > 0:
		return invalid("StandbyTasks must be empty when (re-)joining.")
	case epoch == joins && req.Topology == nil:
		return invalid("Topology must be non-null when (re-)joining.")
	case epoch == leavesForNow && req.InstanceID == nil:
		return invalid("InstanceId can't be null.")
	case epoch < leavesForNow:
		return invalid("MemberEpoch is %d, but must be greater than or equal to -2.", epoch)
	case lists > 0 && lists < 3:
		return invalid("If one task-type is non-null, all must be non-null.")
	case epoch != joins && req.Topology != nil:
		return invalid("Topology can only be provided when (re-)joining.")
	case max(len(req.ActiveTasks), len(req.StandbyTasks), countTasks(req.ActiveTasks), countTasks(req.StandbyTasks)) > topology.TasksMax:
		return invalid("A member may have at most %d active tasks and as many standby tasks.", topology.TasksMax)
	case len(req.ClientTags) > tagsMax:
		return invalid("A member may have at most %d client tags.", tagsMax)
	case req.Topology != nil && len(req.Topology.Subtopologies) > topology.SubtopologiesMax:
		return refuse(errcode.StreamsInvalidTopology, "A topology may have at most %d subtopologies.", topology.SubtopologiesMax)
	case req.Topology != nil && countEntries(req.Topology) > topology.EntriesMax:
		return refuse(errcode.StreamsInvalidTopology, "The subtopologies of a topology may list at most %d topics, topic settings and copartition groups together.", topology.EntriesMax)
	case tooLong(req):
		return invalid("A name is longer than %d bytes.", record.StringBytesMax)
	case req.Topology != nil && req.Topology.Epoch < 0:
		return refuse(errcode.StreamsInvalidTopologyEpoch, "Topology epoch must be non-negative.")
	}
	return nil
}

// tagsMax is the number of client tags of a member. Kafka Streams allows 5 for its assignor.
const tagsMax = 1000

// countEntries returns what topology.EntriesMax limits.
func countEntries(t *kmsg.StreamsGroupHeartbeatRequestTopology) (n int) {
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		n += len(s.SourceTopics) + len(s.RepartitionSinkTopics)
		for _, list := range [...][]kmsg.TopicInfo{s.RepartitionSourceTopics, s.StateChangelogTopics} {
			for j := range list {
				n += 1 + len(list[j].Configs)
			}
		}
		for _, c := range s.CopartitionGroups {
			n += 1 + len(c.SourceTopics) + len(c.SourceTopicRegex) + len(c.RepartitionSourceTopics)
		}
	}
	return n
}

func hasRegexes(s kmsg.StreamsGroupHeartbeatRequestTopologySubtopology) bool {
	return len(s.SourceTopicRegex) > 0
}

// tooLong reports whether the request has a string that is too long for a record.
func tooLong(req *kmsg.StreamsGroupHeartbeatRequest) bool {
	longest := max(len(req.Group), len(req.MemberID))
	see := func(list ...string) {
		for _, s := range list {
			longest = max(longest, len(s))
		}
	}
	for _, s := range [...]*string{req.InstanceID, req.RackID, req.ProcessID} {
		if s != nil {
			see(*s)
		}
	}
	if req.UserEndpoint != nil {
		see(req.UserEndpoint.Host)
	}
	for _, t := range req.ClientTags {
		see(t.Key, t.Value)
	}
	if req.Topology != nil {
		for _, s := range topologyOf(req.Topology).Subtopologies {
			see(s.ID)
			see(s.Sources...)
			see(s.RepartitionSinks...)
			for _, t := range slices.Concat(s.Changelogs, s.RepartitionSources) {
				see(t.Name)
				for _, x := range t.Settings {
					see(x.Name, x.Value)
				}
			}
		}
	}
	return longest > record.StringBytesMax
}

// checkTasks returns an error for tasks that do not exist, unless the member got them before a topic changed.
func (g *Group) checkTasks(c *configured, m *member, o owned) *consumer.Refusal {
	if !c.ready() {
		return nil
	}
	for _, list := range [...]record.Tasks{o.tasks.Active, o.tasks.Standby} {
		for _, t := range list {
			if m != nil && slices.ContainsFunc(g.holders.of(t), func(h holder) bool { return h.m == m }) {
				continue
			}
			s := c.subtopology(t.Subtopology)
			if s == nil {
				return refuse(errcode.InvalidRequest, "Subtopology %.60s does not exist in the topology.", t.Subtopology)
			}
			if t.Partition < 0 || t.Partition >= s.Tasks {
				return refuse(errcode.InvalidRequest, "Task %d for subtopology %.60s is invalid. Number of tasks for this subtopology: %d",
					t.Partition, t.Subtopology, s.Tasks)
			}
		}
	}
	return nil
}
