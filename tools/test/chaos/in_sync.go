package main

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// inSyncTimeout is the time limit for replicas to be in sync after all faults have been reverted. A new replica needs longer as the
// topics grow, so the time begins again whenever a tenth of the missing bytes has been copied in it.
const inSyncTimeout = 60 * time.Second

// inSync waits until every partition of the topics has a leader and all its replicas in sync.
func inSync(ctx context.Context, admin *kadm.Client, topics ...string) (kadm.TopicDetails, error) {
	return enoughInSync(ctx, admin, math.MaxInt, topics...)
}

// enoughInSync is inSync, but does not wait for more than enough replicas. A partition has additional ones while it moves.
func enoughInSync(ctx context.Context, admin *kadm.Client, enough int, topics ...string) (kadm.TopicDetails, error) {
	for {
		var copied copying
		found, err := inSyncInTime(ctx, admin, enough, topics, &copied)
		if err == nil || ctx.Err() != nil || !copied.gains() {
			return found, err
		}
	}
}

// copying has the bytes that replicas have lacked when they were first and last looked at. The last look is at most ten seconds old.
type copying struct {
	first, last int64
	at          time.Time
}

func (c *copying) gains() bool {
	return c.last < c.first-c.first/10 && time.Since(c.at) < 10*time.Second
}

// look asks the nodes for the sizes of their replicas, once a second.
func (c *copying) look(ctx context.Context, admin *kadm.Client, topics kadm.TopicDetails) {
	if time.Since(c.at) < time.Second {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	if dirs, err := admin.DescribeAllLogDirs(ctx, topics.TopicsSet()); err == nil {
		c.last, c.at = missingBytes(topics, dirs), time.Now()
		c.first = cmp.Or(c.first, c.last)
	}
}

// missingBytes returns by how much the replicas outside of the ISRs are smaller than their leaders.
func missingBytes(topics kadm.TopicDetails, dirs kadm.DescribedAllLogDirs) (missing int64) {
	topics.EachPartition(func(p kadm.PartitionDetail) {
		size := func(node int32) int64 {
			replica, _ := dirs[node].LookupPartition(p.Topic, p.Partition)
			return replica.Size
		}
		for _, node := range p.Replicas {
			if !slices.Contains(p.ISR, node) {
				missing += max(size(p.Leader)-size(node), 0)
			}
		}
	})
	return missing
}

// inSyncInTime is enoughInSync for one inSyncTimeout.
func inSyncInTime(ctx context.Context, admin *kadm.Client, enough int, topics []string, copied *copying) (found kadm.TopicDetails, err error) {
	ctx, cancel := context.WithTimeout(ctx, inSyncTimeout)
	defer cancel()
	err = persist(ctx, func() (err error) {
		if found, err = admin.ListTopics(ctx, topics...); err != nil {
			return err
		}
		for _, name := range topics {
			t := found[name]
			if t.Err != nil || len(t.Partitions) == 0 {
				return fmt.Errorf("%s has %d partitions: %v", name, len(t.Partitions), t.Err)
			}
			for _, p := range t.Partitions {
				if p.Err != nil || p.Leader < 0 || len(p.ISR) < min(enough, len(p.Replicas)) {
					copied.look(ctx, admin, found)
					return fmt.Errorf("%s/%d: leader %d, replicas %v, in sync %v: %v", name, p.Partition, p.Leader, p.Replicas, p.ISR, p.Err)
				}
			}
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("replicas are not in sync after %v, and lack %d of %d bytes: %w", inSyncTimeout, copied.last, copied.first, err)
	}
	return found, nil
}
