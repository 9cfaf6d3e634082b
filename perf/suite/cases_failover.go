package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// faultNames has what the page calls the faults of `chaos -failover`.
var faultNames = map[string]string{
	"kill the leader": "The leader is killed", "kill a follower": "A follower is killed",
	"kill the leader, which is controller": "The leader is killed and is also the active controller",
	"pause the leader":                     "The leader is frozen with SIGSTOP", "stop the leader in an orderly way": "The leader shuts down gracefully",
}

// measurePauses measures how long acknowledgements pause at each kind of fault.
func measurePauses(ctx context.Context, c *comparison) error {
	all, err := c.outages(ctx, c.rounds())
	for _, o := range all {
		if o.Failures > 0 {
			return fmt.Errorf("%s: no acknowledgement came again in %d cases", o.Name, o.Failures)
		}
		if len(o.Gaps) > 0 {
			name := cmp.Or(faultNames[o.Name], o.Name)
			c.add(name, "ms (median pause)", o.Median)
			c.add(name, "ms (longest pause)", o.Worst)
		}
	}
	return err
}

// topicPartitionsMax is the largest number of partitions that one request creates.
const topicPartitionsMax = 10_000

// measureLargeFailover kills and restarts a node of a cluster with many partitions, and then the active controller.
func measureLargeFailover(ctx context.Context, c *comparison) error {
	logs := make([]leaderships, clusterNodes)
	srv, err := c.serveWith(ctx, sysD2x3, defaultSizes, func(srv *server) error {
		for i, n := range srv.nodes {
			n.Args, n.Watch = append(n.Args, "--log-level", "info"), logs[i].read
		}
		return nil
	})
	if err != nil {
		return err
	}
	defer srv.close()
	partitions, topics := cmp.Or(c.plan.partitions, 100_000), 0
	for left := partitions; left > 0; left, topics = left-topicPartitionsMax, topics+1 {
		if err := c.writeToEach(ctx, srv, topicShape{"many-" + strconv.Itoa(topics), min(left, topicPartitionsMax)}); err != nil {
			return err
		}
	}
	obs, err := srv.observer()
	if err != nil {
		return err
	}
	defer obs.close()
	for distance, victim := range slices.Backward([]string{"the active controller", "a node"}) {
		controller, err := obs.controller(ctx)
		if err != nil {
			return err
		}
		name := fmt.Sprintf("%s partitions, %s is killed: ", grouped(float64(partitions)), victim)
		if err := c.killAndRestart(ctx, name, srv, (srv.index(controller)+distance)%clusterNodes, logs, partitions/clusterNodes-topics); err != nil {
			return err
		}
	}
	return nil
}

// writeToEach creates a topic and writes a record to each of its partitions.
func (c *comparison) writeToEach(ctx context.Context, srv *server, t topicShape) error {
	if err := c.command(ctx, srv, fmt.Sprintf("topic create %s -p %d -r %d", t.name, t.partitions, len(srv.nodes)), nil); err != nil {
		return err
	}
	client, err := kgo.NewClient(append(srv.seeds(), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(replicaPoll),
		kgo.RecordDeliveryTimeout(inSyncTimeout), kgo.UnknownTopicRetries(-1))...)
	if err != nil {
		return err
	}
	defer client.Close()
	var records []*kgo.Record
	for p := range int32(t.partitions) {
		records = append(records, &kgo.Record{Topic: t.name, Partition: p, Value: []byte("x")})
	}
	return client.ProduceSync(ctx, records...).FirstErr()
}

// killAndRestart measures the loss and the return of the node with the index victim, which leads at least share partitions.
func (c *comparison) killAndRestart(ctx context.Context, name string, srv *server, victim int, logs []leaderships, share int) error {
	await := func(began time.Time, of func(node int) bool) (took float64, err error) {
		err = eventually(ctx, func() error {
			sum := 0
			for i := range logs {
				if count, last := logs[i].taken(); of(i) {
					sum, took = sum+count, max(took, last.Sub(began).Seconds())
				}
			}
			if sum < share {
				return fmt.Errorf("%d of %d partitions have a new leader", sum, share)
			}
			return nil
		})
		return took, err
	}
	for i := range logs {
		logs[i].reset()
	}
	n, began := srv.nodes[victim], time.Now()
	n.Child().Kill()
	took, err := await(began, func(i int) bool { return i != victim })
	if err != nil {
		return err
	}
	c.add(name+"new leaders accept records", "s", took)
	began = time.Now()
	if err := n.Launch(); err != nil {
		return err
	}
	if err := eventually(ctx, func() error { _, err := n.Get("/readyz", time.Second); return err }); err != nil {
		return errors.Join(err, srv.nodes.Alive())
	}
	c.add(name+"after its restart it is in sync", "s", time.Since(began).Seconds())
	if took, err = await(began, func(i int) bool { return i == victim }); err != nil {
		return err
	}
	c.add(name+"it leads again", "s", took)
	sleep(ctx, 2*time.Second) // for the leaderships beyond share
	return nil
}

// leaderships counts the partitions that a node has begun to lead, according to its log. It is safe for concurrent use.
type leaderships struct {
	mu    sync.Mutex
	count int
	last  time.Time
}

var partitionsLogged = regexp.MustCompile(` partitions=(\d+)`)

func (l *leaderships) read(line string) {
	_, rest, _ := strings.Cut(line, "new leaderships in service")
	if m := partitionsLogged.FindStringSubmatch(rest); m != nil {
		n, _ := strconv.Atoi(m[1]) // these are digits
		l.mu.Lock()
		defer l.mu.Unlock()
		l.count, l.last = l.count+n, time.Now()
	}
}

func (l *leaderships) taken() (count int, last time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.count, l.last
}

func (l *leaderships) reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.count = 0
}
