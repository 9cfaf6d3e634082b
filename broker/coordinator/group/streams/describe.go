package streams

import (
	"slices"

	"millrace/broker/coordinator/group/record"
	"millrace/broker/coordinator/group/topology"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// State returns Kafka's name of the group's state.
func (g *Group) State() string {
	switch {
	case g.joined == 0:
		return "Empty"
	case g.topology == nil || g.epoch == nil || g.epoch.Validated != g.topology.Epoch:
		return "NotReady"
	case g.Epoch() > g.targetEpoch():
		return "Assigning"
	}
	for _, m := range g.members {
		if c := m.at(); m.sub != nil && (c.State != record.Stable || c.Epoch != g.targetEpoch()) {
			return "Reconciling"
		}
	}
	return "Stable"
}

// Snapshot is a group at one time. Describe may be called on any goroutine, and takes long for a large group.
type Snapshot struct {
	id, state     string
	epoch, target int32
	topology      *record.Topology
	configured    topology.Configured
	members       []snapped
}

// Snapshot returns the present state of the group.
func (g *Group) Snapshot(s *Step) *Snapshot {
	return &Snapshot{g.id, g.State(), g.Epoch(), g.targetEpoch(), g.topology, g.configure(s).Configured, g.snap()}
}

// descriptionNotStored is the status of a topology's description (KIP-1331). Only a plugin of Kafka stores one.
const descriptionNotStored = 1

// Describe returns the group and its members for the response to StreamsGroupDescribe. description is set if the client
// has asked for the description of the topology.
func (x *Snapshot) Describe(description bool) kmsg.StreamsGroupDescribeResponseGroup {
	r := kmsg.NewStreamsGroupDescribeResponseGroup()
	if r.AssignorName = new("sticky"); description {
		r.TopologyDescriptionStatus = descriptionNotStored
	}
	r.Group, r.State, r.Epoch, r.AssignmentEpoch = x.id, x.state, x.epoch, x.target
	r.Topology = x.describeTopology()
	sortSnapped(x.members)
	for i := range x.members {
		r.Members = append(r.Members, x.members[i].describe())
	}
	return r
}

func (m *snapped) describe() kmsg.StreamsGroupDescribeResponseGroupMember {
	r := kmsg.NewStreamsGroupDescribeResponseGroupMember()
	r.MemberID, r.MemberEpoch, r.TopologyEpoch, r.ProcessID = m.id, m.at().Epoch, m.sub.TopologyEpoch, m.sub.ProcessID
	r.ClientID, r.ClientHost = m.sub.ClientID, m.sub.ClientHost
	if m.sub.InstanceID != "" {
		r.InstanceID = &m.sub.InstanceID
	}
	if m.sub.RackID != "" {
		r.RackID = &m.sub.RackID
	}
	if e := m.sub.Endpoint; e != nil {
		to := kmsg.NewStreamsGroupDescribeResponseGroupMemberUserEndpoint()
		to.Host, to.Port = e.Host, e.Port
		r.UserEndpoint = &to
	}
	for _, t := range m.sub.Tags {
		tag := kmsg.NewStreamsGroupDescribeResponseGroupMemberClientTag()
		tag.Key, tag.Value = t.Name, t.Value
		r.ClientTags = append(r.ClientTags, tag)
	}
	r.Assignment, r.TargetAssignment = assignmentOf(&m.at().Assigned), assignmentOf(m.wants())
	return r
}

func assignmentOf(s *record.TaskSet) kmsg.StreamsAssignment {
	a := kmsg.NewStreamsAssignment()
	a.ActiveTasks, a.StandbyTasks, a.WarmupTasks = taskIDs(s.Active), taskIDs(s.Standby), taskIDs(s.Warmup)
	return a
}

// describeTopology returns the topology with the partition counts of internal topics. Until all topics are ready, it returns the
// topology as the first member has sent it.
func (x *Snapshot) describeTopology() *kmsg.StreamsGroupDescribeResponseGroupTopology {
	r := kmsg.NewStreamsGroupDescribeResponseGroupTopology()
	if x.topology == nil {
		return &r // the log has ended before the topology's record; the next member sends it again
	}
	r.Epoch = x.topology.Epoch
	if x.configured.Problem == nil {
		for _, s := range x.configured.Subtopologies {
			r.Subtopologies = append(r.Subtopologies, subtopology(s.ID, s.Sources, s.RepartitionSinks, s.Changelogs, s.RepartitionSources))
		}
		return &r
	}
	for _, s := range x.topology.Subtopologies {
		r.Subtopologies = append(r.Subtopologies, subtopology(s.ID, s.Sources, s.RepartitionSinks, s.Changelogs, s.RepartitionSources))
	}
	return &r
}

func subtopology(id string, sources, sinks []string, changelogs, repartition []topology.Topic) kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology {
	r := kmsg.NewStreamsGroupDescribeResponseGroupTopologySubtopology()
	r.SubtopologyID, r.SourceTopics, r.RepartitionSinkTopics = id, slices.Sorted(slices.Values(sources)), slices.Sorted(slices.Values(sinks))
	r.StateChangelogTopics, r.RepartitionSourceTopics = infosOf(changelogs), infosOf(repartition)
	return r
}

func infosOf(list []topology.Topic) []kmsg.TopicInfo {
	infos := make([]kmsg.TopicInfo, 0, len(list))
	for i := range list {
		t := kmsg.NewTopicInfo()
		t.Topic, t.NumPartitions, t.ReplicationFactor = list[i].Name, list[i].Partitions, list[i].Replicas
		for _, x := range list[i].Settings {
			c := kmsg.NewTopicInfoConfig()
			c.Key, c.Value = x.Name, x.Value
			t.Configs = append(t.Configs, c)
		}
		infos = append(infos, t)
	}
	slices.SortFunc(infos, func(a, b kmsg.TopicInfo) int {
		if a.Topic < b.Topic {
			return -1
		}
		return 1
	})
	return infos
}
