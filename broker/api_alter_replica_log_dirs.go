package broker

import (
	"context"

	"millrace/broker/errcode"
	"millrace/broker/request"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// AlterReplicaLogDirs, versions 1-2. A broker has one data directory, so a move to it succeeds and any other fails. The
// rollback plan of kafka-reassign-partitions.sh has the directory of every replica, and must succeed.
func (b *Broker) alterReplicaLogDirs(_ context.Context, _ *request.Context, req *kmsg.AlterReplicaLogDirsRequest) *kmsg.AlterReplicaLogDirsResponse {
	resp := kmsg.NewPtrAlterReplicaLogDirsResponse()
	img := b.meta.Image()
	for _, d := range req.Dirs {
		for _, q := range d.Topics {
			r := kmsg.NewAlterReplicaLogDirsResponseTopic()
			r.Topic = q.Topic
			for _, index := range q.Partitions {
				rp := kmsg.NewAlterReplicaLogDirsResponseTopicPartition()
				rp.Partition = index
				switch {
				case d.Dir != b.logDir(): // first, as in Kafka
					rp.ErrorCode = errcode.LogDirNotFound
				case img.Partition(q.Topic, index) == nil:
					rp.ErrorCode = errcode.UnknownTopicOrPartition
				}
				r.Partitions = append(r.Partitions, rp)
			}
			resp.Topics = append(resp.Topics, r)
		}
	}
	return resp
}
