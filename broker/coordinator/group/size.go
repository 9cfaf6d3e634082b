package group

import (
	"millrace/broker/coordinator/group/record"
	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The leader's JoinGroup response and a description each have all members of a classic group. A group whose responses the broker
// could not send would rebalance for ever, so Config.BytesMax limits what it admits.

// memberBytes bounds the size of a member in a response, without its assignment. A response has the metadata of only one protocol.
func memberBytes(c Client, instanceID *string, protocols []record.Protocol) int {
	const overhead = 64 // the random part of the member id, and the lengths
	n := overhead + 2*len(c.ID) + len(c.Host)
	if instanceID != nil {
		n += 4 * len(*instanceID) // the member id repeats it, with up to three bytes for one
	}
	metadata := 0
	for i := range protocols {
		metadata = max(metadata, len(protocols[i].Metadata))
	}
	return n + metadata
}

// joiner returns the member that a join updates or replaces, or nil.
func (j *joinCall) joiner() *member {
	switch req := j.req; {
	case req.MemberID == "" && req.InstanceID != nil:
		return j.g.static[*req.InstanceID]
	case j.g.validateMember(req.MemberID, req.InstanceID) == errcode.None:
		return j.g.byID[req.MemberID]
	}
	return nil
}

// hasRoom reports whether the group stays within its limit if a join succeeds.
func (s *Machine) hasRoom(j *joinCall) bool {
	if m := j.joiner(); m != nil {
		return j.g.bytes-m.bytes+memberBytes(m.client, m.instanceID, j.protocols) <= s.cfg.BytesMax
	}
	return j.g.bytes+memberBytes(j.client, j.req.InstanceID, j.protocols) <= s.cfg.BytesMax
}

func assignmentBytes(req *kmsg.SyncGroupRequest) (n int) {
	for i := range req.GroupAssignment {
		n += len(req.GroupAssignment[i].MemberAssignment)
	}
	return n
}
