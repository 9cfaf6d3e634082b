package broker

import (
	"context"
	"errors"

	"millrace/broker/errcode"
	"millrace/raft"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Metadata, versions 0-13 (10: topic ids; 12: topics by id; 13: top-level error code). A missing topic is created if the
// request and auto.create.topics.enable allow it. The answer then has its partitions, so that the client need not retry
// after LEADER_NOT_AVAILABLE. Brokers without a listener of the same name as the client's are omitted. A topic that the
// client may not describe gets the same answer whether it exists or not.
func (b *Broker) metadata(ctx context.Context, rc *requestContext, req *kmsg.MetadataRequest) *kmsg.MetadataResponse {
	resp := kmsg.NewPtrMetadataResponse()
	// Version 0 has no null list: an empty one means all topics.
	all := req.Topics == nil || rc.Version == 0 && len(req.Topics) == 0
	for i := range req.Topics {
		if t := &req.Topics[i]; t.TopicID != [16]byte{} {
			t.Topic = nil // Kafka's clients send an empty name beside an id
		}
	}
	var uncreated seenSet[string]
	if !all {
		changes := b.mutations(rc, 0)
		uncreated = b.autoCreate(ctx, rc, req, changes)
		resp.ThrottleMillis = changes.millis()
	}
	img := b.meta.Image()
	resp.ClusterID = kmsg.StringPtr(img.ClusterID)
	resp.ControllerID = b.controllerID(img, rc.Listener)
	for _, n := range img.SortedBrokers() {
		at := b.endpoint(n, rc.Listener)
		if at == nil || b.absentForClients(n) {
			continue
		}
		m := kmsg.NewMetadataResponseBroker()
		m.NodeID, m.Host, m.Port = n.ID, at.Host, at.Port
		if n.Rack != "" {
			m.Rack = kmsg.StringPtr(n.Rack)
		}
		resp.Brokers = append(resp.Brokers, m)
	}
	if all {
		img.EachTopic(func(t *raft.Topic) bool {
			if b.holds(rc, toDescribe, aTopic, t.Name) {
				resp.Topics = append(resp.Topics, b.metadataTopic(img, rc, t))
			}
			return true
		})
	} else {
		named := seenSet[partitionName]{}
		for i := range req.Topics {
			q := &req.Topics[i]
			name := partitionName{id: q.TopicID}
			if q.Topic != nil {
				name = partitionName{topic: *q.Topic}
			}
			if !named.add(name) {
				continue
			}
			t := b.metadataFor(img, rc, q)
			if t.ErrorCode != errcode.None && q.Topic != nil && uncreated.has(*q.Topic) {
				t.ErrorCode = errcode.TopicAuthorizationFailed
			}
			resp.Topics = append(resp.Topics, t)
		}
	}
	if req.IncludeClusterAuthorizedOperations {
		resp.AuthorizedOperations = b.clusterOperations(rc)
	}
	if req.IncludeTopicAuthorizedOperations {
		for i := range resp.Topics {
			if t := &resp.Topics[i]; t.Topic != nil && t.ErrorCode != errcode.TopicAuthorizationFailed {
				t.AuthorizedOperations = b.authorizedOperations(rc, aTopic, *t.Topic)
			}
		}
	}
	return resp
}

// metadataFor returns the answer for one topic, requested by name or by id.
func (b *Broker) metadataFor(img *raft.Image, rc *requestContext, q *kmsg.MetadataRequestTopic) kmsg.MetadataResponseTopic {
	missing := kmsg.NewMetadataResponseTopic()
	missing.Topic, missing.TopicID = q.Topic, q.TopicID
	if q.Topic == nil {
		switch t := img.TopicByID(q.TopicID); {
		case t == nil:
			missing.ErrorCode = errcode.UnknownTopicID
		case !b.may(rc, toDescribe, aTopic, t.Name):
			missing.ErrorCode = errcode.TopicAuthorizationFailed
		default:
			return b.metadataTopic(img, rc, t)
		}
		return missing
	}
	if !b.may(rc, toDescribe, aTopic, *q.Topic) {
		missing.TopicID, missing.ErrorCode = [16]byte{}, errcode.TopicAuthorizationFailed
		return missing
	}
	if t := img.Topic(*q.Topic); t != nil {
		return b.metadataTopic(img, rc, t)
	}
	missing.ErrorCode = errcode.UnknownTopicOrPartition
	if topicNameFault(*q.Topic) != nil {
		missing.ErrorCode = errcode.InvalidTopicException
	}
	return missing
}

func (b *Broker) metadataTopic(img *raft.Image, rc *requestContext, t *raft.Topic) kmsg.MetadataResponseTopic {
	m := kmsg.NewMetadataResponseTopic()
	m.Topic, m.TopicID, m.IsInternal = kmsg.StringPtr(t.Name), t.ID, t.Internal
	m.Partitions = make([]kmsg.MetadataResponseTopicPartition, t.Partitions.Len())
	for i, p := range t.Partitions.All() {
		mp := kmsg.NewMetadataResponseTopicPartition()
		mp.Partition, mp.LeaderEpoch = int32(i), p.LeaderEpoch
		mp.Replicas, mp.ISR, mp.OfflineReplicas = p.Replicas, p.ISR, b.offlineReplicas(img, p, rc.Listener)
		mp.Leader, mp.ErrorCode = b.leaderFor(img, p, rc.Listener)
		if mp.ErrorCode == errcode.ListenerNotFound && rc.Version < 6 {
			mp.ErrorCode = errcode.LeaderNotAvailable // older clients do not support LISTENER_NOT_FOUND
		}
		m.Partitions[i] = mp
	}
	return m
}

// autoCreate creates the missing topics of a request if that is allowed. After an error the answer has
// UNKNOWN_TOPIC_OR_PARTITION for the topic. It returns the topics that the client may describe but not create.
func (b *Broker) autoCreate(ctx context.Context, rc *requestContext, req *kmsg.MetadataRequest, changes *mutations) (forbidden seenSet[string]) {
	if rc.Version >= 4 && !req.AllowAutoTopicCreation || !b.conf.AutoCreateTopics() {
		return nil
	}
	img := b.meta.Image()
	taken := collisions{index: &b.topicIndex, img: img}
	for i := range req.Topics {
		name := req.Topics[i].Topic
		if name == nil || img.Topic(*name) != nil || !b.holds(rc, toDescribe, aTopic, *name) {
			continue
		}
		if !b.mayCreateTopic(rc, *name) {
			if forbidden == nil {
				forbidden = seenSet[string]{}
			}
			forbidden.add(*name)
			continue
		}
		if topicNameFault(*name) != nil || isReservedTopic(*name) {
			continue
		}
		if other := taken.add(*name); other != "" {
			if b.collided.Allow(b.now()) {
				b.log.Warn("topic not created on first use: its name differs from that of an existing one only in '.' and '_'", "topic", *name, "existing", other)
			}
			continue
		}
		if changes.take(int(b.conf.NumPartitions())) != nil {
			continue
		}
		if err := b.createTopicAuto(ctx, *name); err != nil && !errors.Is(err, context.Canceled) {
			b.log.Warn("topic not created on first use", "topic", *name, "error", err)
			if errors.Is(err, raft.ErrNotReady) || errors.Is(err, context.DeadlineExceeded) {
				return forbidden // the others would fail too
			}
		}
	}
	return forbidden
}

// mayCreateTopic reports whether the client may create all topics, or this one.
func (b *Broker) mayCreateTopic(rc *requestContext, name string) bool {
	return b.holds(rc, toCreate, theCluster, clusterName) || b.may(rc, toCreate, aTopic, name)
}
