package group

import (
	"cmp"
	"maps"
	"slices"

	"millrace/broker/coordinator/group/record"
	"millrace/broker/coordinator/group/share"
	"millrace/broker/coordinator/group/streams"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Summary is a copy of a group of any type, for metrics and the admin page. Complete must be called before it is read.
type Summary struct {
	ID, Type, State string
	// Size is the number of members.
	Size int
	// Members is sorted by id. Summaries omits those of share groups, which take long to describe and do not affect the lag.
	Members []MemberSummary
	// Topics has the topics with a committed offset, and those of which a member is assigned a partition, sorted by name.
	// For a share group it has the topics with a start offset.
	Topics []TopicCommits

	describe func() []MemberSummary // decodes the snapshot of the members; nil if there are none
}

// MemberSummary is a member of a group.
type MemberSummary struct {
	ID, InstanceID, ClientID, Host string
	// Assigned has the member's partitions by topic. Those of a streams member may not all exist.
	Assigned map[string][]int32
}

// TopicCommits has the committed offsets of a group in one topic, sorted by partition.
type TopicCommits struct {
	Topic   string
	Commits []Commit
}

// Commit is a committed offset, or the start offset of a share group.
type Commit struct {
	Partition int32
	Offset    int64
	Done      int64 // records above Offset that a share group has acknowledged
}

// Shares reports whether the group is a share group.
func (g *Summary) Shares() bool { return g.Type == "share" }

// Summaries appends a summary of each group to dst.
func (s *Machine) Summaries(dst []*Summary) []*Summary {
	for _, id := range s.groupIDs() {
		dst = append(dst, s.summary(id, s.shares[id] == nil))
	}
	return dst
}

// Summary returns the summary of one group, or nil if it does not exist.
func (s *Machine) Summary(id string) *Summary {
	if s.anyGroup(id) == nil {
		return nil
	}
	return s.summary(id, true)
}

func (s *Machine) summary(id string, withMembers bool) *Summary {
	g := s.anyGroup(id)
	sum := &Summary{ID: id, Type: g.typeName(), State: g.stateName(), Topics: s.commits(id)}
	switch g := g.(type) {
	case *group:
		sum.Size = len(g.members)
	case *consumerGroup:
		sum.Size = g.Len()
	case *streamsGroup:
		sum.Size = g.Len()
	case *shareGroup:
		sum.Size, sum.Topics = g.Len(), s.shareStarts(g)
	}
	if withMembers && sum.Size > 0 {
		sum.describe = s.snapshotMembers(id, g)
	}
	return sum
}

// commits omits the offsets of a deleted topic whose name is used by a new one.
func (s *Machine) commits(id string) (topics []TopicCommits) {
	for topic, partitions := range s.offsets.byGroup[id] {
		topicID, commits := s.cfg.TopicID(topic), make([]Commit, 0, len(partitions))
		for p, o := range partitions {
			if o.of(topicID) {
				commits = append(commits, Commit{Partition: p, Offset: o.offset})
			}
		}
		if len(commits) > 0 {
			topics = append(topics, TopicCommits{topic, commits})
		}
	}
	return topics
}

func (s *Machine) shareStarts(g *shareGroup) (topics []TopicCommits) {
	for _, o := range g.Offsets() {
		topic, exists := s.cfg.Topics().Name(o.Topic)
		if !exists || o.Start == share.ByPolicy {
			continue
		}
		if len(topics) == 0 || topics[len(topics)-1].Topic != topic {
			topics = append(topics, TopicCommits{Topic: topic})
		}
		last := &topics[len(topics)-1]
		last.Commits = append(last.Commits, Commit{o.Partition, o.Start, o.Done})
	}
	return topics
}

// snapshotMembers returns a function that may be called on any goroutine.
func (s *Machine) snapshotMembers(id string, g anyGroup) func() []MemberSummary {
	switch g := g.(type) {
	case *consumerGroup:
		x := g.Snapshot(s.step(id))
		return func() []MemberSummary { return consumerMembers(x.Describe()) }
	case *streamsGroup:
		x := g.Snapshot(&streams.Step{Now: s.now, Topics: s.cfg.Topics(), Settings: s.cfg.Streams(id)})
		return func() []MemberSummary { return streamsMembers(x.Describe(false)) }
	case *shareGroup:
		x := g.Snapshot(s.cfg.Topics())
		return func() []MemberSummary { return shareMembers(x.Describe()) }
	default:
		described := s.describe(id, 0)
		return func() []MemberSummary { return classicMembers(described) }
	}
}

// Complete describes the members and sorts. It takes long for large groups, and may be called on any goroutine.
func (g *Summary) Complete() {
	if g.describe != nil {
		g.Members, g.describe = g.describe(), nil
	}
	slices.SortFunc(g.Members, func(a, b MemberSummary) int { return cmp.Compare(a.ID, b.ID) })
	if len(g.Members) > 0 && !g.Shares() {
		g.addAssignedTopics()
	}
	slices.SortFunc(g.Topics, func(a, b TopicCommits) int { return cmp.Compare(a.Topic, b.Topic) })
	for _, t := range g.Topics {
		slices.SortFunc(t.Commits, func(a, b Commit) int { return cmp.Compare(a.Partition, b.Partition) })
	}
}

func (g *Summary) addAssignedTopics() {
	assigned := map[string][]int32{}
	for _, m := range g.Members {
		maps.Copy(assigned, m.Assigned)
	}
	for _, t := range g.Topics {
		delete(assigned, t.Topic)
	}
	for topic := range assigned {
		g.Topics = append(g.Topics, TopicCommits{Topic: topic})
	}
}

func newMemberSummary(id string, instanceID *string, clientID, host string) MemberSummary {
	m := MemberSummary{ID: id, ClientID: clientID, Host: host, Assigned: map[string][]int32{}}
	if instanceID != nil {
		m.InstanceID = *instanceID
	}
	return m
}

func (m *MemberSummary) assign(topic string, partitions []int32) {
	if len(partitions) > 0 {
		m.Assigned[topic] = append(m.Assigned[topic], partitions...)
	}
}

func classicMembers(g kmsg.DescribeGroupsResponseGroup) (members []MemberSummary) {
	for i := range g.Members {
		d := &g.Members[i]
		m := newMemberSummary(d.MemberID, d.InstanceID, d.ClientID, d.ClientHost)
		if g.ProtocolType == consumerProtocolType {
			r := record.NewReader(d.MemberAssignment)
			r.Int16() // version 0 is the prefix of all later versions
			for n := r.ArrayLen(); n > 0 && !r.Failed(); n-- {
				if topic, partitions := r.Text(), r.Int32s(); !r.Failed() {
					m.assign(topic, partitions)
				}
			}
		}
		members = append(members, m)
	}
	return members
}

func consumerMembers(g kmsg.ConsumerGroupDescribeResponseGroup) (members []MemberSummary) {
	for i := range g.Members {
		d := &g.Members[i]
		m := newMemberSummary(d.MemberID, d.InstanceID, d.ClientID, d.ClientHost)
		for _, t := range d.Assignment.TopicPartitions {
			m.assign(t.Topic, t.Partitions)
		}
		members = append(members, m)
	}
	return members
}

func shareMembers(g kmsg.ShareGroupDescribeResponseGroup) (members []MemberSummary) {
	for i := range g.Members {
		d := &g.Members[i]
		m := newMemberSummary(d.MemberID, nil, d.ClientID, d.ClientHost)
		for _, t := range d.Assignment.TopicPartitions {
			m.assign(t.Topic, t.Partitions)
		}
		members = append(members, m)
	}
	return members
}

// streamsMembers assigns each member the partitions that its active tasks read.
func streamsMembers(g kmsg.StreamsGroupDescribeResponseGroup) (members []MemberSummary) {
	sources := map[string][]string{}
	for _, s := range g.Topology.Subtopologies {
		topics := slices.Clone(s.SourceTopics)
		for _, t := range s.RepartitionSourceTopics {
			topics = append(topics, t.Topic)
		}
		sources[s.SubtopologyID] = topics
	}
	for i := range g.Members {
		d := &g.Members[i]
		m := newMemberSummary(d.MemberID, d.InstanceID, d.ClientID, d.ClientHost)
		for _, task := range d.Assignment.ActiveTasks {
			for _, topic := range sources[task.SubtopologyID] {
				m.assign(topic, task.Partitions)
			}
		}
		members = append(members, m)
	}
	return members
}
