package server

import (
	"context"
	"log/slog"

	"millrace/broker"
	"millrace/engine"
	"millrace/tools/millrace/machine"
)

// startNode starts the broker that the options describe.
func startNode(ctx context.Context, p *plan, log *slog.Logger) (node, error) {
	if err := p.checkGuard(); err != nil {
		return nil, err
	}
	b, err := broker.Start(ctx, broker.Options{
		DataDir:    p.config.DataDir(),
		MoreDirs:   p.config.DataDirs()[1:],
		NodeID:     p.config.NodeID(),
		Listeners:  p.listeners,
		Advertised: p.advertised,
		Config:     p.config,
		Machine:    p.machine,
		Cache:      p.cache(machine.LimitMayBeHidden(), log),
		Cluster:    p.cluster,
		TierStore:  p.store,
		Logger:     log,
		Release:    p.release,
	})
	if err != nil {
		return nil, err // not a typed nil in an interface
	}
	p.setGuard(log)
	return b, nil
}

// cache lets the ring and the cache have a quarter of the memory together, as far as that is free. A size that was set for the ring
// is a limit for both, and a temporary broker stays small. So does one that may have a hidden limit, at which the kernel would kill it.
// A size that was set for the cache overrides all that, and the cache then also grows on a busy machine.
func (p *plan) cache(limitMayBeHidden bool, log *slog.Logger) engine.CacheOptions {
	spare, ring := machine.NewSpare(), p.sizes.RingBytes*int64(p.sizes.Shards)
	if bytes := p.config.CacheBytes(); bytes > 0 {
		if room := spare.ChosenMemory() - ring; room < bytes {
			log.Warn("the cache cannot reach --cache-bytes, because it leaves a quarter of the memory available, and at least 128 MiB; "+
				"raise the memory limit, or lower --ring-bytes", "cache_bytes", bytes, "room_bytes", max(room, 0))
		}
		return engine.CacheOptions{Bytes: bytes, Spare: spare.ChosenMemory, Idle: func() bool { return true }}
	}
	if p.config.RingBytes() != 0 || p.temporary {
		return engine.CacheOptions{}
	}
	if limitMayBeHidden {
		log.Info("only the ring holds records in memory, because a control group outside this container may have a memory limit; "+
			"for a cache, give the container a limit of its own, or set --cache-bytes", "ring_bytes", ring)
		return engine.CacheOptions{}
	}
	return engine.CacheOptions{Bytes: max(p.machine.MemoryBytes/4-ring, 0), Spare: spare.Memory, Idle: spare.Idle}
}
