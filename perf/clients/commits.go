package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/tools/millrace/bench"
)

// committer is the only member of a consumer group. It fetches nothing, and commits ever higher offsets of partition 0.
type committer struct {
	client       *kgo.Client
	topic, group string
	assigned     chan struct{} // closed when the member has its partitions
	sent, acked  int64         // the highest offsets
}

// commits measures consumer groups, each of which waits for one offset commit after the other.
func commits(ctx context.Context, o *options) (*bench.Report, error) {
	client, err := o.client()
	if err != nil {
		return nil, err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	if _, err := admin.CreateTopic(ctx, 1, -1, nil, o.topic); err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		return nil, fmt.Errorf("create the topic: %w", err)
	}
	members, tasks := make([]*committer, o.clients), make([]task, o.clients)
	for i := range members {
		c := &committer{topic: o.topic, group: o.topic + "-" + strconv.Itoa(i), assigned: make(chan struct{})}
		assign := sync.OnceFunc(func() { close(c.assigned) })
		if c.client, err = o.client(kgo.ConsumerGroup(c.group), kgo.ConsumeTopics(o.topic), kgo.DisableAutoCommit(),
			kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) { assign() })); err != nil {
			return nil, err
		}
		defer c.client.Close()
		c.client.PauseFetchTopics(o.topic)
		members[i], tasks[i] = c, c.commit
	}
	report, err := o.measure(ctx, "commits", tasks)
	if err != nil {
		return nil, err
	}
	report.Verify, err = verifyOffsets(ctx, admin, members)
	return report, err
}

// commit commits the next offset, and waits for the response.
func (c *committer) commit(ctx context.Context) (n int, err error) {
	select {
	case <-c.assigned:
	case <-ctx.Done():
		return 0, fmt.Errorf("join the group: %w", ctx.Err())
	}
	c.sent++
	offsets := map[string]map[int32]kgo.EpochOffset{c.topic: {0: {Epoch: -1, Offset: c.sent}}}
	c.client.CommitOffsetsSync(ctx, offsets, func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, response *kmsg.OffsetCommitResponse, failure error) {
		switch {
		case failure != nil:
			err = failure
		case len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1:
			err = errors.New("the response is not for the committed partition")
		default:
			err = kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
		}
	})
	if err != nil {
		return 0, err
	}
	c.acked = c.sent
	return 1, nil
}

// verifyOffsets checks that each group has its last acknowledged offset, or a later one whose commit seemed to fail.
func verifyOffsets(ctx context.Context, admin *kadm.Client, members []*committer) (*bench.Verification, error) {
	v := &bench.Verification{Acknowledged: int64(len(members))}
	for _, c := range members {
		offsets, err := admin.FetchOffsets(ctx, c.group)
		if err != nil {
			return nil, fmt.Errorf("fetch the offsets: %w", err)
		}
		switch stored, found := offsets.Lookup(c.topic, 0); {
		case !found || stored.At < c.acked:
			v.Missing++
		case stored.At > c.sent:
			v.Wrong++
		default:
			v.Found++
		}
	}
	v.OK = v.Found == v.Acknowledged
	return v, nil
}
