package main

import (
	"context"
	"strconv"
)

// followingProducer is an application with a client library, which follows the leaders.
var followingProducer = &application{partitions: 8, command: []string{"millrace", "bench", "--explain=false", "--idempotent", "--rate", "2400", "--drain", "60"}}

// rollingRestart restarts one node after the other, each when all are in sync. It achieves the rate of a producer at full speed meanwhile.
func rollingRestart(_ context.Context, c *comparison, p *contender) (work, error) {
	topic, srv := p.topic(), p.srv
	restartAll := func(ctx context.Context) error {
		for _, n := range srv.nodes {
			srv.ended += n.Child().CPU().Seconds()
			if _, err := n.Terminate(); err != nil && srv.millrace() { // a JVM exits with the code of the signal
				return err
			}
			if err := n.Start(ctx); err != nil {
				return err
			}
			for _, t := range []topicShape{{topic, p.row.partitions}, {topic + appSuffix, followingProducer.partitions}} {
				if err := srv.createTopic(ctx, t); err != nil { // the topic exists, so this only waits for its replicas
					return err
				}
			}
		}
		return nil
	}
	return func(ctx context.Context, t *trial) (*achievement, error) {
		rep, err := c.whileRunning(ctx, srv, []string{
			"millrace", "bench", "--explain=false", "--idempotent",
			"-b", srv.addr, "-t", topic, "-s", strconv.Itoa(recordLarge), "--stream", "-c", "2000", "--linger", "5", "-w", "0", "-d", "1h", "--drain", "60",
		}, func() error { return restartAll(ctx) })
		if err != nil {
			return nil, err
		}
		t.result.bookFailures(rep)
		t.acked += rep.Acked
		return &achievement{mb: rep.MBPerSec, check: func() error { return t.result.stored(ctx, srv, topic, rep) }}, nil
	}, nil
}
