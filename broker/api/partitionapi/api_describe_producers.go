package partitionapi

import (
	"context"

	"millrace/broker/protocol/errcode"
	"millrace/broker/request"
	"millrace/broker/request/topicname"
	"millrace/broker/security/acl"
	"millrace/engine/producer"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// DescribeProducers handles version 0 (KIP-664): the idempotent producers in the state of a partition. Followers answer too,
// because kafka-transactions.sh asks them.
func (h *Handlers) DescribeProducers(_ context.Context, rc *request.Context, req *kmsg.DescribeProducersRequest) *kmsg.DescribeProducersResponse {
	resp := kmsg.NewPtrDescribeProducersResponse()
	img := h.view.Image()
	named := request.Seen[request.Partition]{}
	for i := range req.Topics {
		q := &req.Topics[i]
		r := kmsg.NewDescribeProducersResponseTopic()
		r.Topic = q.Topic
		ofTopic := errcode.None // error for all partitions of the topic
		switch {
		case topicname.Check(q.Topic) != nil:
			ofTopic = errcode.InvalidTopicException
		case !h.acls.Authorize(rc, acl.Read, acl.Topic, q.Topic):
			ofTopic = errcode.TopicAuthorizationFailed
		}
		for _, index := range q.Partitions {
			if !named.Add(request.Partition{Topic: q.Topic, Index: index}) {
				continue
			}
			rp := kmsg.NewDescribeProducersResponseTopicPartition()
			rp.Partition = index
			p, code := h.hostedPartition(img, q.Topic, index)
			if ofTopic != errcode.None {
				code = ofTopic
			}
			if code != errcode.None {
				rp.ErrorCode = code
				r.Partitions = append(r.Partitions, rp)
				continue
			}
			for _, e := range p.Log().Producers() {
				rp.ActiveProducers = append(rp.ActiveProducers, activeProducer(&e))
			}
			r.Partitions = append(r.Partitions, rp)
		}
		resp.Topics = append(resp.Topics, r)
	}
	return resp
}

func activeProducer(e *producer.Entry) kmsg.DescribeProducersResponseTopicPartitionActiveProducer {
	r := kmsg.NewDescribeProducersResponseTopicPartitionActiveProducer()
	r.ProducerID, r.ProducerEpoch = e.ProducerID, int32(e.ProducerEpoch)
	r.LastSequence, r.LastTimestamp = e.LastSequence, e.LastTimestamp
	r.CoordinatorEpoch, r.CurrentTxnStartOffset = e.CoordinatorEpoch, e.TxnStartOffset
	return r
}
