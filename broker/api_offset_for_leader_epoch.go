package broker

import (
	"context"
	"sync"
	"time"

	"millrace/broker/errcode"
	"millrace/raft"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// epochPatience limits the quorum read that checks whether this broker still leads.
const epochPatience = 2 * time.Second

// OffsetForLeaderEpoch, versions 2-4 (KIP-101, KIP-279, KIP-320): the end offset of the largest epoch at or below the
// requested one.
func (b *Broker) offsetForLeaderEpoch(ctx context.Context, rc *requestContext, req *kmsg.OffsetForLeaderEpochRequest) *kmsg.OffsetForLeaderEpochResponse {
	resp := kmsg.NewPtrOffsetForLeaderEpochResponse()
	latest := sync.OnceValues(func() (*raft.Image, error) {
		ctx, cancel := context.WithTimeout(ctx, epochPatience)
		defer cancel()
		return b.meta.Latest(ctx)
	})
	var lag catchUp
	for i := range req.Topics {
		qt := &req.Topics[i]
		rt := kmsg.NewOffsetForLeaderEpochResponseTopic()
		rt.Topic = qt.Topic
		allowed := b.holds(rc, toActForTheCluster, theCluster, clusterName) || b.may(rc, toDescribe, aTopic, qt.Topic)
		for j := range qt.Partitions {
			var r kmsg.OffsetForLeaderEpochResponseTopicPartition
			if !allowed {
				r.Default()
				r.Partition, r.ErrorCode = qt.Partitions[j].Partition, errcode.TopicAuthorizationFailed
				rt.Partitions = append(rt.Partitions, r)
				continue
			}
			b.untilCaughtUp(ctx, &lag, qt.Topic, qt.Partitions[j].Partition, func() int16 {
				r = b.endOfEpoch(latest, qt.Topic, &qt.Partitions[j])
				return r.ErrorCode
			})
			rt.Partitions = append(rt.Partitions, r)
		}
		resp.Topics = append(resp.Topics, rt)
	}
	return resp
}

// endOfEpoch returns the answer for one partition. latest makes a quorum read of the newest metadata.
func (b *Broker) endOfEpoch(latest func() (*raft.Image, error), topic string, q *kmsg.OffsetForLeaderEpochRequestTopicPartition) kmsg.OffsetForLeaderEpochResponseTopicPartition {
	r := kmsg.NewOffsetForLeaderEpochResponseTopicPartition()
	r.Partition, r.LeaderEpoch, r.EndOffset = q.Partition, -1, -1
	p := b.partitions.Get(topic, q.Partition)
	if p == nil {
		r.ErrorCode = b.absent(topic, [16]byte{}, false, q.Partition)
	} else if err := p.CheckEpoch(q.CurrentLeaderEpoch); err != nil {
		r.ErrorCode = codeOf(err)
	} else if epoch, _ := p.LeaderEpoch(); q.LeaderEpoch > epoch && !leadsIn(latest, topic, q.Partition, epoch) {
		// The client has read from a newer leader. Answering that there is no such epoch would make a consumer believe that all
		// records it has read are lost; that answer is for a topic that was deleted and created again.
		r.ErrorCode = errcode.NotLeaderOrFollower
	} else {
		// The end of the log, not the high watermark. The one of a new leader may be below that of the last leader, and a
		// consumer takes an end below its position for lost records.
		r.LeaderEpoch, r.EndOffset = p.Log().EndOffsetForEpoch(q.LeaderEpoch)
	}
	return r
}

// leadsIn reports whether epoch is the newest leader epoch of a partition, according to a quorum read.
func leadsIn(latest func() (*raft.Image, error), topic string, partition, epoch int32) bool {
	img, err := latest()
	if err != nil {
		return false
	}
	p := img.Partition(topic, partition)
	return p != nil && p.LeaderEpoch == epoch
}
