package group

import (
	"math"
	"strings"
	"time"

	"millrace/broker/coordinator/group/consumer"
	"millrace/broker/coordinator/group/record"
	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Limits of the partitions that one request names for one group. They bound the time of its step. In Kafka a commit must fit into one
// record batch, which allows far fewer.
const (
	commitPartitionsMax = 100_000   // to set offsets
	lookupPartitionsMax = 1_000_000 // to read or delete offsets
)

// countPartitions returns the number of partitions in the topics of a request.
func countPartitions[T any](topics []T, partitions func(*T) int) (n int) {
	for i := range topics {
		n += partitions(&topics[i])
	}
	return n
}

// of reports whether an offset was committed for this topic. It also returns true if one of the ids is unknown.
func (o offset) of(topicID [16]byte) bool {
	var unknown [16]byte
	return o.topicID == topicID || o.topicID == unknown || topicID == unknown
}

// topicID returns id or, if it is zero, the current id of the topic with this name.
func (s *Machine) topicID(topic string, id [16]byte) [16]byte {
	if id == [16]byte{} {
		return s.cfg.TopicID(topic)
	}
	return id
}

// OffsetCommit handles versions 2-10.
//
//	2-4  retention time in the request
//	5    the broker's retention applies
//	6    leader epoch (KIP-320)
//	7    static members
//	9    GROUP_ID_NOT_FOUND
//	10   topic ids; the broker sets the names
//
// A commit with generation -1 comes from a consumer that does not use group membership. It is accepted while the group
// has no members.
func (s *Machine) OffsetCommit(now time.Time, token any, _ Client, version int16, req *kmsg.OffsetCommitRequest) Effects {
	s.begin(now)
	r := kmsg.NewPtrOffsetCommitResponse()
	r.Topics = make([]kmsg.OffsetCommitResponseTopic, 0, len(req.Topics))

	code, allowed := s.checkCommit(version, req)
	expire, committed := expireTimestamp(now, version, req.RetentionTimeMillis), false
	for i := range req.Topics {
		t := &req.Topics[i]
		rt := kmsg.NewOffsetCommitResponseTopic()
		rt.Topic, rt.TopicID = t.Topic, t.TopicID
		rt.Partitions = make([]kmsg.OffsetCommitResponseTopicPartition, 0, len(t.Partitions))
		topicID, first := s.topicID(t.Topic, t.TopicID), true
		for j := range t.Partitions {
			p := &t.Partitions[j]
			rp := kmsg.NewOffsetCommitResponseTopicPartition()
			rp.Partition, rp.ErrorCode = p.Partition, code
			switch {
			case code != errcode.None:
			case allowed != nil && !allowed(topicID, p.Partition):
				rp.ErrorCode = s.staleCode(req.Group, req.MemberID)
			default:
				rp.ErrorCode = s.commitFits(t.Topic, p.Metadata)
			}
			rt.Partitions = append(rt.Partitions, rp)
			if rp.ErrorCode != errcode.None {
				continue
			}
			o := offset{
				offset:            p.Offset,
				leaderEpoch:       max(p.LeaderEpoch, -1),
				commitTimestampMs: now.UnixMilli(),
				expireTimestampMs: expire,
				topicID:           topicID,
			}
			if version < 6 {
				o.leaderEpoch = -1
			}
			if p.Metadata != nil {
				o.metadata = strings.Clone(*p.Metadata)
			}
			if first {
				s.beforeCommit(req.Group, t.Topic)
			}
			s.commitOffset(offsetKey{req.Group, t.Topic, p.Partition}, o)
			committed, first = true, false
		}
		r.Topics = append(r.Topics, rt)
	}
	if id := req.Group; committed && s.anyGroup(id) == nil {
		s.keepOffsetsOf(strings.Clone(id), now)
		s.onReject(func(s *Machine) { delete(s.groups, id) })
	}
	s.reply(token, version, r)
	return s.take()
}

// checkCommit returns the error code for a commit. If there is none, allowed reports whether the member may commit a
// partition; nil allows all.
func (s *Machine) checkCommit(version int16, req *kmsg.OffsetCommitRequest) (code int16, allowed func(topic record.TopicID, partition int32) bool) {
	if len(req.Group) > stringBytesMax {
		return errcode.InvalidGroupID, nil
	}
	if countPartitions(req.Topics, func(t *kmsg.OffsetCommitRequestTopic) int { return len(t.Partitions) }) > commitPartitionsMax {
		return errcode.InvalidCommitOffsetSize, nil
	}
	if s.shares[req.Group] != nil {
		return errcode.GroupIDNotFound, nil
	}
	if g := s.consumers[req.Group]; g != nil {
		return g.CheckCommit(version, req.MemberID, req.Generation)
	}
	if g := s.streams[req.Group]; g != nil {
		return s.checkStreamsCommit(g, version, req.MemberID, req.Generation)
	}
	g := s.group(req.Group)
	if code = s.validateCommit(g, version, req); code == errcode.None && g != nil && (g.state == Stable || g.state == PreparingRebalance) {
		if m := g.byID[req.MemberID]; m != nil {
			s.touch(m) // a commit extends the session like a heartbeat
		}
	}
	return code, nil
}

// staleCode returns the error code for a commit whose epoch does not allow it.
func (s *Machine) staleCode(group, memberID string) int16 {
	if g := s.consumers[group]; g != nil {
		return g.StaleCode(memberID)
	}
	return errcode.StaleMemberEpoch
}

func (s *Machine) validateCommit(g *group, version int16, req *kmsg.OffsetCommitRequest) int16 {
	if g == nil {
		switch {
		case req.Generation < 0:
			return errcode.None
		case version >= 9:
			return errcode.GroupIDNotFound
		default:
			return errcode.IllegalGeneration
		}
	}
	if req.Generation < 0 && g.state == Empty {
		return errcode.None
	}
	if req.Generation < 0 && req.MemberID == "" && req.InstanceID == nil {
		return errcode.UnknownMemberID // the group has members, so a commit without member id is refused
	}
	if code := g.validateMember(req.MemberID, req.InstanceID); code != errcode.None {
		return code
	}
	if !g.isCurrent(g.byID[req.MemberID], req.Generation) {
		return errcode.IllegalGeneration
	}
	if g.state == CompletingRebalance {
		// The member has no assignment in this generation yet, so it cannot have offsets to commit.
		return errcode.RebalanceInProgress
	}
	return errcode.None
}

// commitFits returns an error code if a topic's name or the metadata is too long.
func (s *Machine) commitFits(topic string, metadata *string) int16 {
	if len(topic) > stringBytesMax {
		return errcode.UnknownTopicOrPartition
	}
	if metadata != nil && (len(*metadata) > stringBytesMax || utf16Len(*metadata) > s.cfg.MetadataBytesMax) {
		return errcode.OffsetMetadataTooLarge
	}
	return errcode.None
}

// expireTimestamp returns when a commit with its own retention expires; -1 if it has none.
func expireTimestamp(now time.Time, version int16, retentionMillis int64) int64 {
	if version < 2 || version > 4 || retentionMillis == -1 {
		return -1
	}
	at := now.UnixMilli() + retentionMillis
	if retentionMillis > 0 && at < 0 {
		return math.MaxInt64
	}
	return max(at, 0)
}

// OffsetFetch handles versions 1-10, for one group: that of the request up to version 7, or the only entry of Groups in
// later ones. Null topics mean all. From version 10 on the broker must have set the topics' names.
func (s *Machine) OffsetFetch(now time.Time, token any, _ Client, version int16, req *kmsg.OffsetFetchRequest) Effects {
	s.begin(now)
	r := kmsg.NewPtrOffsetFetchResponse()
	if version < 8 {
		s.fetchOld(r, req)
	} else {
		for i := range req.Groups {
			r.Groups = append(r.Groups, s.fetchGroup(&req.Groups[i], req.RequireStable))
		}
	}
	s.reply(token, version, r)
	return s.take()
}

func (s *Machine) fetchGroup(req *kmsg.OffsetFetchRequestGroup, requireStable bool) kmsg.OffsetFetchResponseGroup {
	r := kmsg.NewOffsetFetchResponseGroup()
	r.Group = req.Group
	if countPartitions(req.Topics, func(t *kmsg.OffsetFetchRequestGroupTopic) int { return len(t.Partitions) }) > lookupPartitionsMax {
		r.ErrorCode = errcode.InvalidRequest
		return r
	}
	if g := s.consumers[req.Group]; g != nil {
		if r.ErrorCode = g.CheckFetch(req.MemberID, req.MemberEpoch); r.ErrorCode != errcode.None {
			return r
		}
	}
	if g := s.streams[req.Group]; g != nil {
		if r.ErrorCode = g.CheckFetch(req.MemberID, req.MemberEpoch); r.ErrorCode != errcode.None {
			return r
		}
	}
	topics := req.Topics
	all := topics == nil
	if all {
		topics = s.allOffsets(req.Group)
	}
	r.Topics = make([]kmsg.OffsetFetchResponseGroupTopic, 0, len(topics))
	for i := range topics {
		t := &topics[i]
		rt := kmsg.NewOffsetFetchResponseGroupTopic()
		rt.Topic, rt.TopicID = t.Topic, s.topicID(t.Topic, t.TopicID)
		rt.Partitions = make([]kmsg.OffsetFetchResponseGroupTopicPartition, 0, len(t.Partitions))
		for _, p := range t.Partitions {
			o, code := s.fetchOffset(offsetKey{req.Group, t.Topic, p}, rt.TopicID, requireStable)
			if all && o.offset == -1 && code == errcode.None {
				continue // committed for a deleted topic
			}
			rp := kmsg.NewOffsetFetchResponseGroupTopicPartition()
			rp.Partition, rp.ErrorCode = p, code
			rp.Offset, rp.LeaderEpoch, rp.Metadata = o.offset, o.leaderEpoch, &o.metadata
			rt.Partitions = append(rt.Partitions, rp)
		}
		if !all || len(rt.Partitions) > 0 {
			r.Topics = append(r.Topics, rt)
		}
	}
	return r
}

// fetchOld answers versions 0-7.
func (s *Machine) fetchOld(r *kmsg.OffsetFetchResponse, req *kmsg.OffsetFetchRequest) {
	group := kmsg.NewOffsetFetchRequestGroup()
	group.Group = req.Group
	if req.Topics != nil {
		group.Topics = make([]kmsg.OffsetFetchRequestGroupTopic, 0, len(req.Topics))
	}
	for i := range req.Topics {
		t := kmsg.NewOffsetFetchRequestGroupTopic()
		t.Topic, t.Partitions = req.Topics[i].Topic, req.Topics[i].Partitions
		group.Topics = append(group.Topics, t)
	}
	fetched := s.fetchGroup(&group, req.RequireStable)
	r.ErrorCode = fetched.ErrorCode
	for i := range fetched.Topics {
		t := kmsg.NewOffsetFetchResponseTopic()
		t.Topic = fetched.Topics[i].Topic
		for _, p := range fetched.Topics[i].Partitions {
			rp := kmsg.NewOffsetFetchResponseTopicPartition()
			rp.Partition, rp.Offset, rp.LeaderEpoch = p.Partition, p.Offset, p.LeaderEpoch
			rp.Metadata, rp.ErrorCode = p.Metadata, p.ErrorCode
			t.Partitions = append(t.Partitions, rp)
		}
		r.Topics = append(r.Topics, t)
	}
}

// fetchOffset returns a committed offset, with offset -1 if there is none.
func (s *Machine) fetchOffset(k offsetKey, topicID [16]byte, requireStable bool) (offset, int16) {
	none := offset{offset: -1, leaderEpoch: -1}
	if requireStable && s.unstable(k) {
		return none, errcode.UnstableOffsetCommit
	}
	if o, ok := s.offsets.get(k); ok && o.of(topicID) {
		return o, errcode.None
	}
	return none, errcode.None
}

// allOffsets returns the partitions with committed offsets of a group, sorted.
func (s *Machine) allOffsets(group string) []kmsg.OffsetFetchRequestGroupTopic {
	topics := s.offsets.topics(group)
	all := make([]kmsg.OffsetFetchRequestGroupTopic, 0, len(topics))
	for _, topic := range topics {
		t := kmsg.NewOffsetFetchRequestGroupTopic()
		t.Topic = topic
		for _, k := range s.offsets.keys(group, topic) {
			t.Partitions = append(t.Partitions, k.partition)
		}
		all = append(all, t)
	}
	return all
}

// OffsetDelete handles version 0 (KIP-496). It does not delete offsets of topics that the group subscribes to.
func (s *Machine) OffsetDelete(now time.Time, token any, _ Client, version int16, req *kmsg.OffsetDeleteRequest) Effects {
	s.begin(now)
	r := kmsg.NewPtrOffsetDeleteResponse()
	g := s.anyGroup(req.Group)
	switch {
	case req.Group == "":
		r.ErrorCode = errcode.InvalidGroupID
	case countPartitions(req.Topics, func(t *kmsg.OffsetDeleteRequestTopic) int { return len(t.Partitions) }) > lookupPartitionsMax:
		r.ErrorCode = errcode.InvalidRequest
	case g == nil:
		r.ErrorCode = errcode.GroupIDNotFound
	case g.hasMembers() && g.protocolTypeName() != consumer.ClassicProtocol && s.streams[req.Group] == nil:
		r.ErrorCode = errcode.NonEmptyGroup
	}
	if r.ErrorCode != errcode.None {
		s.reply(token, version, r)
		return s.take()
	}
	for i := range req.Topics {
		t := &req.Topics[i]
		rt := kmsg.NewOffsetDeleteResponseTopic()
		rt.Topic = t.Topic
		subscribed := g.subscribedTo(t.Topic)
		for _, p := range t.Partitions {
			rp := kmsg.NewOffsetDeleteResponseTopicPartition()
			rp.Partition = p.Partition
			k := offsetKey{req.Group, t.Topic, p.Partition}
			if subscribed {
				rp.ErrorCode = errcode.GroupSubscribedToTopic
			} else if _, ok := s.offsets.get(k); ok {
				s.forgetOffset(k)
			}
			rt.Partitions = append(rt.Partitions, rp)
		}
		r.Topics = append(r.Topics, rt)
	}
	s.forgetMoves(req.Group)
	s.reply(token, version, r)
	return s.take()
}
