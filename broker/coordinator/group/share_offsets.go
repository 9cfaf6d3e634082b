package group

import (
	"fmt"
	"time"

	"millrace/broker/coordinator/group/consumer"
	"millrace/broker/coordinator/group/share"
	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// DescribeShareGroupOffsets handles versions 0-1, for groups of this machine. In version 1 the broker must replace Lag by
// the lag: here it is the number of records above the start offset that are done. Null topics mean all that the group has
// read, and then the group must exist. Named topics have no start offset in a group that does not, as in Kafka.
func (s *Machine) DescribeShareGroupOffsets(now time.Time, token any, _ Client, version int16, req *kmsg.DescribeShareGroupOffsetsRequest) Effects {
	s.begin(now)
	r := kmsg.NewPtrDescribeShareGroupOffsetsResponse()
	for i := range req.Groups {
		q := &req.Groups[i]
		rg := kmsg.NewDescribeShareGroupOffsetsResponseGroup()
		rg.GroupID = q.GroupID
		switch g := s.shares[q.GroupID]; {
		case g == nil && q.Topics == nil:
			refused := s.notAShareGroup(q.GroupID)
			rg.ErrorCode, rg.ErrorMessage = refused.Code, &refused.Message
		case countPartitions(q.Topics, func(t *kmsg.DescribeShareGroupOffsetsRequestGroupTopic) int { return len(t.Partitions) }) > lookupPartitionsMax:
			rg.ErrorCode, rg.ErrorMessage = errcode.InvalidRequest, kmsg.StringPtr(fmt.Sprintf("A request may name at most %d partitions of a group.", lookupPartitionsMax))
		default:
			rg.Topics = s.shareOffsets(g, q)
		}
		r.Groups = append(r.Groups, rg)
	}
	s.reply(token, version, r)
	return s.take()
}

// shareOffsets returns the start offsets of a group for the requested partitions; nil topics mean all that it has read. A nil
// group has read nothing.
func (s *Machine) shareOffsets(g *shareGroup, q *kmsg.DescribeShareGroupOffsetsRequestGroup) []kmsg.DescribeShareGroupOffsetsResponseGroupTopic {
	type place struct {
		topic     string
		partition int32
	}
	known := map[place]share.Offset{}
	var order []place
	var offsets []share.Offset
	if g != nil {
		offsets = g.Offsets()
	}
	for _, o := range offsets {
		if name, ok := s.cfg.Topics().Name(o.Topic); ok {
			p := place{name, o.Partition}
			known[p], order = o, append(order, p)
		}
	}
	if q.Topics != nil {
		order = nil
		for i := range q.Topics {
			for _, n := range q.Topics[i].Partitions {
				order = append(order, place{q.Topics[i].Topic, n})
			}
		}
	}
	topics := []kmsg.DescribeShareGroupOffsetsResponseGroupTopic{}
	for _, p := range order {
		if n := len(topics); n == 0 || topics[n-1].Topic != p.topic {
			rt := kmsg.NewDescribeShareGroupOffsetsResponseGroupTopic()
			rt.Topic = p.topic
			rt.TopicID, _, _ = s.cfg.Topics().Topic(p.topic)
			topics = append(topics, rt)
		}
		rp := kmsg.NewDescribeShareGroupOffsetsResponseGroupTopicPartition()
		rp.Partition, rp.StartOffset, rp.Lag = p.partition, share.ByPolicy, -1
		if o, ok := known[p]; ok && o.Start != share.ByPolicy {
			rp.StartOffset, rp.LeaderEpoch, rp.Lag = o.Start, o.LeaderEpoch, o.Done
		}
		rt := &topics[len(topics)-1]
		rt.Partitions = append(rt.Partitions, rp)
	}
	return topics
}

// AlterShareGroupOffsets handles version 0. It creates the group if it does not exist.
func (s *Machine) AlterShareGroupOffsets(now time.Time, token any, _ Client, version int16, req *kmsg.AlterShareGroupOffsetsRequest) Effects {
	s.begin(now)
	r := kmsg.NewPtrAlterShareGroupOffsetsResponse()
	g := s.shares[req.GroupID]
	if g == nil && s.anyGroup(req.GroupID) == nil && req.GroupID != "" && len(req.GroupID) <= stringBytesMax {
		g = s.makeShares(req.GroupID)
		defer func() {
			if !g.HasRecord() {
				s.forgetShares(g)
			}
		}()
	}
	refused := s.mayAlter(g, req.GroupID)
	if countPartitions(req.Topics, func(t *kmsg.AlterShareGroupOffsetsRequestTopic) int { return len(t.Partitions) }) > commitPartitionsMax {
		refused = &consumer.Refusal{Code: errcode.InvalidRequest, Message: fmt.Sprintf("A request may set at most %d offsets.", commitPartitionsMax)}
	}
	if refused != nil {
		r.ErrorCode, r.ErrorMessage = refused.Code, &refused.Message
		s.reply(token, version, r)
		return s.take()
	}
	for i := range req.Topics {
		s.beforeCommit(req.GroupID, req.Topics[i].Topic)
	}
	s.onShares(g, func(st *share.Step) {
		for i := range req.Topics {
			r.Topics = append(r.Topics, setStarts(g, st, &req.Topics[i]))
		}
	})
	s.reply(token, version, r)
	return s.take()
}

// setStarts sets the start offsets of a group in one topic.
func setStarts(g *shareGroup, st *share.Step, q *kmsg.AlterShareGroupOffsetsRequestTopic) kmsg.AlterShareGroupOffsetsResponseTopic {
	rt := kmsg.NewAlterShareGroupOffsetsResponseTopic()
	id, _, ok := st.Topics.Topic(q.Topic)
	rt.Topic, rt.TopicID = q.Topic, id
	for _, p := range q.Partitions {
		rp := kmsg.NewAlterShareGroupOffsetsResponseTopicPartition()
		rp.Partition = p.Partition
		if !ok {
			rp.ErrorCode = errcode.UnknownTopicOrPartition
		} else if refused := g.SetStart(st, id, p.Partition, p.StartOffset); refused != nil {
			rp.ErrorCode, rp.ErrorMessage = refused.Code, &refused.Message
		}
		rt.Partitions = append(rt.Partitions, rp)
	}
	return rt
}

// DeleteShareGroupOffsets handles version 0.
func (s *Machine) DeleteShareGroupOffsets(now time.Time, token any, _ Client, version int16, req *kmsg.DeleteShareGroupOffsetsRequest) Effects {
	s.begin(now)
	r := kmsg.NewPtrDeleteShareGroupOffsetsResponse()
	g := s.shares[req.GroupID]
	if refused := s.mayAlter(g, req.GroupID); refused != nil {
		r.ErrorCode, r.ErrorMessage = refused.Code, &refused.Message
		s.reply(token, version, r)
		return s.take()
	}
	for i := range req.Topics {
		rt := kmsg.NewDeleteShareGroupOffsetsResponseTopic()
		rt.Topic = req.Topics[i].Topic
		id, _, ok := s.cfg.Topics().Topic(rt.Topic)
		if rt.TopicID = id; !ok {
			rt.ErrorCode = errcode.UnknownTopicOrPartition
		} else {
			s.onShares(g, func(st *share.Step) { g.Forget(st, id) })
		}
		r.Topics = append(r.Topics, rt)
	}
	s.forgetMoves(req.GroupID)
	s.reply(token, version, r)
	return s.take()
}

// mayAlter returns an error if the group has members or does not exist, so that its offsets must not be changed.
func (s *Machine) mayAlter(g *shareGroup, id string) *consumer.Refusal {
	switch {
	case g == nil:
		return s.notAShareGroup(id)
	case g.hasMembers():
		return &consumer.Refusal{Code: errcode.NonEmptyGroup, Message: "The group is not empty."}
	}
	return nil
}
