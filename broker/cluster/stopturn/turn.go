package stopturn

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"millrace/raft"
	"millrace/raft/calls"
	"millrace/raft/transport"
)

const (
	callTimeout = 2 * time.Second
	retryPause  = 200 * time.Millisecond // on average
)

// turn is the state of one call of Await.
type turn struct {
	meta   *raft.Node
	self   int32
	intent atomic.Uint32
}

// Await returns when node self can stop without interrupting acks=all, when waiting cannot help, or when ctx ends. The
// node must stop afterwards, because the others no longer count on it. meta must be the metadata of a node of a cluster.
func Await(ctx context.Context, meta *raft.Node, self int32, log *slog.Logger) {
	t := &turn{meta: meta, self: self}
	t.intent.Store(uint32(waiting))
	defer t.intent.Store(uint32(going))
	method.Serve(meta, func(context.Context, transport.Identity, calls.None) ([]byte, error) {
		return []byte{byte(t.intent.Load())}, nil
	})
	for logged := ""; ; {
		why := t.try(ctx)
		if ctx.Err() != nil {
			log.Warn("stopping although the cluster needs this node: acks=all may be refused until nodes are back", "reason", logged)
			return
		}
		if why == "" {
			return
		}
		if why != logged {
			log.Info("not stopping yet: the cluster needs this node", "reason", why)
			logged = why
		}
		pause, cancel := context.WithTimeout(ctx, rand.N(2*retryPause))
		<-pause.Done()
		cancel()
	}
}

// try takes the turn and returns "", or returns why the node must stay. A node that must stay anyway announces nothing,
// so that it does not hold up the others.
func (t *turn) try(ctx context.Context) string {
	if why := t.check(ctx); why != "" {
		return why
	}
	t.intent.Store(uint32(going))
	why := t.check(ctx)
	if why != "" {
		t.intent.Store(uint32(waiting))
	}
	return why
}

// check returns why the node must stay, or "". It reads the metadata last, so that a node that has stopped and started
// again in the meantime is not taken to be in sync.
func (t *turn) check(ctx context.Context) string {
	c := cluster{self: t.self, others: t.askOthers(ctx)}
	replicas := t.meta.Image().Replicas
	for _, id := range t.meta.Voters() {
		if r := replicas[id]; r != nil {
			c.voters = append(c.voters, r.NodeID)
		}
	}
	if c.isEnding() {
		return ""
	}
	if c.needsVote() {
		return "the other voters are too few for a quorum"
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	img, err := t.meta.Latest(ctx)
	if err != nil {
		return "the metadata cannot be read"
	}
	if topic := c.neededBy(img); topic != nil {
		return fmt.Sprintf("topic %s has too few other in-sync replicas", topic.Name)
	}
	return ""
}

// askOthers returns the intent of each other node that responds.
func (t *turn) askOthers(ctx context.Context) map[int32]intent {
	nodes := maps.Clone(t.meta.Image().Brokers)
	delete(nodes, t.self)
	others, _ := calls.Each(maps.Keys(nodes), func(id int32) (intent, error) {
		switch response, err := method.Call(ctx, t.meta, id, calls.None{}); {
		case errors.Is(err, transport.ErrNoMethod):
			return staying, nil
		case bytes.Equal(response, []byte{byte(waiting)}):
			return waiting, nil
		default:
			return going, err
		}
	})
	return others
}
