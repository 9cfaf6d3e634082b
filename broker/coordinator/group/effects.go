package group

import (
	"fmt"
	"time"

	"millrace/broker/coordinator"
	"millrace/broker/coordinator/group/consumer"
	"millrace/broker/coordinator/group/streams"
	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The results of a Machine's methods; see package coordinator.
type (
	Record  = coordinator.Record
	Reply   = coordinator.Reply
	Effects = coordinator.Effects
)

// Client is the sender of a request.
type Client = consumer.Client

// Reject implements coordinator.Machine: it undoes the last call, whose records could not be appended. code is Kafka's
// error code for the append. The Effects may have new records, for example if a rebalance ends at once.
func (s *Machine) Reject(now time.Time, e Effects, code int16) Effects {
	undo, offsets := s.undo, s.offsetsBefore
	s.begin(now)
	code = AppendErrorCode(code)
	s.rejectCode = code
	for _, r := range e.Replies {
		r.Fail(r.Response, code)
	}
	s.fx.Replies = append(s.fx.Replies, e.Replies...)
	s.takeBackOffsets(offsets)
	for i := len(undo) - 1; i >= 0; i-- {
		undo[i](s)
	}
	return s.take()
}

// Fail sets an error code in a response, in place. Errors that the response already has remain.
func Fail(response kmsg.Response, code int16) {
	put := func(have *int16) {
		if *have == errcode.None {
			*have = code
		}
	}
	// Java clients repeat heartbeats of the newer protocols without a pause after COORDINATOR_NOT_AVAILABLE.
	putInHeartbeat := func(have *int16) {
		if code == errcode.CoordinatorNotAvailable {
			code = errcode.CoordinatorLoadInProgress
		}
		put(have)
	}
	switch r := response.(type) {
	case *kmsg.JoinGroupResponse:
		if r.ErrorCode == errcode.None || r.ErrorCode == errcode.MemberIDRequired {
			// Remove the member id: the client would use it at once, and repeat this without a pause because the group
			// does not know it.
			r.Members, r.SkipAssignment, r.MemberID, r.ErrorCode = nil, false, "", errcode.None
		}
		put(&r.ErrorCode)
	case *kmsg.SyncGroupResponse:
		if r.ErrorCode == errcode.None {
			r.MemberAssignment, r.Protocol, r.ProtocolType = nil, nil, nil
		}
		put(&r.ErrorCode)
	case *kmsg.HeartbeatResponse:
		put(&r.ErrorCode)
	case *kmsg.LeaveGroupResponse:
		put(&r.ErrorCode)
	case *kmsg.ListGroupsResponse:
		put(&r.ErrorCode)
	case *kmsg.OffsetCommitResponse:
		for i := range r.Topics {
			for j := range r.Topics[i].Partitions {
				put(&r.Topics[i].Partitions[j].ErrorCode)
			}
		}
	case *kmsg.OffsetFetchResponse:
		put(&r.ErrorCode)
		for i := range r.Topics { // version 1 has error codes only here
			for j := range r.Topics[i].Partitions {
				put(&r.Topics[i].Partitions[j].ErrorCode)
			}
		}
		for i := range r.Groups {
			put(&r.Groups[i].ErrorCode)
		}
	case *kmsg.TxnOffsetCommitResponse:
		for i := range r.Topics {
			for j := range r.Topics[i].Partitions {
				put(&r.Topics[i].Partitions[j].ErrorCode)
			}
		}
	case *kmsg.EndTxnResponse: // answer to a transaction marker
		put(&r.ErrorCode)
	case *kmsg.OffsetDeleteResponse:
		if r.ErrorCode == errcode.None {
			r.Topics = nil
		}
		put(&r.ErrorCode)
	case *kmsg.DescribeGroupsResponse:
		for i := range r.Groups {
			put(&r.Groups[i].ErrorCode)
		}
	case *kmsg.ShareGroupHeartbeatResponse:
		if r.ErrorCode == errcode.None {
			r.MemberID, r.MemberEpoch, r.Assignment = nil, 0, nil
		}
		putInHeartbeat(&r.ErrorCode)
	case *StreamsHeartbeat:
		r.Missing = nil
		Fail(r.StreamsGroupHeartbeatResponse, code)
	case *kmsg.StreamsGroupHeartbeatResponse:
		if r.ErrorCode == errcode.None {
			version := r.Version
			*r = *streams.NewResponse()
			r.Version = version
		}
		putInHeartbeat(&r.ErrorCode)
	case *kmsg.StreamsGroupDescribeResponse:
		for i := range r.Groups {
			put(&r.Groups[i].ErrorCode)
		}
	case *kmsg.ShareGroupDescribeResponse:
		for i := range r.Groups {
			put(&r.Groups[i].ErrorCode)
		}
	case *kmsg.DescribeShareGroupOffsetsResponse:
		for i := range r.Groups {
			put(&r.Groups[i].ErrorCode)
		}
	case *kmsg.AlterShareGroupOffsetsResponse:
		if r.ErrorCode == errcode.None {
			r.Topics = nil
		}
		put(&r.ErrorCode)
	case *kmsg.DeleteShareGroupOffsetsResponse:
		if r.ErrorCode == errcode.None {
			r.Topics = nil
		}
		put(&r.ErrorCode)
	case *kmsg.DeleteGroupsResponse:
		for i := range r.Groups {
			put(&r.Groups[i].ErrorCode)
		}
	case *kmsg.ConsumerGroupHeartbeatResponse:
		if r.ErrorCode == errcode.None {
			r.MemberID, r.MemberEpoch, r.Assignment = nil, 0, nil
		}
		putInHeartbeat(&r.ErrorCode)
	case *Described:
		r.rest = nil
		Fail(r.Response, code)
	case *kmsg.ConsumerGroupDescribeResponse:
		for i := range r.Groups {
			put(&r.Groups[i].ErrorCode)
		}
	default:
		panic(fmt.Sprintf("BUG: %T has no error form: it would be sent as a success", response))
	}
}
