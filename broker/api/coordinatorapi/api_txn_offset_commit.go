package coordinatorapi

import (
	"millrace/broker/coordinator"
	"millrace/broker/request"
	"millrace/broker/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// TxnOffsetCommit commits offsets in a transaction. Version 6 has topic ids instead of names (KIP-1319).
func (h *Handlers) TxnOffsetCommit(rc *request.Context, c request.Responder, req *kmsg.TxnOffsetCommitRequest) {
	costly := manyEntries(req.Topics, func(t *kmsg.TxnOffsetCommitRequestTopic) int { return len(t.Partitions) })
	h.runGroupRequest(c, req.Group, costly, func() { h.commitInTransaction(rc, c, req) })
}

// commitInTransaction refuses offsets of partitions that do not exist or that the client may not read, and passes the others to
// the group's coordinator.
func (h *Handlers) commitInTransaction(rc *request.Context, c request.Responder, req *kmsg.TxnOffsetCommitRequest) {
	refused := h.takeUncommittable(rc, req)
	respond := func(r kmsg.Response) {
		resp := r.(*kmsg.TxnOffsetCommitResponse)
		resp.Topics = append(resp.Topics, refused...)
		c.Respond(resp)
	}
	if len(req.Topics) == 0 {
		respond(kmsg.NewPtrTxnOffsetCommitResponse())
		return
	}
	refuse := func(code int16) { respond(txnCommitAnswer(req, code)) }
	h.groups.find(req.Group, refuse, func(s *GroupCoordinator) {
		h.router.CommitOffsets(s.Runner, rc.Version, req, coordinator.ReplyTo(respond), refuse)
	})
}

// takeUncommittable removes partitions from a request that do not exist or that the client may not read. It returns the
// answers for them.
func (h *Handlers) takeUncommittable(rc *request.Context, req *kmsg.TxnOffsetCommitRequest) (refused []kmsg.TxnOffsetCommitResponseTopic) {
	kept := req.Topics[:0]
	for _, t := range req.Topics {
		topic, code := h.topicOfOffsets(rc, acl.Read, &t.Topic, t.TopicID)
		bad := kmsg.NewTxnOffsetCommitResponseTopic()
		bad.Topic, bad.TopicID = t.Topic, t.TopicID
		partitions := t.Partitions[:0]
		for _, p := range t.Partitions {
			if topic != nil && p.Partition >= 0 && int(p.Partition) < len(topic.Partitions()) {
				partitions = append(partitions, p)
				continue
			}
			rp := kmsg.NewTxnOffsetCommitResponseTopicPartition()
			rp.Partition, rp.ErrorCode = p.Partition, code
			bad.Partitions = append(bad.Partitions, rp)
		}
		if t.Partitions = partitions; len(partitions) > 0 {
			kept = append(kept, t)
		}
		if len(bad.Partitions) > 0 {
			refused = append(refused, bad)
		}
	}
	req.Topics = kept
	return refused
}

// txnCommitAnswer returns an answer with the same error code for all partitions of a request.
func txnCommitAnswer(req *kmsg.TxnOffsetCommitRequest, code int16) *kmsg.TxnOffsetCommitResponse {
	r := kmsg.NewPtrTxnOffsetCommitResponse()
	for _, t := range req.Topics {
		rt := kmsg.NewTxnOffsetCommitResponseTopic()
		rt.Topic, rt.TopicID = t.Topic, t.TopicID
		for _, p := range t.Partitions {
			rp := kmsg.NewTxnOffsetCommitResponseTopicPartition()
			rp.Partition, rp.ErrorCode = p.Partition, code
			rt.Partitions = append(rt.Partitions, rp)
		}
		r.Topics = append(r.Topics, rt)
	}
	return r
}
