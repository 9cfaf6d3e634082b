package coordinatorapi

import (
	"context"
	"sync"
	"time"

	"millrace/broker/api/route"
	"millrace/broker/coordinator"
	"millrace/broker/coordinator/group"
	"millrace/broker/coordinator/recordlog"
	"millrace/broker/protocol/errcode"
	"millrace/broker/replica"
	"millrace/broker/request/view"
)

// coordinators runs the state machines of an internal topic: one for each of its partitions that this broker leads.
//
// Lock order: coordinators.mu, coordinator.Runner.mu, then the partition's.
type coordinators[M coordinator.Machine] struct {
	h     *Handlers
	topic string
	// options returns the options of a partition's Runner. The broker's clock, loaders and logger are added to them.
	options func(c *partitionCoordinator[M]) coordinator.Options[M]

	mu      sync.RWMutex // guards running
	running map[int32]*partitionCoordinator[M]
}

// partitionCoordinator runs the state machine of one partition.
type partitionCoordinator[M coordinator.Machine] struct {
	*coordinator.Runner[M]
	part *replica.Partition
}

func newCoordinators[M coordinator.Machine](h *Handlers, topic string, options func(*partitionCoordinator[M]) coordinator.Options[M]) *coordinators[M] {
	return &coordinators[M]{h: h, topic: topic, options: options, running: map[int32]*partitionCoordinator[M]{}}
}

// lead starts the coordinator of a partition. Its state is loaded in the background.
func (c *coordinators[M]) lead(p *replica.Partition) {
	s := &partitionCoordinator[M]{part: p}
	o := c.options(s)
	o.Now = c.h.now
	o.Go = func(load func()) { c.h.loaders.Go(func(context.Context) { load() }) }
	o.Logger = c.h.log.With("topic", p.Topic, "partition", p.Index)
	s.Runner = coordinator.New(recordlog.New(p, c.h.storage.CommitBatchBytes(), c.h.now), o)
	c.mu.Lock()
	if old := c.running[p.Index]; old != nil {
		old.Stop()
	}
	c.running[p.Index] = s
	c.mu.Unlock()
	s.Start()
}

// resign stops the coordinator of a partition.
func (c *coordinators[M]) resign(p *replica.Partition) {
	c.mu.Lock()
	s := c.running[p.Index]
	if s == nil || s.part != p { // p belongs to a deleted topic, s to a new one with the same name
		c.mu.Unlock()
		return
	}
	delete(c.running, p.Index)
	c.mu.Unlock()
	s.Stop()
}

// retire ends all coordinators before the broker shuts down.
func (c *coordinators[M]) retire() {
	for _, s := range c.all() {
		s.Retire()
	}
}

// tick runs the timers of all state machines.
func (c *coordinators[M]) tick() {
	for _, s := range c.all() {
		s.Tick()
	}
}

// all returns the current coordinators.
func (c *coordinators[M]) all() []*partitionCoordinator[M] {
	c.mu.RLock()
	defer c.mu.RUnlock()
	all := make([]*partitionCoordinator[M], 0, len(c.running))
	for _, s := range c.running {
		all = append(all, s)
	}
	return all
}

// of returns the coordinator of a partition, or nil.
func (c *coordinators[M]) of(partition int32) *partitionCoordinator[M] {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.running[partition]
}

// partitionFor returns the partition that keeps an id according to the newest metadata, or 0 if the topic does not exist.
func (c *coordinators[M]) partitionFor(id string) int32 {
	return route.PartitionFor(c.h.view.Image(), c.topic, id)
}

// coordinatorOf finds the coordinator of an id. If this broker has none, it returns the error code for the client.
func (c *coordinators[M]) coordinatorOf(id string) (*partitionCoordinator[M], int16) {
	if t := c.h.partitions.Topic(c.topic); t != nil {
		if s := c.of(group.PartitionFor(id, int32(len(t.Partitions())))); s != nil {
			return s, errcode.None
		}
	}
	return nil, errcode.NotCoordinator
}

// at runs f on the state machine of an id. If this broker does not coordinate the id, at first waits for newer metadata
// in the background, if there may be some. If the broker still does not coordinate it, or is loading its state, refuse
// gets the error code and f is not called.
func (c *coordinators[M]) at(id string, refuse func(code int16), f func(now time.Time, m M) coordinator.Effects) {
	c.atAgain(new(view.CatchUp), id, refuse, f)
}

func (c *coordinators[M]) atAgain(lag *view.CatchUp, id string, refuse func(code int16), f func(now time.Time, m M) coordinator.Effects) {
	s, code := c.coordinatorOf(id)
	if code == errcode.None {
		code = s.Run(f)
	}
	if code == errcode.NotCoordinator && c.later(lag, id, func() { c.atAgain(lag, id, refuse, f) }) {
		return
	}
	if code != errcode.None {
		refuse(code)
	}
}

// find passes the coordinator of an id to f. Like at, it first waits for newer metadata if this broker has none.
func (c *coordinators[M]) find(id string, refuse func(code int16), f func(s *partitionCoordinator[M])) {
	c.findAgain(new(view.CatchUp), id, refuse, f)
}

func (c *coordinators[M]) findAgain(lag *view.CatchUp, id string, refuse func(code int16), f func(s *partitionCoordinator[M])) {
	s, code := c.coordinatorOf(id)
	switch {
	case s != nil:
		f(s)
	case !c.later(lag, id, func() { c.findAgain(lag, id, refuse, f) }):
		refuse(code)
	}
}

// later calls again in the background with newer metadata, in which this broker may coordinate an id. It returns false if there is none to
// wait for.
func (c *coordinators[M]) later(lag *view.CatchUp, id string, again func()) bool {
	wait := c.h.view.Behind(lag, c.topic, [16]byte{}, c.partitionFor(id))
	if wait != nil {
		c.h.workers.Await(func(ctx context.Context) {
			wait(ctx)
			again()
		})
	}
	return wait != nil
}
