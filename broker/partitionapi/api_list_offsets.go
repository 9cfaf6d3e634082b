package partitionapi

import (
	"context"

	"millrace/broker/acl"
	"millrace/broker/errcode"
	"millrace/broker/replica"
	"millrace/broker/request"
	"millrace/broker/view"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Special timestamps of ListOffsets (ListOffsetsRequest.java).
const (
	tsLatest        = -1
	tsEarliest      = -2
	tsMaxTimestamp  = -3 // KIP-734, version 7
	tsEarliestLocal = -4 // KIP-405, version 8
	tsLatestTiered  = -5 // KIP-1005, version 9
	tsPendingUpload = -6 // KIP-1023, version 11
)

// ListOffsets handles versions 1-11 (4: leader epochs; 10: timeout, unused because there is no remote storage). The latest offset
// is the high watermark, or the last stable offset for read_committed.
func (h *Handlers) ListOffsets(ctx context.Context, rc *request.Context, req *kmsg.ListOffsetsRequest) *kmsg.ListOffsetsResponse {
	resp := kmsg.NewPtrListOffsetsResponse()
	var lag view.CatchUp
	times := map[request.Partition]int{}
	for i := range req.Topics {
		for j := range req.Topics[i].Partitions {
			times[request.Partition{Topic: req.Topics[i].Topic, Index: req.Topics[i].Partitions[j].Partition}]++
		}
	}
	for i := range req.Topics {
		qt := &req.Topics[i]
		rt := kmsg.NewListOffsetsResponseTopic()
		rt.Topic = qt.Topic
		allowed := h.acls.Authorize(rc, acl.Describe, acl.Topic, qt.Topic)
		for j := range qt.Partitions {
			q := &qt.Partitions[j]
			if !allowed {
				r := noOffset(q.Partition)
				r.ErrorCode = errcode.TopicAuthorizationFailed
				rt.Partitions = append(rt.Partitions, r)
				continue
			}
			name := request.Partition{Topic: qt.Topic, Index: q.Partition}
			var r kmsg.ListOffsetsResponseTopicPartition
			switch times[name] {
			case 0:
				continue // it has been refused
			case 1:
				h.view.UntilCaughtUp(ctx, &lag, qt.Topic, q.Partition, func() int16 {
					r = h.listOffset(rc, qt.Topic, q, req.IsolationLevel)
					return r.ErrorCode
				})
			default: // a duplicate, perhaps with another timestamp; the client could not assign the answers
				times[name] = 0
				r = noOffset(q.Partition)
				r.ErrorCode = errcode.InvalidRequest
			}
			rt.Partitions = append(rt.Partitions, r)
		}
		resp.Topics = append(resp.Topics, rt)
	}
	return resp
}

// noOffset returns the answer for a partition without a matching offset.
func noOffset(partition int32) kmsg.ListOffsetsResponseTopicPartition {
	r := kmsg.NewListOffsetsResponseTopicPartition()
	r.Partition, r.Offset, r.Timestamp, r.LeaderEpoch = partition, -1, -1, -1
	return r
}

func (h *Handlers) listOffset(rc *request.Context, topic string, q *kmsg.ListOffsetsRequestTopicPartition, isolation int8) kmsg.ListOffsetsResponseTopicPartition {
	r := noOffset(q.Partition)
	p := h.partitions.Get(topic, q.Partition)
	if p == nil {
		r.ErrorCode = h.view.Absent(topic, [16]byte{}, false, q.Partition)
		return r
	}
	epoch := replica.NoEpoch
	if rc.Version >= 4 {
		epoch = q.CurrentLeaderEpoch
	}
	if err := p.CheckEpoch(epoch); err != nil {
		r.ErrorCode = request.CodeOf(err)
		return r
	}
	// CheckLatest must come before HighWatermark is read. A search without a result also implies where the partition ends,
	// so it needs this check too.
	unsure := p.CheckLatest()
	refuse := func() {
		if r.ErrorCode = request.CodeOf(unsure); unsure != nil && rc.Version < 5 {
			r.ErrorCode = errcode.LeaderNotAvailable // older clients do not support OFFSET_NOT_AVAILABLE
		}
	}
	log := p.Log()
	end := p.HighWatermark()
	if isolation == 1 {
		end = log.LastStableOffset(end)
	}
	found := func(offset, timestamp int64, epoch int32, ok bool, err error) {
		switch {
		case err != nil:
			r.ErrorCode = request.CodeOf(err)
		case ok && offset < end:
			r.Offset, r.Timestamp, r.LeaderEpoch = offset, timestamp, epoch
		default:
			refuse()
		}
	}
	switch {
	case q.Timestamp == tsLatest && unsure != nil:
		refuse()
	case q.Timestamp == tsLatest:
		r.Offset = end
		r.LeaderEpoch, _ = p.LeaderEpoch()
	case q.Timestamp == tsEarliest, q.Timestamp == tsEarliestLocal && rc.Version >= 8:
		r.Offset = log.LogStartOffset()
		r.LeaderEpoch = log.EpochAt(r.Offset)
	case q.Timestamp == tsLatestTiered && rc.Version >= 9, q.Timestamp == tsPendingUpload && rc.Version >= 11:
		// There is no tiered storage, so there is no such offset.
	case q.Timestamp == tsMaxTimestamp && rc.Version >= 7:
		found(log.MaxTimestampOffset())
	case q.Timestamp < 0:
		r.ErrorCode = errcode.UnsupportedVersion
	default:
		found(log.OffsetForTimestamp(q.Timestamp))
	}
	return r
}
