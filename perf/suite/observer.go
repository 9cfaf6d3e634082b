package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/internal/testkit/process"
)

// minInSync is the min.insync.replicas of every topic on a cluster.
const minInSync = "2"

const (
	// inSyncTimeout is the time limit for replicas to be in sync without a backlog.
	inSyncTimeout = 3 * time.Minute
	// replicaPoll is the interval of Metadata requests.
	replicaPoll = 100 * time.Millisecond
)

// topicShape has the name and the partitions of a topic.
type topicShape struct {
	name       string
	partitions int
}

// partitionState is the state of a partition according to Metadata.
type partitionState struct {
	leader, epoch int32
	replicas, isr []int32 // sorted
}

func (p *partitionState) String() string {
	return fmt.Sprintf("leader %d in epoch %d, in sync %v of %v", p.leader, p.epoch, p.isr, p.replicas)
}

// topicState has a topic's id and its partitions by number.
type topicState struct {
	id         kadm.TopicID
	partitions map[int32]*partitionState
}

// observer requests the state of topics, without the client's cache.
type observer struct {
	srv    *server
	client *kgo.Client
}

// seeds returns the client options for the bootstrap servers.
func (srv *server) seeds() []kgo.Opt {
	opts := []kgo.Opt{kgo.SeedBrokers(strings.Split(srv.addr, ",")...)}
	if srv.access.config != nil {
		opts = append(opts, kgo.DialTLSConfig(srv.access.config()))
	}
	return opts
}

// observer returns an observer, which must be closed.
func (srv *server) observer() (*observer, error) {
	client, err := kgo.NewClient(append(srv.seeds(), kgo.DisableClientMetrics(), kgo.MetadataMinAge(replicaPoll/2),
		kgo.DialTimeout(time.Second), kgo.RetryTimeout(10*time.Second))...)
	if err != nil {
		return nil, err
	}
	return &observer{srv, client}, nil
}

func (o *observer) close() { o.client.Close() }

// state returns the current state of a topic according to any broker. Partitions without a leader have leader -1.
func (o *observer) state(ctx context.Context, topic string) (*topicState, error) {
	req := kmsg.NewPtrMetadataRequest()
	t := kmsg.NewMetadataRequestTopic()
	t.Topic = kmsg.StringPtr(topic)
	req.Topics = append(req.Topics, t)
	resp, err := req.RequestWith(ctx, o.client)
	if err != nil {
		return nil, err
	}
	if len(resp.Topics) != 1 {
		return nil, kerr.UnknownTopicOrPartition
	}
	found := &resp.Topics[0]
	if err := kerr.ErrorForCode(found.ErrorCode); err != nil {
		return nil, err
	}
	s := &topicState{id: found.TopicID, partitions: map[int32]*partitionState{}}
	for _, p := range found.Partitions {
		s.partitions[p.Partition] = &partitionState{p.Leader, p.LeaderEpoch, slices.Sorted(slices.Values(p.Replicas)), slices.Sorted(slices.Values(p.ISR))}
	}
	return s, nil
}

// controller returns the leader of the metadata quorum. Kafka's Metadata response has any broker as controller, so this
// uses DescribeQuorum.
func (o *observer) controller(ctx context.Context) (int32, error) {
	req := kmsg.NewPtrDescribeQuorumRequest()
	t := kmsg.NewDescribeQuorumRequestTopic()
	t.Topic = "__cluster_metadata"
	t.Partitions = append(t.Partitions, kmsg.NewDescribeQuorumRequestTopicPartition())
	req.Topics = append(req.Topics, t)
	resp, err := req.RequestWith(ctx, o.client)
	if err != nil {
		return 0, err
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return 0, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return 0, errors.New("the metadata's quorum is not described")
	}
	p := &resp.Topics[0].Partitions[0]
	return p.LeaderID, kerr.ErrorForCode(p.ErrorCode)
}

