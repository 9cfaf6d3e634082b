package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/tools/process"
)

// replicaRow turns the broker with the long history into a cluster of two nodes. It measures the time until a new replica is in
// sync, for that history and for a short one. Both partitions have another 8 MiB on the leader's disk.
func (m *measurement) replicaRow(ctx context.Context, b *broker) error {
	err := errors.Join(m.command(ctx, b, "topic create short "+tiered, nil), fill(ctx, b, "short", 1), m.awaitOnlyStored(ctx, b))
	if err != nil {
		return err
	}
	second, err := m.addNode(ctx, b)
	if err != nil {
		return err
	}
	defer second.remove()
	client, err := kgo.NewClient(kgo.SeedBrokers(b.kafka), kgo.MetadataMinAge(10*time.Millisecond))
	if err != nil {
		return err
	}
	defer client.Close()
	admin, topics, millis := kadm.NewClient(client), []string{"old", "short"}, map[string][]float64{}
	if _, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "local.retention.ms", Value: new("-2")}}, topics...); err != nil {
		return err
	}
	if err := errors.Join(fill(ctx, b, "old", 1), fill(ctx, b, "short", 1)); err != nil {
		return err
	}
	for range m.slices {
		for _, topic := range topics {
			began := time.Now()
			err := reassign(ctx, admin, topic, 1, 2)
			millis[topic] = append(millis[topic], time.Since(began).Seconds()*1000)
			if err = errors.Join(err, reassign(ctx, admin, topic, 1)); err != nil {
				return err
			}
		}
		slices.Reverse(topics)
	}
	row(fmt.Sprintf("new replica with %d times the history, ms", m.history), millis["old"], millis["short"], "<= 1.2")
	return nil
}

// addNode restarts a standalone broker as the first node of a cluster, and returns a second node.
func (m *measurement) addNode(ctx context.Context, first *broker) (*broker, error) {
	raft, err := process.FreeAddresses(2)
	if err != nil {
		return nil, err
	}
	if _, err := first.Terminate(); err != nil {
		return nil, err
	}
	first.Command[1] = "raft-cluster"
	first.Command = append(first.Command, "--node-id", "1", "--raft-addr", raft[0])
	if err := first.Start(ctx); err != nil {
		return nil, err
	}
	return m.startBroker(ctx, m.binary, historyPrefix, "raft-cluster", "--node-id", "2", "--raft-addr", raft[1], "--peers", "1@"+raft[0], "--join")
}

// reassign gives partition 0 of a topic these replicas, and waits until they are in sync.
func reassign(ctx context.Context, admin *kadm.Client, topic string, replicas ...int32) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	answers, err := admin.AlterPartitionAssignments(ctx, kadm.AlterPartitionAssignmentsReq{topic: {0: replicas}})
	for err = errors.Join(err, answers.Error()); err == nil; time.Sleep(2 * time.Millisecond) {
		var running kadm.ListPartitionReassignmentsResponses
		if running, err = admin.ListPartitionReassignments(ctx, kadm.TopicsSet{topic: {0: {}}}); err == nil && len(running[topic]) == 0 {
			return nil
		}
	}
	return fmt.Errorf("reassign %s to %v: %w", topic, replicas, err)
}
