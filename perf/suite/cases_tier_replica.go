package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// measureNewReplicas turns the broker with the long history into a cluster of two nodes. It measures the time until a new replica is in
// sync, for that history and for a short one. Both partitions have another 8 MiB on the leader's disk.
func (t *tiering) measureNewReplicas(ctx context.Context, srv *server) error {
	err := errors.Join(t.command(ctx, srv, "topic create short "+tieredTopic, nil), fillHistory(ctx, srv, "short", 1), t.awaitOnlyStored(ctx, srv))
	if err != nil {
		return err
	}
	second, err := t.addNode(ctx, srv)
	if err != nil {
		return err
	}
	defer second.close()
	client, err := kgo.NewClient(kgo.SeedBrokers(srv.addr), kgo.MetadataMinAge(10*time.Millisecond))
	if err != nil {
		return err
	}
	defer client.Close()
	admin, topics, millis := kadm.NewClient(client), []string{"old", "short"}, map[string][]float64{}
	if _, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "local.retention.ms", Value: new("-2")}}, topics...); err != nil {
		return err
	}
	if err := errors.Join(fillHistory(ctx, srv, "old", 1), fillHistory(ctx, srv, "short", 1)); err != nil {
		return err
	}
	for range t.plan.slices {
		for _, topic := range topics {
			began := time.Now()
			err := reassign(ctx, admin, topic, 1, 2)
			millis[topic] = append(millis[topic], millisSince(began))
			if err = errors.Join(err, reassign(ctx, admin, topic, 1)); err != nil {
				return err
			}
		}
		slices.Reverse(topics)
	}
	t.addPairs("A new replica with "+t.longHistory(), "ms", millis["old"], shortHistory, millis["short"])
	return nil
}

// addNode restarts a standalone broker as the first node of a cluster, and returns a second node.
func (t *tiering) addNode(ctx context.Context, first *server) (*server, error) {
	raft, err := t.addresses(2)
	if err != nil {
		return nil, err
	}
	n := first.leader()
	if _, err := n.Terminate(); err != nil {
		return nil, err
	}
	n.Mode = []string{"raft-cluster", "--raft-addr", raft[0]}
	if err := first.nodes.Start(ctx); err != nil {
		return nil, err
	}
	return t.startBroker(ctx, sysD2, historyPrefix, "raft-cluster", "--raft-addr", raft[1], "--peers", "1@"+raft[0], "--join")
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
