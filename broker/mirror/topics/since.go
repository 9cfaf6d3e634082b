package topics

import (
	"context"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type partition struct {
	topic string
	index int32
}

// begins returns where the copies of new topics begin if the mirror has a start time: at the first record from that time on, but
// not above a group's offset. Compacted topics are copied whole.
func (s *Syncer) begins(ctx context.Context, list []Topic) (map[partition]int64, error) {
	var some []Topic
	for _, t := range list {
		if s.beginsLater(t) {
			some = append(some, t)
		}
	}
	if len(some) == 0 {
		return nil, nil
	}
	const latest = -1
	begins := map[partition]int64{}
	lower := func(topic string, index int32, offset int64) {
		if old, ok := begins[partition{topic, index}]; offset >= 0 && (!ok || offset < old) {
			begins[partition{topic, index}] = offset
		}
	}
	for _, timestamp := range []int64{latest, s.Mirror.SinceMillis} {
		if err := s.listOffsets(ctx, some, timestamp, lower); err != nil {
			return nil, fmt.Errorf("find the offsets for --since: %w", err)
		}
	}
	if err := s.groupOffsets(ctx, func(topic string, index int32, offset int64) {
		if _, ok := begins[partition{topic, index}]; ok {
			lower(topic, index, offset)
		}
	}); err != nil {
		return nil, fmt.Errorf("read the groups' offsets for --since: %w", err)
	}
	return begins, nil
}

func (s *Syncer) beginsLater(t Topic) bool {
	return s.Mirror.SinceMillis > 0 && t.settings != nil && !strings.Contains(t.settings["cleanup.policy"], "compact")
}

func (s *Syncer) listOffsets(ctx context.Context, list []Topic, timestamp int64, each func(string, int32, int64)) error {
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID, req.TimeoutMillis = -1, 10_000
	for _, t := range list {
		q := kmsg.ListOffsetsRequestTopic{Topic: t.Name}
		for i := range int32(t.Partitions) {
			q.Partitions = append(q.Partitions, kmsg.ListOffsetsRequestTopicPartition{Partition: i, CurrentLeaderEpoch: -1, Timestamp: timestamp})
		}
		req.Topics = append(req.Topics, q)
	}
	resp, err := req.RequestWith(ctx, s.Source)
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return fmt.Errorf("%s-%d: %w", t.Topic, p.Partition, err)
			}
			each(t.Topic, p.Partition, p.Offset)
		}
	}
	return nil
}

// groupOffsets visits the committed offsets of all groups, and the start offsets of share groups.
func (s *Syncer) groupOffsets(ctx context.Context, each func(string, int32, int64)) error {
	groups, err := kmsg.NewPtrListGroupsRequest().RequestWith(ctx, s.Source)
	if err == nil {
		err = kerr.ErrorForCode(groups.ErrorCode)
	}
	if err != nil {
		return err
	}
	commits, shares := kmsg.NewPtrOffsetFetchRequest(), kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	for _, g := range groups.Groups {
		if strings.EqualFold(g.GroupType, "share") {
			shares.Groups = append(shares.Groups, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: g.Group})
		} else {
			commits.Groups = append(commits.Groups, kmsg.OffsetFetchRequestGroup{Group: g.Group, MemberEpoch: -1})
		}
	}
	if len(commits.Groups) > 0 {
		resp, err := commits.RequestWith(ctx, s.Source)
		if err != nil {
			return err
		}
		for _, g := range resp.Groups {
			if err := kerr.ErrorForCode(g.ErrorCode); err != nil {
				return fmt.Errorf("group %s: %w", g.Group, err)
			}
			for _, t := range g.Topics {
				for _, p := range t.Partitions {
					each(t.Topic, p.Partition, p.Offset)
				}
			}
		}
	}
	if len(shares.Groups) == 0 {
		return nil
	}
	resp, err := shares.RequestWith(ctx, s.Source)
	if err != nil {
		return err
	}
	for _, g := range resp.Groups {
		if err := kerr.ErrorForCode(g.ErrorCode); err != nil {
			return fmt.Errorf("group %s: %w", g.GroupID, err)
		}
		for _, t := range g.Topics {
			for _, p := range t.Partitions {
				each(t.Topic, p.Partition, p.StartOffset)
			}
		}
	}
	return nil
}