// await waits until want returns "" for a topic's state. Otherwise want describes what is missing.
func (o *observer) await(ctx context.Context, topic string, atMost time.Duration, want func(*topicState) string) (*topicState, error) {
	ctx, cancel := context.WithTimeout(ctx, atMost)
	defer cancel()
	for {
		missing := ""
		s, err := o.state(ctx, topic)
		if err != nil {
			missing = err.Error()
		} else if missing = want(s); missing == "" {
			return s, nil
		}
		select {
		case <-ctx.Done():
			return nil, fmt.Errorf("topic %s after %v: %s", topic, atMost, missing)
		case <-time.After(replicaPoll / 2):
		}
	}
}

// inSync returns a condition for await: every partition has a leader and at least n replicas in sync.
func inSync(n int) func(*topicState) string {
	return func(s *topicState) string {
		for _, i := range slices.Sorted(maps.Keys(s.partitions)) {
			if p := s.partitions[i]; p.leader < 0 || len(p.isr) < n {
				return fmt.Sprintf("partition %d: %v", i, p)
			}
		}
		return ""
	}
}

// ledWithout returns a condition for await: every partition has a leader, and a node is in no ISR.
func ledWithout(node int) func(*topicState) string {
	return func(s *topicState) string {
		for i, p := range s.partitions {
			if p.leader < 0 || slices.Contains(p.isr, int32(node)) {
				return fmt.Sprintf("partition %d: %v", i, p)
			}
		}
		return ""
	}
}

// led returns an error if a partition's leader does not accept requests yet.
func (o *observer) led(ctx context.Context, topic string) error {
	ends, err := kadm.NewClient(o.client).ListEndOffsets(ctx, topic)
	return errors.Join(err, ends.Error())
}

// makeTopic creates a topic with a replica on every broker, if it does not exist. It waits until all replicas are in sync
// and the leaders accept requests.
func (o *observer) makeTopic(ctx context.Context, t topicShape) (*topicState, error) {
	return o.makeTopicWith(ctx, t, map[string]*string{})
}

// createTopic is makeTopic for callers without an observer.
func (srv *server) createTopic(ctx context.Context, t topicShape) error {
	obs, err := srv.observer()
	if err != nil {
		return err
	}
	defer obs.close()
	_, err = obs.makeTopic(ctx, t)
	return err
}

// makeTopicWith is makeTopic for a topic with settings.
func (o *observer) makeTopicWith(ctx context.Context, t topicShape, settings map[string]*string) (*topicState, error) {
	replicas := len(o.srv.nodes)
	if o.srv.cluster() {
		minimum := minInSync
		settings["min.insync.replicas"] = &minimum
	}
	ctx, cancel := context.WithTimeout(ctx, inSyncTimeout)
	defer cancel()
	for {
		_, err := kadm.NewClient(o.client).CreateTopic(ctx, int32(t.partitions), int16(replicas), settings, t.name)
		if err == nil || errors.Is(err, kerr.TopicAlreadyExists) {
			break
		}
		// Brokers accept requests before all of them are registered.
		if !errors.Is(err, kerr.InvalidReplicationFactor) && !kerr.IsRetriable(err) || ctx.Err() != nil {
			return nil, fmt.Errorf("create topic %s: %w", t.name, err)
		}
		sleep(ctx, replicaPoll)
	}
	s, err := o.await(ctx, t.name, inSyncTimeout, func(s *topicState) string {
		if missing := inSync(replicas)(s); missing != "" {
			return missing
		}
		if len(s.partitions) != t.partitions {
			return fmt.Sprintf("%d partitions, not %d", len(s.partitions), t.partitions)
		}
		if err := o.led(ctx, t.name); err != nil {
			return err.Error()
		}
		return ""
	})
	if err == nil {
		o.srv.lead = o.srv.index(s.partitions[0].leader)
	}
	return s, err
}

// index returns the index of a node in srv.nodes.
func (srv *server) index(id int32) int {
	return max(0, slices.IndexFunc(srv.nodes, func(n *process.Process) bool { return n.ID == int(id) }))
}
