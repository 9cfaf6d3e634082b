package broker

import (
	"context"

	"millrace/broker/errcode"
	"millrace/engine/producer"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// DescribeProducers, version 0 (KIP-664): the idempotent producers in the state of a partition. Followers answer too,
// because kafka-transactions.sh asks them.
func (b *Broker) describeProducers(_ context.Context, rc *requestContext, req *kmsg.DescribeProducersRequest) *kmsg.DescribeProducersResponse {
	resp := kmsg.NewPtrDescribeProducersResponse()
	img := b.meta.Image()
	named := seenSet[partitionName]{}
	for i := range req.Topics {
		q := &req.Topics[i]
		r := kmsg.NewDescribeProducersResponseTopic()
		r.Topic = q.Topic
		ofTopic := errcode.None // error for all partitions of the topic
		switch {
		case topicNameFault(q.Topic) != nil:
			ofTopic = errcode.InvalidTopicException
		case !b.may(rc, toRead, aTopic, q.Topic):
			ofTopic = errcode.TopicAuthorizationFailed
		}
		for _, index := range q.Partitions {
			if !named.add(partitionName{topic: q.Topic, index: index}) {
				continue
			}
			rp := kmsg.NewDescribeProducersResponseTopicPartition()
			rp.Partition = index
			p, code := b.hostedPartition(img, q.Topic, index)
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
