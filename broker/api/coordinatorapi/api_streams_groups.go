package coordinatorapi

import (
	"slices"
	"strings"
	"time"

	"millrace/broker/coordinator/group"
	groupstreams "millrace/broker/coordinator/group/streams"
	"millrace/broker/coordinator/group/topology"
	"millrace/broker/protocol/errcode"
	"millrace/broker/request"
	"millrace/broker/request/topicname"
	"millrace/broker/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// StreamsGroupHeartbeat handles versions 0-1 (KIP-1071). The broker creates missing internal topics of the application, as Kafka does, if the client
// may create them.
func (h *Handlers) StreamsGroupHeartbeat(rc *request.Context, c request.Responder, req *kmsg.StreamsGroupHeartbeatRequest) {
	costly := req.MemberEpoch <= 0 || req.Topology != nil || manyTasks(req.ActiveTasks) || manyTasks(req.StandbyTasks)
	h.runGroupRequest(c, req.Group, costly, func() { h.passStreamsHeartbeat(rc, c, req) })
}

// passStreamsHeartbeat checks the topics of a topology, and passes the heartbeat to its group.
func (h *Handlers) passStreamsHeartbeat(rc *request.Context, c request.Responder, req *kmsg.StreamsGroupHeartbeatRequest) {
	resp := groupstreams.NewResponse()
	if err := h.topologyFault(rc, req.Topology); err != nil {
		resp.ErrorCode, resp.ErrorMessage = request.Outcome(err)
		c.Respond(resp)
		return
	}
	if req.MemberEpoch == 0 && !h.admitted(c, req.Group, resp) {
		return
	}
	token := &groupCall{call: c, finish: func(r kmsg.Response) {
		if beat, ok := r.(*group.StreamsHeartbeat); ok {
			h.createMissing(rc, req.Group, beat)
			r = beat.StreamsGroupHeartbeatResponse
		}
		c.Respond(r)
	}}
	h.onGroupToken(token, &req.Group, resp, func(now time.Time, s *group.Machine, t *groupCall) group.Effects {
		return s.StreamsGroupHeartbeat(now, t, clientOf(rc), rc.Version, req)
	})
}

// topologyFault returns an error if a topology has topic names that are invalid, internal to Kafka, or that the client may not describe.
func (h *Handlers) topologyFault(rc *request.Context, t *kmsg.StreamsGroupHeartbeatRequestTopology) error {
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
		case topicname.IsInternal(name):
			internal = append(internal, name)
		case topicname.Check(name) != nil:
			invalid = append(invalid, name)
		}
	}
	switch {
	case len(internal) > 0:
		return request.Errorf(errcode.StreamsInvalidTopology, "Use of Kafka internal topics %s in a Kafka Streams topology is prohibited.", strings.Join(internal, ","))
	case len(invalid) > 0:
		return request.Errorf(errcode.StreamsInvalidTopology, "Topic names %.1000s are not valid topic names.", strings.Join(invalid, ","))
	case !h.acls.AuthorizeAll(rc, acl.Describe, acl.Topic, names):
		return request.Errorf(errcode.TopicAuthorizationFailed, "Authorization failed.")
	}
	return nil
}

// createMissing creates the missing internal topics of an application, and adds failures to the answer.
func (h *Handlers) createMissing(rc *request.Context, id string, beat *group.StreamsHeartbeat) {
	if len(beat.Missing) == 0 || beat.ErrorCode != errcode.None {
		return
	}
	var denied []string
	for _, t := range beat.Missing {
		if !h.acls.AuthorizeTopicCreation(rc, t.Name) {
			denied = append(denied, t.Name)
		}
	}
	if len(denied) > 0 {
		addDetail(beat, "Unauthorized to CREATE on topics "+strings.Join(denied, ", ")+".")
		return
	}
	patience := 2 * streamsSettingsOf(h.conf, h.view.Image(), id).HeartbeatInterval
	if failed := h.internal.create(rc, beat.Missing, patience); len(failed) > 0 {
		addDetail(beat, "Creation failed: "+failuresText(failed)+".")
	}
}

// addDetail adds a detail to the answer's status for missing internal topics.
func addDetail(beat *group.StreamsHeartbeat, detail string) {
	for i := range beat.Status {
		if s := &beat.Status[i]; s.StatusCode == topology.MissingInternalTopics {
			s.StatusDetail += "; " + detail
			return
		}
	}
}

// StreamsGroupTopologyDescriptionUpdate handles version 0 as Kafka does without a plugin that stores the descriptions (KIP-1331).
func (*Handlers) StreamsGroupTopologyDescriptionUpdate(_ *request.Context, c request.Responder, _ *kmsg.StreamsGroupTopologyDescriptionUpdateRequest) {
	resp := kmsg.NewPtrStreamsGroupTopologyDescriptionUpdateResponse()
	resp.ErrorCode, resp.ErrorMessage = errcode.UnsupportedVersion, kmsg.StringPtr("The broker has no streams group topology description plugin configured.")
	c.Respond(resp)
}

// StreamsGroupDescribe handles versions 0-1 (1: the assignor, and whether a description of the topology is stored). Each group is answered by its own coordinator.
func (h *Handlers) StreamsGroupDescribe(rc *request.Context, c request.Responder, req *kmsg.StreamsGroupDescribeRequest) {
	resp := kmsg.NewPtrStreamsGroupDescribeResponse()
	h.describeEachGroup(rc, c, resp, req.Groups, groupDescriber{
		empty: func(id string, code int16) kmsg.Response {
			r, g := kmsg.NewPtrStreamsGroupDescribeResponse(), kmsg.NewStreamsGroupDescribeResponseGroup()
			g.Group, g.ErrorCode = id, code
			r.Groups = append(r.Groups, g)
			return r
		},
		ask: func(id string, now time.Time, s *group.Machine, t *groupCall) group.Effects {
			one := kmsg.NewPtrStreamsGroupDescribeRequest()
			one.Version, one.Groups, one.IncludeTopologyDescription = req.Version, []string{id}, req.IncludeTopologyDescription
			return s.StreamsGroupDescribe(now, t, clientOf(rc), rc.Version, one)
		},
		add: func(id string, r kmsg.Response) {
			for _, g := range r.(*kmsg.StreamsGroupDescribeResponse).Groups {
				g.Group = id
				resp.Groups = append(resp.Groups, h.describedStreamsGroup(rc, g, req.IncludeAuthorizedOperations))
			}
		},
	})
}

// describedStreamsGroup replaces a group by an error if the client may not describe one of its topics, as Kafka does.
func (h *Handlers) describedStreamsGroup(rc *request.Context, g kmsg.StreamsGroupDescribeResponseGroup, operations bool) kmsg.StreamsGroupDescribeResponseGroup {
	hidden := func(topic string) bool { return !h.acls.Authorize(rc, acl.Describe, acl.Topic, topic) }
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
		g.AuthorizedOperations = h.acls.Operations(rc, acl.Group, g.Group)
	}
	return g
}
