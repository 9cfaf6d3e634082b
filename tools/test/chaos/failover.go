package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/tools/test/chaos/cluster"
	"millrace/tools/test/chaos/load"
)

// outage is a kind of fault whose effect on clients is measured.
type outage struct {
	name string
	// victim returns the node to which the fault happens. ok is false if the partition is not suitable for this fault.
	victim func(leader, controller int32, replicas []int32) (node int32, ok bool)
	hurt   func(*cluster.Node) error
}

func leaderOnly(leader, controller int32, _ []int32) (int32, bool) {
	return leader, leader != controller
}

func leaderAndController(leader, controller int32, _ []int32) (int32, bool) {
	return leader, leader == controller
}

func followerOnly(leader, controller int32, replicas []int32) (int32, bool) {
	for _, r := range replicas {
		if r != leader && r != controller {
			return r, true
		}
	}
	return 0, false
}

func killNode(n *cluster.Node) error { return n.Kill() }

func stopNode(n *cluster.Node) error {
	_, err := n.Terminate()
	return err
}

var outages = []outage{
	{"kill the leader", leaderOnly, killNode},
	{"kill a follower", followerOnly, killNode},
	{"kill the leader, which is controller", leaderAndController, killNode},
	{"pause the leader", leaderOnly, (*cluster.Node).Pause},
	{"stop the leader in an orderly way", leaderOnly, stopNode},
}

// measured is the JSON output.
type measured struct {
	Nodes      int           `json:"nodes"`
	RecordsPS  int           `json:"records_per_second"`
	Outages    []outageTimes `json:"outages"`
	Seed       uint64        `json:"seed"`
	RetryMS    float64       `json:"client_retry_ms"`    // delay before the client retries
	MetadataMS float64       `json:"client_metadata_ms"` // least time between two Metadata requests after errors
	RefreshMS  float64       `json:"client_refresh_ms"`  // most time between two Metadata requests
	InFlight   int           `json:"client_requests_in_flight"`
	TimeoutMS  float64       `json:"client_timeout_ms"` // request timeout, which determines the result of a paused node
}

// outageTimes has the results of one kind of fault, in milliseconds.
type outageTimes struct {
	Name     string    `json:"name"`
	Median   float64   `json:"median_ms"`
	Worst    float64   `json:"worst_ms"`
	Gaps     []float64 `json:"gaps_ms"`  // longest time between two acknowledgements around each fault
	Failures int       `json:"failures"` // rounds without an acknowledgement in outageMax

	// The time until another node reported a new leader. Empty if the fault does not change the leader.
	ElectedMedian float64   `json:"elected_median_ms"`
	ElectedWorst  float64   `json:"elected_worst_ms"`
	Elected       []float64 `json:"elected_ms"`
}

// The load of a measurement: single records that are sent at fixed times, however slow the cluster is.
const (
	outageMax     = 30 * time.Second
	outageAfter   = time.Second // the outage is over when acknowledgements have continued for so long
	clientRetry   = 10 * time.Millisecond
	clientAsks    = 20 * time.Millisecond
	clientTimeout = 600 * time.Millisecond
	// With several requests in flight to a node that does not answer, the client waits for each timeout in turn before it
	// tries another node. The pause would be five timeouts, whatever the cluster does. So there is one request in flight,
	// which this client ignores if the producer is idempotent, and frequent Metadata requests.
	clientInFlight = 1
	clientRefresh  = 250 * time.Millisecond
)

