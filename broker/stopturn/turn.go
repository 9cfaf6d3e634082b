package stopturn

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"millrace/raft"
	"millrace/raft/transport"
)

// method of the cluster port asks a node for its intent. The response is one byte.
const method = raft.FirstFreeMethod + 24

const (
	callTimeout = 2 * time.Second
	retryPause  = 200 * time.Millisecond // on average
)

// intent is what a node is about to do. The values are sent between nodes.
type intent byte

const (
	staying intent = 0
	waiting intent = 1 // it was asked to stop and serves until its turn
	going   intent = 2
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
	meta.Port().Serve(method, func(context.Context, transport.Identity, []byte) ([]byte, error) {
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
	why := ""
	img.EachTopic(func(topic *raft.Topic) bool {
		for _, p := range topic.Partitions.All() {
			if c.needsReplica(p, img.MinISR(topic, p)) {
				why = fmt.Sprintf("topic %s has too few other in-sync replicas", topic.Name)
				break
			}
		}
		return why == ""
	})
	return why
}

// askOthers returns the intent of each other node that responds.
func (t *turn) askOthers(ctx context.Context) map[int32]intent {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	var mu sync.Mutex // guards others
	others := map[int32]intent{}
	var asking sync.WaitGroup
	for id := range t.meta.Image().Brokers {
		to, known := t.meta.Target(id)
		if id == t.self || !known {
			continue
		}
		asking.Go(func() {
			response, err := t.meta.Port().Call(ctx, to, method, nil)
			mu.Lock()
			defer mu.Unlock()
			switch {
			case errors.Is(err, transport.ErrNoMethod):
				others[id] = staying
			case err != nil:
			case bytes.Equal(response, []byte{byte(waiting)}):
				others[id] = waiting
			default:
				others[id] = going
			}
		})
	}
	asking.Wait()
	return others
}
