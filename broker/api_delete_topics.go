package broker

import (
	"context"
	"errors"

	"millrace/broker/errcode"
	"millrace/broker/logging"
	"millrace/raft"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// DeleteTopics, versions 1-6 (6: by name or id). After the answer the names may be used for new topics.
func (b *Broker) deleteTopics(ctx context.Context, rc *requestContext, req *kmsg.DeleteTopicsRequest) *kmsg.DeleteTopicsResponse {
	ctx, cancel := adminDeadline(ctx, req.TimeoutMillis)
	defer cancel()
	asked := req.Topics
	if rc.Version < 6 {
		asked = nil
		for _, name := range req.TopicNames {
			t := kmsg.NewDeleteTopicsRequestTopic()
			t.Topic = kmsg.StringPtr(name)
			asked = append(asked, t)
		}
	}
	resp := kmsg.NewPtrDeleteTopicsResponse()
	img := b.meta.Image()
	named, numbered := map[string]int{}, map[raft.UUID]int{}
	for i := range asked {
		switch {
		case asked[i].Topic != nil:
			named[*asked[i].Topic]++
		default:
			numbered[raft.UUID(asked[i].TopicID)]++
		}
	}
	var ids []raft.UUID
	var at []int
	chosen := map[raft.UUID]bool{}
	changes := b.mutations(rc, 5)
	for i := range asked {
		q := &asked[i]
		r := kmsg.NewDeleteTopicsResponseTopic()
		r.Topic, r.TopicID = q.Topic, q.TopicID
		t, err := b.topicToDelete(img, rc, q)
		if err == nil && t.Name == transactionStateTopic && b.transactionsOn() {
			// A new topic would begin with lower leader epochs, and partitions refuse markers from an older coordinator epoch.
			err = faultf(errcode.InvalidRequest, "The internal topic %s cannot be deleted.", t.Name)
		}
		switch {
		case q.Topic != nil && named[*q.Topic] == 0, q.Topic == nil && numbered[raft.UUID(q.TopicID)] == 0:
			continue // a repetition that has its answer
		case q.Topic != nil && named[*q.Topic] > 1:
			named[*q.Topic] = 0
			err = faultf(errcode.InvalidRequest, "Duplicate topic name.")
		case q.Topic == nil && numbered[raft.UUID(q.TopicID)] > 1 && !raft.UUID(q.TopicID).IsZero():
			numbered[raft.UUID(q.TopicID)] = 0
			err = faultf(errcode.InvalidRequest, "Duplicate topic id.")
		case err == nil && chosen[t.ID]:
			err = faultf(errcode.InvalidRequest, "The provided topic name maps to an ID that was already supplied.")
		case err == nil:
			err = changes.take(t.Partitions.Len())
		}
		if err != nil {
			r.ErrorCode, r.ErrorMessage = answer(err)
			if t != nil && r.ErrorCode == errcode.TopicAuthorizationFailed {
				r.Topic = kmsg.StringPtr(t.Name)
			}
		} else {
			chosen[t.ID] = true
			r.Topic, r.TopicID = kmsg.StringPtr(t.Name), t.ID
			ids, at = append(ids, t.ID), append(at, len(resp.Topics))
		}
		resp.Topics = append(resp.Topics, r)
	}
	resp.ThrottleMillis = changes.millis()
	outcomes, _ := proposeEach(ctx, b, ids, func(part []raft.UUID) raft.Command {
		return raft.DeleteTopics{IDs: part, NowMillis: b.now().UnixMilli()}
	})
	var deleted []string
	for i, err := range outcomes {
		if errors.Is(err, raft.UnknownTopic) && b.meta.Image().Deleted(ids[i]) != nil {
			err = nil // an earlier proposal succeeded but its answer was lost, or another request deleted the topic
		}
		r := &resp.Topics[at[i]]
		if r.ErrorCode, r.ErrorMessage = answer(err); err == nil {
			deleted = append(deleted, *r.Topic)
		}
	}
	if len(deleted) > 0 {
		b.log.Info("topics deleted", "topics", logging.List(deleted), "client", rc.ClientID, "host", rc.ClientHost)
	}
	return resp
}

// topicToDelete returns the topic of one element of a request, or an error. It returns the topic with an error if the
// answer may have its name.
func (b *Broker) topicToDelete(img *raft.Image, rc *requestContext, q *kmsg.DeleteTopicsRequestTopic) (*raft.Topic, error) {
	id := raft.UUID(q.TopicID)
	switch {
	case !b.conf.DeleteTopics() && rc.Version < 3:
		return nil, faultf(errcode.InvalidRequest, "Topic deletion is disabled.")
	case !b.conf.DeleteTopics():
		return nil, faultf(errcode.TopicDeletionDisabled, "Topic deletion is disabled.")
	case q.Topic != nil && !id.IsZero():
		return nil, faultf(errcode.InvalidRequest, "You may not specify both topic name and topic id.")
	case q.Topic == nil && id.IsZero():
		return nil, faultf(errcode.InvalidRequest, "Neither topic name nor id were specified.")
	case q.Topic != nil:
		t := img.Topic(*q.Topic)
		switch all := b.holds(rc, toDelete, theCluster, clusterName); {
		case !all && !b.may(rc, toDescribe, aTopic, *q.Topic):
			return nil, errDenied(aTopic)
		case t == nil:
			return nil, faultf(errcode.UnknownTopicOrPartition, "This server does not host this topic-partition.")
		case !all && !b.may(rc, toDelete, aTopic, *q.Topic):
			return nil, errDenied(aTopic)
		default:
			return t, nil
		}
	default:
		t := img.TopicByID(id)
		switch {
		case t == nil:
			return nil, faultf(errcode.UnknownTopicID, "This server does not host this topic ID.")
		case b.holds(rc, toDelete, theCluster, clusterName), b.may(rc, toDelete, aTopic, t.Name):
			return t, nil
		case b.holds(rc, toDescribe, aTopic, t.Name):
			return t, errDenied(aTopic)
		default:
			return nil, errDenied(aTopic)
		}
	}
}
