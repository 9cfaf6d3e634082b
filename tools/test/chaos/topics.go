package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/tools/test/chaos/cluster"
)

// replicationFactor is that of the topics in a cluster.
const replicationFactor = 3

// connect returns a client for admin requests.
func connect(c *cluster.Cluster) (*kadm.Client, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Seeds()...), kgo.DisableClientMetrics(), kgo.MetadataMinAge(10*time.Millisecond))
	return kadm.NewClient(client), err
}

// createTopics creates the topics with three replicas, or one on a standalone broker. It retries while a new cluster may
// still be forming.
func createTopics(ctx context.Context, admin *kadm.Client, o options) error {
	ctx, cancel := context.WithTimeout(ctx, inSyncTimeout)
	defer cancel()
	for _, t := range append(slices.Clone(o.topics()), listsTopic) {
		configs := map[string]*string{}
		for k, v := range t.configs {
			configs[k] = &v
		}
		if o.tiered {
			for k, v := range tieredTopic {
				configs[k] = &v
			}
		}
		replicas := min(replicationFactor, o.nodes)
		if t.name == unreplicated.name {
			replicas = 1
		}
		if replicas < 3 {
			delete(configs, "min.insync.replicas")
		}
		err := persist(ctx, func() error {
			_, err := admin.CreateTopic(ctx, int32(o.partitions), int16(replicas), configs, t.name)
			if errors.Is(err, kerr.TopicAlreadyExists) {
				return nil
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("create %s: %w", t.name, err)
		}
	}
	return compactOffsets(ctx, admin)
}

// offsetsTopic has the committed offsets of groups. It is compacted.
const offsetsTopic = "__consumer_offsets"

// compactOffsets makes compaction frequent: segments fill within seconds, and tombstones are removed as soon as every
// replica must have them.
func compactOffsets(ctx context.Context, admin *kadm.Client) error {
	var settings []kadm.AlterConfig
	for name, value := range map[string]string{"segment.bytes": "16384", "min.cleanable.dirty.ratio": "0.01", "delete.retention.ms": "60000"} {
		settings = append(settings, kadm.AlterConfig{Name: name, Value: &value})
	}
	err := persist(ctx, func() error {
		if err := admin.FindGroupCoordinators(ctx, "any").Error(); err != nil { // the first request creates the topic
			return err
		}
		answers, err := admin.AlterTopicConfigs(ctx, settings, offsetsTopic)
		if err != nil {
			return err
		}
		return answers[0].Err
	})
	if err != nil {
		return fmt.Errorf("settings of %s: %w", offsetsTopic, err)
	}
	return nil
}

// persist retries until it succeeds or ctx ends.
func persist(ctx context.Context, do func() error) error {
	for {
		err := do()
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(100 * time.Millisecond):
		}
	}
}
