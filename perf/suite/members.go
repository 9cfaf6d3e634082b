package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	membersCount = 10_000
	// membersClients is the number of connections.
	membersClients = 50
	// membersInFlight is the number of requests that a connection has in flight. Without a bound thousands would arrive
	// at the same moment, as they never do from clients with a connection each.
	membersInFlight = 5
	// membersTimeout is the time limit for the group to settle.
	membersTimeout = 5 * time.Minute
	// membersWindow is the minimum time in which the settled group is measured. In it each member sends a heartbeat.
	membersWindow = 10 * time.Second
	// membersAlert is how long after its last change Millrace asks a group for more frequent heartbeats.
	membersAlert = 30 * time.Second
)

// crowd is a group whose members send heartbeats like consumers, but read nothing. The topic has a partition for each.
type crowd struct {
	joined  atomic.Int64 // members
	settled atomic.Int64 // members with exactly one partition
	beats   atomic.Int64
	refused atomic.Int64 // heartbeats with an error
	changed chan struct{}
}

// runMembers measures how long many members need to join one group and to get their partitions, and what the group costs
// then.
func runMembers(ctx context.Context, s *suite, t *trial) error {
	srv, r := t.srv, t.result
	obs, err := srv.observer()
	if err != nil {
		return err
	}
	defer obs.close()
	topic := topicShape{"members", membersCount}
	if err := obs.makeLargeTopic(ctx, topic); err != nil {
		return err
	}
	window := max(t.window, membersWindow)
	core := func(from, to meter) float64 { return (to.seconds - from.seconds) / window.Seconds() }
	sleep(ctx, t.warmup)
	first := srv.meter()
	sleep(ctx, window)
	idle := srv.meter()

	running, stop := context.WithCancel(ctx)
	g := &crowd{changed: make(chan struct{}, 1)}
	var members sync.WaitGroup
	defer members.Wait()
	defer stop()
	began := time.Now()
	err = s.profileBeside(ctx, t, "joining", func() error {
		for i := range membersClients {
			client, err := kgo.NewClient(append(srv.seeds(), kgo.DisableClientMetrics())...)
			if err != nil {
				return err
			}
			context.AfterFunc(running, client.Close)
			turn := make(chan struct{}, membersInFlight)
			for j := range membersCount / membersClients {
				members.Go(func() { g.run(running, client, turn, topic.name, fmt.Sprintf("member-%d-%d", i, j)) })
			}
		}
		if err := g.await(ctx, &g.joined); err != nil {
			return fmt.Errorf("join: %w", err)
		}
		r.set("joined_s", time.Since(began).Seconds())
		return g.await(ctx, &g.settled)
	})
	if err != nil {
		return err
	}
	r.set("members", membersCount)
	r.set("settled_s", time.Since(began).Seconds())
	settled := srv.meter()
	r.set("settling_cpu", settled.seconds-idle.seconds)
	r.turns("settling", idle, settled)
	sleep(ctx, membersWindow) // every member hears of the last epoch
	alert := srv.meter()
	sleep(ctx, window)
	r.set("alert_core", core(alert, srv.meter()))
	sleep(ctx, membersAlert-window) // every member has slowed down

	from, beats := srv.meter(), g.beats.Load()
	sleep(ctx, window)
	to := srv.meter()
	r.set("stable_beats", float64(g.beats.Load()-beats)/window.Seconds())
	r.set("stable_core", core(from, to))
	r.set("idle_core", core(first, idle))
	r.turns("stable", from, to)
	if n := g.refused.Load(); n > 0 {
		r.mark(fmt.Sprintf("%d heartbeats refused", n))
	}
	if n := g.settled.Load(); n < membersCount {
		r.mark(fmt.Sprintf(markVoid+": %d members have no partition any more", membersCount-n))
	}
	return s.profileBeside(ctx, t, "stable", func() error { return nil })
}

// makeLargeTopic creates a topic in two steps, because Apache Kafka refuses 10,000 partitions in one.
func (o *observer) makeLargeTopic(ctx context.Context, t topicShape) error {
	if _, err := o.makeTopic(ctx, topicShape{t.name, t.partitions / 2}); err != nil {
		return err
	}
	grown, err := kadm.NewClient(o.client).UpdatePartitions(ctx, t.partitions, t.name)
	if err == nil {
		err = grown.Error()
	}
	if err != nil {
		return fmt.Errorf("add partitions: %w", err)
	}
	_, err = o.await(ctx, t.name, inSyncTimeout, func(s *topicState) string {
		if len(s.partitions) < t.partitions {
			return fmt.Sprintf("%d partitions", len(s.partitions))
		}
		if err := o.led(ctx, t.name); err != nil {
			return err.Error()
		}
		return ""
	})
	return err
}

// await waits until a counter has reached the number of members.
func (g *crowd) await(ctx context.Context, counter *atomic.Int64) error {
	ctx, cancel := context.WithTimeout(ctx, membersTimeout)
	defer cancel()
	for counter.Load() < membersCount {
		select {
		case <-g.changed:
		case <-ctx.Done():
			return fmt.Errorf("%d of %d members after %v, %d heartbeats refused", counter.Load(), membersCount, membersTimeout, g.refused.Load())
		}
	}
	return nil
}

func (g *crowd) add(counter *atomic.Int64, n int64) {
	if counter.Add(n) == membersCount {
		select {
		case g.changed <- struct{}{}:
		default:
		}
	}
}

// run is one member: it joins, sends heartbeats at the interval that the broker tells it, and confirms each assignment
// at once. turn has room for the requests that may be in flight.
func (g *crowd) run(ctx context.Context, client *kgo.Client, turn chan struct{}, topic, id string) {
	epoch, owned, joined := int32(0), 0, false
	confirm := []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	for ctx.Err() == nil {
		req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
		req.Group, req.MemberID, req.MemberEpoch, req.Topics = "members", id, epoch, confirm
		if epoch == 0 {
			req.RebalanceTimeoutMillis, req.SubscribedTopicNames = 60_000, []string{topic}
			req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		}
		turn <- struct{}{}
		resp, err := req.RequestWith(ctx, client)
		<-turn
		if err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		g.beats.Add(1)
		if err != nil {
			if ctx.Err() == nil {
				g.refused.Add(1)
				sleep(ctx, time.Second)
			}
			if errors.Is(err, kerr.FencedMemberEpoch) || errors.Is(err, kerr.UnknownMemberID) {
				epoch = 0
			}
			continue
		}
		if !joined {
			joined = true
			g.add(&g.joined, 1)
		}
		epoch, confirm = resp.MemberEpoch, nil
		if resp.Assignment == nil {
			sleep(ctx, time.Duration(resp.HeartbeatIntervalMillis)*time.Millisecond)
			continue
		}
		confirm = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		had := owned
		owned = 0
		for _, t := range resp.Assignment.Topics {
			c := kmsg.NewConsumerGroupHeartbeatRequestTopic()
			c.TopicID, c.Partitions = t.TopicID, t.Partitions
			confirm = append(confirm, c)
			owned += len(t.Partitions)
		}
		if (had == 1) != (owned == 1) {
			g.add(&g.settled, map[bool]int64{true: 1, false: -1}[owned == 1])
		}
	}
}
