package group

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// DescribeGroups handles versions 0-6 (3: authorized operations, which the broker adds; 4: static members; 6:
// GROUP_ID_NOT_FOUND instead of a group in state Dead).
func (s *Machine) DescribeGroups(now time.Time, token any, _ Client, version int16, req *kmsg.DescribeGroupsRequest) Effects {
	s.begin(now)
	r := kmsg.NewPtrDescribeGroupsResponse()
	for _, id := range req.Groups {
		r.Groups = append(r.Groups, s.describe(id, version))
	}
	s.reply(token, version, r)
	return s.take()
}

func (s *Machine) describe(id string, version int16) kmsg.DescribeGroupsResponseGroup {
	r := kmsg.NewDescribeGroupsResponseGroup()
	r.Group = id
	g := s.group(id)
	if g == nil {
		r.State = Dead.String()
		if version >= 6 {
			r.ErrorCode = errcode.GroupIDNotFound
			r.ErrorMessage = kmsg.StringPtr(fmt.Sprintf("Group %s not found.", id))
		}
		return r
	}
	r.State, r.ProtocolType = g.state.String(), g.protocolType
	if g.state == Stable && g.protocol != nil {
		r.Protocol = *g.protocol
	}
	for _, m := range g.members {
		rm := kmsg.NewDescribeGroupsResponseGroupMember()
		rm.MemberID, rm.InstanceID = m.id, m.instanceID
		rm.ClientID, rm.ClientHost = m.client.ID, m.client.Host
		rm.MemberAssignment = m.assignment
		if g.state == Stable { // only a stable group has a common protocol
			rm.ProtocolMetadata, _ = m.metadata(r.Protocol)
		}
		r.Members = append(r.Members, rm)
	}
	return r
}

// ListGroups handles versions 0-5 (4: filter by state, KIP-518; 5: by type, KIP-848). The broker merges the answers of
// its machines.
func (s *Machine) ListGroups(now time.Time, token any, _ Client, version int16, req *kmsg.ListGroupsRequest) Effects {
	s.begin(now)
	r := kmsg.NewPtrListGroupsResponse()
	hasState, hasType := filterOf(req.StatesFilter), filterOf(req.TypesFilter)
	ids := s.groupIDs()
	for i, id := range listedIDs(ids) {
		g := s.anyGroup(ids[i])
		rg := kmsg.NewListGroupsResponseGroup()
		rg.Group, rg.ProtocolType, rg.GroupState, rg.GroupType = id, g.protocolTypeName(), g.stateName(), g.typeName()
		if hasState(rg.GroupState) && hasType(rg.GroupType) {
			r.Groups = append(r.Groups, rg)
		}
	}
	s.reply(token, version, r)
	return s.take()
}

// filterOf returns a function that reports whether a state or type passes a filter of ListGroups. It searches the filter once for each value.
func filterOf(filter []string) func(value string) bool {
	known := map[string]bool{}
	return func(value string) bool {
		passes, ok := known[value]
		if !ok {
			passes = len(filter) == 0 || slices.ContainsFunc(filter, func(f string) bool { return strings.EqualFold(strings.TrimSpace(f), value) })
			known[value] = passes
		}
		return passes
	}
}

// DeleteGroups handles versions 0-3 (KIP-229; 3: error messages, which Kafka leaves null for these errors). It deletes groups without members, with their offsets.
func (s *Machine) DeleteGroups(now time.Time, token any, _ Client, version int16, req *kmsg.DeleteGroupsRequest) Effects {
	s.begin(now)
	r := kmsg.NewPtrDeleteGroupsResponse()
	for _, id := range req.Groups {
		rg := kmsg.NewDeleteGroupsResponseGroup()
		rg.Group = id
		switch g := s.anyGroup(id); {
		case g == nil:
			rg.ErrorCode = errcode.GroupIDNotFound
		case g.hasMembers():
			rg.ErrorCode = errcode.NonEmptyGroup
		default:
			for _, topic := range s.offsets.topics(id) {
				s.forgetTopic(id, topic)
			}
			g.delete(s)
			s.forgetMoves(id)
		}
		r.Groups = append(r.Groups, rg)
	}
	s.reply(token, version, r)
	return s.take()
}
