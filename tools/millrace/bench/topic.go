package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/broker/config"
	"millrace/tools/millrace/internal/promise"
)

// notAcknowledged is the promise of a run with acks=0, whatever the topic's is.
const notAcknowledged = "not acknowledged"

// durabilityClasses are the names of the promises in Report.Durability. Read-only.
var durabilityClasses = map[string]string{notAcknowledged: "D0", promise.Cached: "D1", promise.Flushed: "D2"}

// topicWait bounds how long a new topic may have no leaders.
const topicWait = 15 * time.Second

// target is the topic of a run.
type target struct {
	partitions []int32
	leaders    map[int32]kadm.BrokerDetail
	promise    string  // of the topic; empty if it is not known
	outOfSync  []int32 // the nodes that have a replica outside of the ISR, in order
}

// prepareTopic finds the topic, or creates it if create is set, and waits until every partition has a leader.
func prepareTopic(ctx context.Context, o *Options, create bool) (target, error) {
	client, err := kgo.NewClient(o.seedOpts()...)
	if err != nil {
		return target{}, err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	ctx, cancel := context.WithTimeout(ctx, topicWait)
	defer cancel()
	if create {
		// The topic is created before it is looked up: a broker that creates topics on first use would give it one
		// partition.
		settings := map[string]*string{}
		if o.WriteCaching {
			settings[config.WriteCaching] = new("true")
		}
		created, err := admin.CreateTopic(ctx, cmp.Or(o.Partitions, 1), cmp.Or(o.Replicas, -1), settings, o.Topic)
		if errors.Is(err, kerr.InvalidConfig) && created.ErrMessage != "" {
			return target{}, fmt.Errorf("create topic %s: %s", o.Topic, created.ErrMessage)
		}
		if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
			return target{}, fmt.Errorf("create topic %s: %w", o.Topic, err)
		}
	}
	for {
		t, err := lookUp(ctx, admin, o.Topic)
		if err == nil && o.Partitions > 0 && len(t.partitions) != int(o.Partitions) {
			return target{}, fmt.Errorf("topic %s has %d partitions, not %d: name another topic or delete it", o.Topic, len(t.partitions), o.Partitions)
		}
		if err == nil && create {
			err = led(ctx, admin, o.Topic)
		}
		if err == nil {
			t.promise = promise.OfTopics(ctx, client, o.Topic)[o.Topic]
			if o.WriteCaching && t.promise == promise.Flushed {
				return target{}, fmt.Errorf("topic %s exists without write caching: name another topic or delete it", o.Topic)
			}
			return t, nil
		}
		if !create && errors.Is(err, kerr.UnknownTopicOrPartition) || errors.Is(err, kerr.TopicAuthorizationFailed) {
			return target{}, fmt.Errorf("topic %s: %w", o.Topic, err)
		}
		select {
		case <-ctx.Done():
			return target{}, fmt.Errorf("topic %s: %w", o.Topic, err)
		case <-time.After(metadataPoll):
		}
	}
}

// led returns an error while brokers do not answer for the partitions that they lead according to the metadata, which
// happens in Kafka for some time. Other errors are ignored.
func led(ctx context.Context, admin *kadm.Client, topic string) error {
	ends, err := admin.ListEndOffsets(ctx, topic)
	if err == nil {
		err = ends.Error()
	}
	if kerr.IsRetriable(err) {
		return err
	}
	return nil
}

func lookUp(ctx context.Context, admin *kadm.Client, topic string) (target, error) {
	meta, err := admin.Metadata(ctx, topic)
	if err != nil {
		return target{}, err
	}
	detail, ok := meta.Topics[topic]
	if !ok {
		return target{}, kerr.UnknownTopicOrPartition
	}
	if detail.Err != nil {
		return target{}, detail.Err
	}
	brokers := map[int32]kadm.BrokerDetail{}
	for _, b := range meta.Brokers {
		brokers[b.NodeID] = b
	}
	t := target{leaders: map[int32]kadm.BrokerDetail{}}
	for _, p := range detail.Partitions.Sorted() {
		leader, ok := brokers[p.Leader]
		if p.Err != nil || !ok {
			return target{}, fmt.Errorf("partition %d has no leader: %w", p.Partition, errors.Join(p.Err, kerr.LeaderNotAvailable))
		}
		t.partitions = append(t.partitions, p.Partition)
		t.leaders[p.Partition] = leader
		t.outOfSync = append(t.outOfSync, slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return slices.Contains(p.ISR, id) })...)
	}
	t.outOfSync = slices.Compact(slices.Sorted(slices.Values(t.outOfSync)))
	if len(t.partitions) == 0 {
		return target{}, kerr.LeaderNotAvailable
	}
	return t, nil
}

// listOffsets returns the start and end offsets of the topic's partitions.
func listOffsets(ctx context.Context, o *Options) (starts, ends map[int32]int64, err error) {
	client, err := kgo.NewClient(o.seedOpts()...)
	if err != nil {
		return nil, nil, err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	first, err := admin.ListStartOffsets(ctx, o.Topic)
	if err != nil {
		return nil, nil, err
	}
	last, err := admin.ListEndOffsets(ctx, o.Topic)
	if err != nil {
		return nil, nil, err
	}
	starts, ends = map[int32]int64{}, map[int32]int64{}
	for _, e := range []struct {
		from kadm.ListedOffsets
		to   map[int32]int64
	}{{first, starts}, {last, ends}} {
		if err := e.from.Error(); err != nil {
			return nil, nil, err
		}
		for _, p := range e.from[o.Topic] {
			e.to[p.Partition] = p.Offset
		}
	}
	return starts, ends, nil
}
