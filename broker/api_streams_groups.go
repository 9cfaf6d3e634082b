package broker

import (
	"slices"
	"strings"
	"time"

	"millrace/broker/config"
	"millrace/broker/errcode"
	"millrace/broker/group"
	groupstreams "millrace/broker/group/streams"
	"millrace/broker/group/topology"
	"millrace/raft"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// StreamsGroupHeartbeat, version 0 (KIP-1071). The broker creates missing internal topics of the application, as Kafka does, if the client
// may create them.
func (b *Broker) streamsGroupHeartbeat(rc *requestContext, c *call, req *kmsg.StreamsGroupHeartbeatRequest) {
	costly := req.MemberEpoch <= 0 || req.Topology != nil || manyTasks(req.ActiveTasks) || manyTasks(req.StandbyTasks)
	b.runGroupRequest(c, req.Group, costly, func() { b.passStreamsHeartbeat(rc, c, req) })
}

// passStreamsHeartbeat checks the topics of a topology, and passes the heartbeat to its group.
func (b *Broker) passStreamsHeartbeat(rc *requestContext, c *call, req *kmsg.StreamsGroupHeartbeatRequest) {
	resp := groupstreams.NewResponse()
	if err := b.topologyFault(rc, req.Topology); err != nil {
		resp.ErrorCode, resp.ErrorMessage = answer(err)
		c.respond(resp)
		return
	}
	token := &groupCall{call: c, finish: func(r kmsg.Response) {
		if h, ok := r.(*group.StreamsHeartbeat); ok {
			b.createMissing(rc, req.Group, h)
			r = h.StreamsGroupHeartbeatResponse
		}
		c.respond(r)
	}}
	b.onGroupToken(token, req.Group, resp, func(now time.Time, s *group.Machine, t *groupCall) group.Effects {
		return s.StreamsGroupHeartbeat(now, t, clientOf(rc), rc.Version, req)
	})
}

// topologyFault returns an error if a topology has topic names that are invalid, internal to Kafka, or that the client may not describe.
func (b *Broker) topologyFault(rc *requestContext, t *kmsg.StreamsGroupHeartbeatRequestTopology) error {
	if t == nil {
		return nil
	}
	var names, internal, invalid []string
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		names = append(append(names, s.SourceTopics...), s.RepartitionSinkTopics...)
		for _, list := range [...][]kmsg.TopicInfo{s.RepartitionSourceTopics, s.StateChangelogTopics} {
			for j := range list {
				names = append(names, list[j].Topic)
			}
		}
	}
	slices.Sort(names)
	names = slices.Compact(names)
	for _, name := range names {
		switch {
		case isInternalTopic(name):
			internal = append(internal, name)
		case topicNameFault(name) != nil:
			invalid = append(invalid, name)
		}
	}
	switch {
	case len(internal) > 0:
		return faultf(errcode.StreamsInvalidTopology, "Use of Kafka internal topics %s in a Kafka Streams topology is prohibited.", strings.Join(internal, ","))
	case len(invalid) > 0:
		return faultf(errcode.StreamsInvalidTopology, "Topic names %.1000s are not valid topic names.", strings.Join(invalid, ","))
	case !b.mayAll(rc, toDescribe, aTopic, names):
		return faultf(errcode.TopicAuthorizationFailed, "Authorization failed.")
	}
	return nil
}

// createMissing creates the missing internal topics of an application, and adds failures to the answer.
func (b *Broker) createMissing(rc *requestContext, id string, h *group.StreamsHeartbeat) {
	if len(h.Missing) == 0 || h.ErrorCode != errcode.None {
		return
	}
	var denied []string
	for _, t := range h.Missing {
		if !b.mayCreateTopic(rc, t.Name) {
			denied = append(denied, t.Name)
		}
	}
	if len(denied) > 0 {
		addDetail(h, "Unauthorized to CREATE on topics "+strings.Join(denied, ", ")+".")
		return
	}
	patience := 2 * streamsSettingsOf(b.conf, b.meta.Image(), id).HeartbeatInterval
	if failed := b.internal.create(rc, h.Missing, patience); len(failed) > 0 {
		addDetail(h, "Creation failed: "+failuresText(failed)+".")
	}
}

