package coordinatorapi

import (
	"slices"
	"time"

	"millrace/broker/coordinator/group"
	"millrace/broker/protocol/errcode"
	"millrace/broker/replica"
	"millrace/broker/request"
	"millrace/broker/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// OffsetCommit handles versions 2-10 (10: topic ids).
func (h *Handlers) OffsetCommit(rc *request.Context, c request.Responder, req *kmsg.OffsetCommitRequest) {
	if h.mirroring() {
		c.Offload(func() {
			h.refreshForCommit(rc, req)
			h.commitOffsets(rc, c, req)
		})
		return
	}
	costly := manyEntries(req.Topics, func(t *kmsg.OffsetCommitRequestTopic) int { return len(t.Partitions) })
	h.runGroupRequest(c, req.Group, costly, func() { h.commitOffsets(rc, c, req) })
}

// commitOffsets refuses offsets of partitions that do not exist or that the client may not read. The group's state machine
// handles the others. The answer has both.
func (h *Handlers) commitOffsets(rc *request.Context, c request.Responder, req *kmsg.OffsetCommitRequest) {
	refusal := kmsg.NewPtrOffsetCommitResponse()
	var unknown []unknownOffsets
	kept := req.Topics[:0]
	for _, t := range req.Topics {
		topic, code := h.topicOfOffsets(rc, acl.Read, &t.Topic, t.TopicID)
		if topic != nil {
			t.TopicID = topic.ID // keep the id of this topic, even if it is deleted and created again before the group stores the offsets
		}
		bad := kmsg.NewOffsetCommitResponseTopic()
		bad.Topic, bad.TopicID = t.Topic, t.TopicID
		parts := t.Partitions[:0]
		for _, p := range t.Partitions {
			if topic == nil || p.Partition < 0 || int(p.Partition) >= len(topic.Partitions()) {
				bp := kmsg.NewOffsetCommitResponseTopicPartition()
				bp.Partition, bp.ErrorCode = p.Partition, code
				bad.Partitions = append(bad.Partitions, bp)
				continue
			}
			parts = append(parts, p)
		}
		of := -1
		if t.Partitions = parts; len(parts) > 0 {
			of = len(kept)
			kept = append(kept, t)
		}
		if len(bad.Partitions) > 0 {
			unknown = append(unknown, unknownOffsets{of, bad})
		}
	}
	req.Topics = kept
	for _, t := range req.Topics {
		rt := kmsg.NewOffsetCommitResponseTopic()
		rt.Topic, rt.TopicID = t.Topic, t.TopicID
		for _, p := range t.Partitions {
			rp := kmsg.NewOffsetCommitResponseTopicPartition()
			rp.Partition = p.Partition
			rt.Partitions = append(rt.Partitions, rp)
		}
		refusal.Topics = append(refusal.Topics, rt)
	}
	addUnknown(refusal, unknown)
	token := &groupCall{call: c, finish: func(r kmsg.Response) {
		if oc := r.(*kmsg.OffsetCommitResponse); oc != refusal {
			addUnknown(oc, unknown)
		}
		c.Respond(r)
	}}
	h.onGroupToken(token, &req.Group, refusal, func(now time.Time, s *group.Machine, t *groupCall) group.Effects {
		return s.OffsetCommit(now, t, clientOf(rc), rc.Version, req)
	})
}

// unknownOffsets has the answers for one topic's refused partitions.
type unknownOffsets struct {
	of     int // index in the answer of the topic's other partitions; -1 if there are none
	answer kmsg.OffsetCommitResponseTopic
}

// addUnknown adds the refused partitions to the answer. A topic must have only one entry, because some clients use just the
// last one.
func addUnknown(r *kmsg.OffsetCommitResponse, unknown []unknownOffsets) {
	for _, u := range unknown {
		if u.of < 0 {
			r.Topics = append(r.Topics, u.answer)
			continue
		}
		t := &r.Topics[u.of]
		t.Partitions = append(t.Partitions, u.answer.Partitions...)
	}
}

// offsetsByID is the first version of OffsetCommit and OffsetFetch that has topic ids instead of names (KIP-848).
const offsetsByID = 10

// namesTopicsByID reports whether a request about offsets has topic ids.
func namesTopicsByID(rc *request.Context) bool {
	if rc.API == int16(kmsg.TxnOffsetCommit) {
		return rc.Version >= group.TxnCommitByID
	}
	return rc.Version >= offsetsByID
}

// topicOfOffsets returns the topic of an offset and sets its name. The error code is for a missing topic or right; if the
// topic is not nil, it is for partitions that the topic does not have.
func (h *Handlers) topicOfOffsets(rc *request.Context, op kmsg.ACLOperation, name *string, id [16]byte) (*replica.Topic, int16) {
	var t *replica.Topic
	if !namesTopicsByID(rc) {
		t = h.partitions.Topic(*name)
	} else if t = h.partitions.TopicByID(id); t == nil {
		return nil, errcode.UnknownTopicID
	} else {
		*name = t.Name
	}
	if !h.acls.Authorize(rc, op, acl.Topic, *name) {
		return nil, errcode.TopicAuthorizationFailed
	}
	return t, errcode.UnknownTopicOrPartition
}

// OffsetFetch handles OffsetFetch. From version 8 on a request may have several groups, and the coordinator of each one answers.
func (h *Handlers) OffsetFetch(rc *request.Context, c request.Responder, req *kmsg.OffsetFetchRequest) {
	switch {
	case h.mirroring() && rc.Version < 8:
		c.Offload(func() { h.offsetFetchOfOne(rc, c, req, h.refreshForFetch(rc, req)) })
	case h.mirroring():
		c.Offload(func() { h.offsetFetchOfEach(rc, c, req, h.refreshForFetch(rc, req)) })
	case rc.Version < 8:
		costly := req.Topics == nil || manyEntries(req.Topics, func(t *kmsg.OffsetFetchRequestTopic) int { return len(t.Partitions) })
		h.runGroupRequest(c, req.Group, costly, func() { h.offsetFetchOfOne(rc, c, req, nil) })
	case len(req.Groups) == 1:
		g := &req.Groups[0]
		costly := g.Topics == nil || manyEntries(g.Topics, func(t *kmsg.OffsetFetchRequestGroupTopic) int { return len(t.Partitions) })
		h.runGroupRequest(c, g.Group, costly, func() { h.offsetFetchOfEach(rc, c, req, nil) })
	default:
		c.Offload(func() { h.offsetFetchOfEach(rc, c, req, nil) })
	}
}

// offsetFetchOfEach handles version 8 and later ones. refused has error codes by group.
func (h *Handlers) offsetFetchOfEach(rc *request.Context, c request.Responder, req *kmsg.OffsetFetchRequest, refused map[string]int16) {
	resp := kmsg.NewPtrOffsetFetchResponse()
	req.Groups = offsetsOnce(req.Groups)
	all := request.NewMerger(len(req.Groups), func() { c.Respond(resp) })
	for i := range req.Groups {
		one := kmsg.NewPtrOffsetFetchRequest()
		one.Version, one.RequireStable = req.Version, req.RequireStable
		one.Groups = req.Groups[i : i+1]
		id := req.Groups[i].Group
		refusal := kmsg.NewPtrOffsetFetchResponse()
		rg := kmsg.NewOffsetFetchResponseGroup()
		rg.Group = id
		refusal.Groups = append(refusal.Groups, rg)
		if rg.ErrorCode = refused[id]; !h.acls.Authorize(rc, acl.Describe, acl.Group, id) {
			rg.ErrorCode = errcode.GroupAuthorizationFailed
		}
		if rg.ErrorCode != errcode.None {
			all.Part(func() { resp.Groups = append(resp.Groups, rg) })
			continue
		}
		whole := one.Groups[0].Topics == nil
		unknown := h.nameOffsetTopics(rc, &one.Groups[0])
		token := &groupCall{call: c, finish: func(r kmsg.Response) {
			g := &r.(*kmsg.OffsetFetchResponse).Groups[0]
			if g.Group = id; whole {
				g.Topics = slices.DeleteFunc(g.Topics, func(t kmsg.OffsetFetchResponseGroupTopic) bool {
					return !h.acls.Allowed(rc, acl.Describe, acl.Topic, t.Topic)
				})
			}
			if rc.Version >= offsetsByID {
				g.Topics = slices.DeleteFunc(g.Topics, func(t kmsg.OffsetFetchResponseGroupTopic) bool { return t.TopicID == [16]byte{} })
			}
			if g.ErrorCode == 0 {
				g.Topics = append(g.Topics, unknown...)
			}
			all.Part(func() { resp.Groups = append(resp.Groups, *g) })
		}}
		h.onGroupToken(token, &one.Groups[0].Group, refusal, func(now time.Time, s *group.Machine, t *groupCall) group.Effects {
			return s.OffsetFetch(now, t, clientOf(rc), rc.Version, one)
		})
	}
}

// offsetFetchOfOne handles versions below 8, which have one group. refused has error codes by group.
func (h *Handlers) offsetFetchOfOne(rc *request.Context, c request.Responder, req *kmsg.OffsetFetchRequest, refused map[string]int16) {
	named := request.Seen[request.Partition]{}
	for i := range req.Topics {
		t := &req.Topics[i]
		t.Partitions = slices.DeleteFunc(t.Partitions, func(p int32) bool { return !named.Add(request.Partition{Topic: t.Topic, Index: p}) })
	}
	refusal := kmsg.NewPtrOffsetFetchResponse()
	if rc.Version == 1 { // only partitions have an error code in version 1
		refusal.Topics = offsetsWithout(req.Topics)
	}
	code := refused[req.Group]
	if !h.acls.Authorize(rc, acl.Describe, acl.Group, req.Group) {
		code = errcode.GroupAuthorizationFailed
	}
	if code != errcode.None {
		group.Fail(refusal, code)
		c.Respond(refusal)
		return
	}
	whole := req.Topics == nil
	var hidden []kmsg.OffsetFetchRequestTopic
	req.Topics = slices.DeleteFunc(req.Topics, func(t kmsg.OffsetFetchRequestTopic) bool {
		if h.acls.Authorize(rc, acl.Describe, acl.Topic, t.Topic) {
			return false
		}
		hidden = append(hidden, t)
		return true
	})
	token := &groupCall{call: c, finish: func(r kmsg.Response) {
		resp := r.(*kmsg.OffsetFetchResponse)
		if whole {
			resp.Topics = slices.DeleteFunc(resp.Topics, func(t kmsg.OffsetFetchResponseTopic) bool {
				return !h.acls.Allowed(rc, acl.Describe, acl.Topic, t.Topic)
			})
		}
		if r != refusal {
			for _, t := range offsetsWithout(hidden) {
				for i := range t.Partitions {
					t.Partitions[i].ErrorCode = errcode.TopicAuthorizationFailed
				}
				resp.Topics = append(resp.Topics, t)
			}
		}
		c.Respond(resp)
	}}
	h.onGroupToken(token, &req.Group, refusal, func(now time.Time, s *group.Machine, t *groupCall) group.Effects {
		return s.OffsetFetch(now, t, clientOf(rc), rc.Version, req)
	})
}

// offsetsWithout returns the requested partitions without an offset.
func offsetsWithout(topics []kmsg.OffsetFetchRequestTopic) []kmsg.OffsetFetchResponseTopic {
	answers := make([]kmsg.OffsetFetchResponseTopic, 0, len(topics))
	for _, t := range topics {
		rt := kmsg.NewOffsetFetchResponseTopic()
		rt.Topic = t.Topic
		for _, p := range t.Partitions {
			rp := kmsg.NewOffsetFetchResponseTopicPartition()
			rp.Partition, rp.Offset, rp.Metadata = p, -1, noMetadata()
			rt.Partitions = append(rt.Partitions, rp)
		}
		answers = append(answers, rt)
	}
	return answers
}

// noMetadata returns the metadata of a missing offset. The protocol allows null, but Kafka always sends an empty string.
func noMetadata() *string { return new(string) }

// offsetsOnce removes repeated partitions, for the reason given at request.Seen.
func offsetsOnce(groups []kmsg.OffsetFetchRequestGroup) []kmsg.OffsetFetchRequestGroup {
	type offset struct {
		group string
		request.Partition
	}
	all, named := request.Seen[string]{}, request.Seen[offset]{}
	return slices.DeleteFunc(groups, func(g kmsg.OffsetFetchRequestGroup) bool {
		if g.Topics == nil {
			return !all.Add(g.Group)
		}
		for i := range g.Topics {
			t := &g.Topics[i]
			t.Partitions = slices.DeleteFunc(t.Partitions, func(p int32) bool {
				return !named.Add(offset{g.Group, request.Partition{Topic: t.Topic, TopicID: t.TopicID, Index: p}})
			})
		}
		return false
	})
}

// nameOffsetTopics sets the names of topics that the request has by id. It removes unknown topics and those that the client
// may not describe, and returns the answers for them. Offsets of a deleted topic are not returned, because it has no id.
func (h *Handlers) nameOffsetTopics(rc *request.Context, g *kmsg.OffsetFetchRequestGroup) (unknown []kmsg.OffsetFetchResponseGroupTopic) {
	if g.Topics == nil {
		return nil
	}
	kept := g.Topics[:0]
	for _, t := range g.Topics {
		topic, code := h.topicOfOffsets(rc, acl.Describe, &t.Topic, t.TopicID)
		if topic != nil || rc.Version < offsetsByID && code != errcode.TopicAuthorizationFailed {
			kept = append(kept, t)
			continue
		}
		rt := kmsg.NewOffsetFetchResponseGroupTopic()
		rt.Topic, rt.TopicID = t.Topic, t.TopicID
		for _, p := range t.Partitions {
			rp := kmsg.NewOffsetFetchResponseGroupTopicPartition()
			rp.Partition, rp.Offset, rp.LeaderEpoch, rp.Metadata, rp.ErrorCode = p, -1, -1, noMetadata(), code
			rt.Partitions = append(rt.Partitions, rp)
		}
		unknown = append(unknown, rt)
	}
	g.Topics = kept
	return unknown
}

// OffsetDelete deletes committed offsets of a group (KIP-496).
func (h *Handlers) OffsetDelete(rc *request.Context, c request.Responder, req *kmsg.OffsetDeleteRequest) {
	c.Offload(func() { h.deleteOffsets(rc, c, req) })
}

// deleteOffsets returns an error for partitions that do not exist, as Kafka does, so that a mistyped topic is no success. It
// does not delete offsets of topics that the client may not read.
func (h *Handlers) deleteOffsets(rc *request.Context, c request.Responder, req *kmsg.OffsetDeleteRequest) {
	var forbidden []kmsg.OffsetDeleteResponseTopic
	req.Topics = slices.DeleteFunc(req.Topics, func(t kmsg.OffsetDeleteRequestTopic) bool {
		if h.acls.Authorize(rc, acl.Read, acl.Topic, t.Topic) {
			return false
		}
		rt := kmsg.NewOffsetDeleteResponseTopic()
		rt.Topic = t.Topic
		for _, p := range t.Partitions {
			rp := kmsg.NewOffsetDeleteResponseTopicPartition()
			rp.Partition, rp.ErrorCode = p.Partition, errcode.TopicAuthorizationFailed
			rt.Partitions = append(rt.Partitions, rp)
		}
		forbidden = append(forbidden, rt)
		return true
	})
	token := &groupCall{call: c, finish: func(r kmsg.Response) {
		resp := r.(*kmsg.OffsetDeleteResponse)
		for _, rt := range resp.Topics {
			topic := h.partitions.Topic(rt.Topic)
			for i := range rt.Partitions {
				p := &rt.Partitions[i]
				if topic == nil || p.Partition < 0 || int(p.Partition) >= len(topic.Partitions()) {
					p.ErrorCode = errcode.UnknownTopicOrPartition
				}
			}
		}
		if resp.ErrorCode == errcode.None {
			resp.Topics = append(resp.Topics, forbidden...)
		}
		c.Respond(r)
	}}
	h.onGroupToken(token, &req.Group, kmsg.NewPtrOffsetDeleteResponse(), func(now time.Time, s *group.Machine, t *groupCall) group.Effects {
		return s.OffsetDelete(now, t, clientOf(rc), rc.Version, req)
	})
}
