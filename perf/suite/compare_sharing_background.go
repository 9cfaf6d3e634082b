package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/internal/testkit/process"
)

// The neighbours in this file are the broker's own work on records that are only on the disk.

// compaction compacts a partition of which less than half remains. It achieves the partition's size.
func compaction(ctx context.Context, c *comparison, p *contender) (work, error) {
	const suffix, valueBytes = "-keyed", 4000
	if err := p.addSideTopic(ctx, suffix, 1); err != nil {
		return nil, err
	}
	topic := &keyedTopic{srv: p.srv, name: p.topic() + suffix, valueBytes: valueBytes, records: int64(c.backlogBytes() / 3 / valueBytes)}
	if err := topic.connect(kgo.NoCompression()); err != nil {
		return nil, err
	}
	full, err := topic.fillClosedSegment(ctx, c.suite, int(topic.records/2)+1)
	if topic.client.Close(); err != nil {
		return nil, err
	}
	return func(ctx context.Context, _ *trial) (*achievement, error) {
		if err := topic.connect(kgo.NoCompression()); err != nil {
			return nil, err
		}
		defer topic.client.Close()
		began := time.Now()
		if err := topic.set(ctx, "cleanup.policy", "compact"); err != nil {
			return nil, err
		}
		err := eventually(ctx, func() error { return topic.hasShrunk(ctx, full, 2) })
		return &achievement{mb: perSecond(float64(full), began), check: func() error { return topic.checkCompacted(ctx) }}, err
	}, c.makeCold(ctx, p.srv)
}

// verification runs `cluster verify` until it is complete or the window ends. It achieves what the broker reads from the device.
func verification(ctx context.Context, c *comparison, p *contender) (work, error) {
	topics, err := c.oldTopics(ctx, p, 1)
	node := p.srv.nodes[0]
	verify := func(ctx context.Context, arg string) error {
		_, err := process.Output(ctx, node.Binary, "cluster", "verify", "--admin-addr", node.Admin, "--interval", "100ms", arg)
		return err
	}
	return func(ctx context.Context, t *trial) (*achievement, error) {
		window, cancel := context.WithTimeout(ctx, t.window)
		defer cancel()
		began, before := time.Now(), t.srv.bytesRead()
		err := verify(window, topics[0])
		done := &achievement{mb: perSecond(t.srv.bytesRead()-before, began)}
		if err != nil && window.Err() != nil {
			done.check, err = func() error { return verify(ctx, "--cancel") }, nil
		}
		return done, err
	}, err
}

// uploads turns tiering on for a topic, and lasts until the store has its records.
func uploads(ctx context.Context, c *comparison, p *contender) (work, error) {
	bytes, err := c.writeBacklog(ctx, p, p.topic(), c.backlogBytes()/2)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, t *trial) (*achievement, error) {
		obs, err := t.srv.observer()
		if err != nil {
			return nil, err
		}
		defer obs.close()
		store := &c.tiering.store
		began, before := time.Now(), store.received.Load()
		if err := setTopic(ctx, obs.client, t.topic(), "remote.storage.enable", "true"); err != nil {
			return nil, err
		}
		err = eventually(ctx, func() error {
			if got := float64(store.received.Load() - before); got < 0.99*bytes {
				return fmt.Errorf("%.0f of %.0f bytes were uploaded", got, bytes)
			}
			return nil
		})
		return &achievement{mb: perSecond(bytes, began)}, err
	}, c.makeCold(ctx, p.srv)
}

// catchingUp starts a node that has missed a backlog, and lasts until the node is in sync.
func catchingUp(ctx context.Context, c *comparison, p *contender) (work, error) {
	srv, topics := p.srv, []string{p.topic(), p.topic() + appSuffix}
	follower := srv.nodes[len(srv.nodes)-1]
	await := func(want func(*topicState) string) error {
		obs, err := srv.observer()
		if err != nil {
			return err
		}
		defer obs.close()
		for _, topic := range topics {
			if _, err := obs.await(ctx, topic, catchUpMax, want); err != nil {
				return err
			}
		}
		return nil
	}
	srv.lead = 0
	if _, err := follower.Terminate(); err != nil && srv.millrace() { // a JVM exits with the code of the signal
		return nil, err
	}
	if err := await(ledWithout(follower.ID)); err != nil {
		return nil, err
	}
	bytes, err := c.writeBacklog(ctx, p, p.topic(), c.backlogBytes())
	if err != nil {
		return nil, err
	}
	if err := errors.Join(c.makeCold(ctx, srv), await(inSync(clusterNodes-1))); err != nil {
		return nil, err
	}
	return func(ctx context.Context, t *trial) (*achievement, error) {
		if err := follower.Start(ctx); err != nil {
			return nil, err
		}
		began := time.Now()
		err := await(inSync(clusterNodes))
		return &achievement{mb: perSecond(bytes, began)}, err
	}, nil
}