// measure repeats each kind of fault and prints how long acknowledgements paused.
func measure(ctx context.Context, o options, rounds int, out io.Writer) (err error) {
	dir, err := os.MkdirTemp(o.dir, "failover-")
	if err != nil {
		return err
	}
	o.log.Info("failover", "seed", o.seed, "dir", dir, "rounds", rounds)
	c, err := cluster.New(cluster.Options{Binary: o.binary, Dir: dir, Nodes: 3, Namespaces: o.network, Disks: o.disks, LogDisk: o.logDisk, Args: o.args})
	if err != nil {
		return err
	}
	defer func() {
		err = errors.Join(err, c.Close())
		if err == nil && !o.keep {
			err = os.RemoveAll(dir)
		}
	}()
	if err := c.Start(ctx); err != nil {
		return err
	}
	admin, err := connect(c)
	if err != nil {
		return err
	}
	defer admin.Close()
	m := &meter{cluster: c, admin: admin, random: rand.New(rand.NewPCG(o.seed, 1))}
	result := measured{Nodes: 3, RecordsPS: int(time.Second / load.OpenLoopEvery), Seed: o.seed, RetryMS: milliseconds(clientRetry), MetadataMS: milliseconds(clientAsks), RefreshMS: milliseconds(clientRefresh), InFlight: clientInFlight, TimeoutMS: milliseconds(clientTimeout)}
	for _, kind := range outages {
		if o.faults != nil && !slices.Contains(o.faults, kind.name) {
			continue
		}
		times := outageTimes{Name: kind.name, Gaps: []float64{}, Elected: []float64{}}
		for range rounds {
			gap, elected, err := m.round(ctx, kind)
			switch {
			case errors.Is(err, load.ErrPaused):
				times.Failures++
				o.log.Error(kind.name, "err", err)
			case err != nil:
				return fmt.Errorf("%s: %w", kind.name, err)
			default:
				times.Gaps = append(times.Gaps, milliseconds(gap))
				if elected > 0 {
					times.Elected = append(times.Elected, milliseconds(elected))
				}
				o.log.Info(kind.name, "gap", gap.Round(time.Millisecond), "elected", elected.Round(time.Millisecond))
			}
		}
		times.Median, times.Worst = medianAndWorst(times.Gaps)
		times.ElectedMedian, times.ElectedWorst = medianAndWorst(times.Elected)
		result.Outages = append(result.Outages, times)
	}
	encoder := json.NewEncoder(out)
	encoder.SetIndent("", "  ")
	return encoder.Encode(result)
}

func medianAndWorst(values []float64) (median, worst float64) {
	if len(values) == 0 {
		return 0, 0
	}
	sorted := slices.Sorted(slices.Values(values))
	return sorted[len(sorted)/2], sorted[len(sorted)-1]
}

func milliseconds(d time.Duration) float64 {
	return float64(d.Round(10*time.Microsecond)) / float64(time.Millisecond)
}

// meter measures the faults, one at a time.
type meter struct {
	cluster *cluster.Cluster
	admin   *kadm.Client
	random  *rand.Rand
	topics  int
}

// round creates a new topic, so that leaders are spread, measures one fault in one of its partitions, and repairs the
// cluster.
func (m *meter) round(ctx context.Context, kind outage) (gap, elected time.Duration, err error) {
	topic := fmt.Sprintf("failover-%d", m.topics)
	m.topics++
	at, victim, err := m.place(ctx, topic, kind)
	if err != nil {
		return 0, 0, err
	}
	gap, elected, err = m.load(ctx, at, m.cluster.Nodes[victim-1], kind)
	if err != nil && !errors.Is(err, load.ErrPaused) {
		return 0, 0, err
	}
	if err := m.cluster.Revive(ctx); err != nil {
		return 0, 0, err
	}
	if _, err := inSync(ctx, m.admin, at.topic); err != nil {
		return 0, 0, err
	}
	_, derr := m.admin.DeleteTopics(ctx, at.topic)
	return gap, elected, errors.Join(err, derr)
}

// placeTries is the maximum number of topics that place creates to find a suitable partition.
const placeTries = 20

// led is a partition with its leader.
type led struct {
	topic     string
	partition int32
	leader    int32
}