// addDetail adds a detail to the answer's status for missing internal topics.
func addDetail(h *group.StreamsHeartbeat, detail string) {
	for i := range h.Status {
		if s := &h.Status[i]; s.StatusCode == topology.MissingInternalTopics {
			s.StatusDetail += "; " + detail
			return
		}
	}
}

// StreamsGroupDescribe, version 0. Each group is answered by its own shard.
func (b *Broker) streamsGroupDescribe(rc *requestContext, c *call, req *kmsg.StreamsGroupDescribeRequest) {
	resp := kmsg.NewPtrStreamsGroupDescribeResponse()
	b.describeEachGroup(rc, c, resp, req.Groups, groupDescriber{
		empty: func(id string, code int16) kmsg.Response {
			r, g := kmsg.NewPtrStreamsGroupDescribeResponse(), kmsg.NewStreamsGroupDescribeResponseGroup()
			g.Group, g.ErrorCode = id, code
			r.Groups = append(r.Groups, g)
			return r
		},
		ask: func(id string, now time.Time, s *group.Machine, t *groupCall) group.Effects {
			one := kmsg.NewPtrStreamsGroupDescribeRequest()
			one.Version, one.Groups = req.Version, []string{id}
			return s.StreamsGroupDescribe(now, t, clientOf(rc), rc.Version, one)
		},
		add: func(r kmsg.Response) {
			for _, g := range r.(*kmsg.StreamsGroupDescribeResponse).Groups {
				resp.Groups = append(resp.Groups, b.describedStreamsGroup(rc, g, req.IncludeAuthorizedOperations))
			}
		},
	})
}

// describedStreamsGroup replaces a group by an error if the client may not describe one of its topics, as Kafka does.
func (b *Broker) describedStreamsGroup(rc *requestContext, g kmsg.StreamsGroupDescribeResponseGroup, operations bool) kmsg.StreamsGroupDescribeResponseGroup {
	hidden := func(topic string) bool { return !b.holds(rc, toDescribe, aTopic, topic) }
	hiddenInfo := func(t kmsg.TopicInfo) bool { return hidden(t.Topic) }
	if g.Topology != nil {
		for i := range g.Topology.Subtopologies {
			s := &g.Topology.Subtopologies[i]
			if slices.ContainsFunc(s.SourceTopics, hidden) || slices.ContainsFunc(s.RepartitionSinkTopics, hidden) ||
				slices.ContainsFunc(s.RepartitionSourceTopics, hiddenInfo) || slices.ContainsFunc(s.StateChangelogTopics, hiddenInfo) {
				r := kmsg.NewStreamsGroupDescribeResponseGroup()
				r.Group, r.ErrorCode = g.Group, errcode.TopicAuthorizationFailed
				r.ErrorMessage = kmsg.StringPtr("The described group uses topics that the client is not authorized to describe.")
				return r
			}
		}
	}
	if operations && g.ErrorCode == errcode.None {
		g.AuthorizedOperations = b.authorizedOperations(rc, aGroup, g.Group)
	}
	return g
}

// streamsSettingsOf returns the settings of a streams group.
func streamsSettingsOf(conf *config.Broker, img *raft.Image, id string) *groupstreams.Settings {
	own := conf.StreamsGroup(img.Config(raft.ConfigResource{Type: raft.ConfigGroup, Name: id}))
	return &groupstreams.Settings{
		SessionTimeout: own.SessionTimeout, HeartbeatInterval: own.HeartbeatInterval, AssignmentInterval: own.AssignmentInterval, InitialDelay: own.InitialDelay,
		Standbys: own.Standbys, MaxSize: own.MaxSize, InlineWork: groupstreams.InlineWork,
	}
}
