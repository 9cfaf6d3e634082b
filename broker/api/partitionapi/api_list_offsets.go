package partitionapi

import (
	"context"
	"errors"
	"time"

	"millrace/broker/protocol/errcode"
	"millrace/broker/replica"
	"millrace/broker/request"
	"millrace/broker/request/view"
	"millrace/broker/security/acl"
	"millrace/engine/dirs"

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

// ListOffsets handles versions 1-11 (4: leader epochs; 10: timeout of searches). The latest offset
// is the high watermark, or the last stable offset for read_committed.
func (h *Handlers) ListOffsets(ctx context.Context, rc *request.Context, req *kmsg.ListOffsetsRequest) *kmsg.ListOffsetsResponse {
	resp := kmsg.NewPtrListOffsetsResponse()
	var lag view.CatchUp
	searches := h.newSearches(rc)
	defer searches.cancel()
	waiting := func(wait func()) { h.workers.Waiting(ctx, wait) }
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
			w := &search{topic: i, partition: len(rt.Partitions), look: func(mayBlock bool) (listed, *dirs.Dir) {
				return h.listOffset(rc, qt.Topic, q, req.IsolationLevel, mayBlock, searches.wake)
			}}
			switch times[name] {
			case 0:
				continue // it has been refused
			case 1:
				h.view.UntilCaughtUp(ctx, &lag, qt.Topic, q.Partition, func() int16 {
					r = searches.try(w, waiting)
					return r.ErrorCode
				})
				unsure := r.ErrorCode == errcode.OffsetNotAvailable || r.ErrorCode == errcode.LeaderNotAvailable
				if unsure && h.view.Refer(rc.Sender, qt.Topic, q.Partition) {
					r.ErrorCode = errcode.NotLeaderOrFollower
				}
				if r.ErrorCode == errcode.RequestTimedOut {
					searches.waiting = append(searches.waiting, w)
				}
			default: // a duplicate, perhaps with another timestamp; the client could not assign the answers
				times[name] = 0
				r = noOffset(q.Partition)
				r.ErrorCode = errcode.InvalidRequest
			}
			rt.Partitions = append(rt.Partitions, r)
		}
		resp.Topics = append(resp.Topics, rt)
	}
	if len(searches.waiting) > 0 {
		timeout := h.conf.RemoteListOffsetsTimeout()
		if req.Version >= 10 && req.TimeoutMillis > 0 {
			timeout = time.Duration(req.TimeoutMillis) * time.Millisecond
		}
		waiting(func() { searches.complete(ctx, timeout, resp) })
	}
	return resp
}

// noOffset returns the answer for a partition without a matching offset.
func noOffset(partition int32) kmsg.ListOffsetsResponseTopicPartition {
	r := kmsg.NewListOffsetsResponseTopicPartition()
	r.Partition, r.Offset, r.Timestamp, r.LeaderEpoch = partition, -1, -1, -1
	return r
}

// listOffset answers for one partition. After REQUEST_TIMED_OUT a search needs a download, and wake is called later. Without mayBlock it
// makes no search, and returns that error and the directory for it.
func (h *Handlers) listOffset(rc *request.Context, topic string, q *kmsg.ListOffsetsRequestTopicPartition, isolation int8, mayBlock bool, wake func()) (listed, *dirs.Dir) {
	r := noOffset(q.Partition)
	p := h.partitions.Get(topic, q.Partition)
	if p == nil {
		r.ErrorCode = h.view.Absent(topic, [16]byte{}, false, q.Partition)
		return r, nil
	}
	epoch := replica.NoEpoch
	if rc.Version >= 4 {
		epoch = q.CurrentLeaderEpoch
	}
	if err := p.CheckEpoch(epoch); err != nil {
		r.ErrorCode = request.CodeOf(err)
		return r, nil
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
		end = p.LastStableOffset()
	}
	found := func(f replica.Found, err error) {
		switch {
		case errors.Is(err, replica.ErrDownloading):
			r.ErrorCode = errcode.RequestTimedOut
		case err != nil:
			r.ErrorCode = request.CodeOf(err)
		case f.OK && f.Offset < end:
			r.Offset, r.Timestamp, r.LeaderEpoch = f.Offset, f.Timestamp, f.Epoch
		default:
			refuse()
		}
	}
	at := func(offset int64) { r.Offset, r.LeaderEpoch = offset, log.EpochAt(offset) }
	switch stored := p.Stored(); {
	case q.Timestamp == tsLatest && unsure != nil:
		refuse()
	case q.Timestamp == tsLatest:
		r.Offset = end
		r.LeaderEpoch, _ = p.LeaderEpoch()
	case q.Timestamp == tsEarliest:
		at(log.LogStartOffset())
	case q.Timestamp == tsEarliestLocal && rc.Version >= 8:
		at(log.LocalStart())
	case q.Timestamp == tsLatestTiered && rc.Version >= 9:
		if stored.HasObjects() {
			at(stored.End - 1)
		}
	case q.Timestamp == tsPendingUpload && rc.Version >= 11:
		if stored.Run != 0 {
			at(max(stored.End, stored.Start))
		}
	case !mayBlock && (q.Timestamp >= 0 || q.Timestamp == tsMaxTimestamp && rc.Version >= 7):
		r.ErrorCode = errcode.RequestTimedOut
		return r, p.Dir()
	case q.Timestamp == tsMaxTimestamp && rc.Version >= 7:
		found(p.MaxTimestampOffset(wake))
	case q.Timestamp < 0:
		r.ErrorCode = errcode.UnsupportedVersion
	default:
		found(p.OffsetForTimestamp(q.Timestamp, wake))
	}
	return r, nil
}