// place creates topics until one has a partition that is suitable for the fault. It returns the partition and the node
// for the fault.
func (m *meter) place(ctx context.Context, topic string, kind outage) (at led, victim int32, err error) {
	two := "2"
	for range placeTries {
		if _, err := m.admin.CreateTopic(ctx, 6, 3, map[string]*string{"min.insync.replicas": &two}, topic); err != nil {
			return at, 0, fmt.Errorf("create %s: %w", topic, err)
		}
		controller, err := m.controller(ctx)
		if err != nil {
			return at, 0, err
		}
		topics, err := inSync(ctx, m.admin, topic)
		if err != nil {
			return at, 0, err
		}
		for _, p := range topics[topic].Partitions.Sorted() {
			if victim, ok := kind.victim(p.Leader, controller, p.Replicas); ok {
				return led{topic, p.Partition, p.Leader}, victim, nil
			}
		}
		if _, err := m.admin.DeleteTopics(ctx, topic); err != nil {
			return at, 0, err
		}
		topic += "-"
	}
	return at, 0, fmt.Errorf("no partition fits %q", kind.name)
}

// controller returns the id of the controller, according to the brokers.
func (m *meter) controller(ctx context.Context) (int32, error) {
	meta, err := m.admin.BrokerMetadata(ctx)
	return meta.Controller, err
}

// load writes to a partition, injects the fault, and returns the longest pause around it, and the time until a new leader
// was reported.
func (m *meter) load(ctx context.Context, at led, victim *cluster.Node, kind outage) (gap, elected time.Duration, err error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(m.cluster.Seeds()...), kgo.DisableClientMetrics(), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.MetadataMinAge(clientAsks), kgo.MetadataMaxAge(clientRefresh), kgo.DisableIdempotentWrite(), kgo.MaxProduceRequestsInflightPerBroker(clientInFlight), kgo.RetryBackoffFn(func(int) time.Duration { return clientRetry }), kgo.RecordRetries(1<<30), kgo.AlwaysRetryEOF(), kgo.MaxBufferedRecords(1<<16),
		kgo.ProduceRequestTimeout(clientTimeout/2), kgo.RequestTimeoutOverhead(clientTimeout/2), kgo.DialTimeout(clientTimeout))
	if err != nil {
		return 0, 0, err
	}
	defer client.Close()
	loop := load.StartOpenLoop(ctx, client, at.topic, at.partition)
	defer loop.Stop()
	flows := func(since time.Time) error { // waits for an acknowledgement, and again after outageAfter
		if err := loop.Flows(ctx, since, outageMax); err != nil {
			return err
		}
		return loop.Flows(ctx, time.Now().Add(outageAfter), outageMax)
	}
	if err := flows(time.Now()); err != nil {
		return 0, 0, err
	}
	time.Sleep(time.Duration(m.random.Int64N(int64(300 * time.Millisecond)))) // at any phase of the session timeouts
	hurt := time.Now()
	named := make(chan time.Duration, 1)
	naming, stop := context.WithCancel(ctx)
	defer stop()
	if int(at.leader) == victim.ID {
		go func() { named <- m.named(naming, at, hurt) }()
	} else {
		named <- 0
	}
	if err := kind.hurt(victim); err != nil {
		return 0, 0, err
	}
	if err := flows(hurt); err != nil {
		return 0, 0, err
	}
	return loop.Pause(hurt), <-named, nil
}

// nameEvery is the time between two Metadata requests of named.
const nameEvery = 2 * time.Millisecond

// named waits until a node other than the leader reports a new leader, and returns the time since the fault.
func (m *meter) named(ctx context.Context, at led, since time.Time) time.Duration {
	other := m.cluster.Nodes[int(at.leader)%len(m.cluster.Nodes)] // ids begin at 1, so this is the next node
	client, err := kgo.NewClient(kgo.SeedBrokers(other.Kafka), kgo.DisableClientMetrics())
	if err != nil {
		return 0
	}
	defer client.Close()
	w := &load.Watcher{Target: &load.Target{Topics: []string{at.topic}}}
	for ctx.Err() == nil {
		if leader, ok := w.Leader(ctx, client, at.topic, at.partition); ok && leader >= 0 && leader != at.leader {
			return time.Since(since)
		}
		select {
		case <-ctx.Done():
		case <-time.After(nameEvery):
		}
	}
	return 0
}
