package engine

// Simulation makes an engine a step machine without goroutines, for simulations of whole brokers. The caller that opens
// it drives it, from one goroutine. Calls that block on the device drive it themselves until they are done.
type Simulation struct {
	Random     func([]byte) // fills with random bytes: ids and salts
	ChunkBytes int          // of one segment write; 0 is the real size
	// Stalled is called now and then while a blocking call makes no progress.
	Stalled func()
}

// OpenSimulated is Open of an engine that has no goroutines. Start does nothing.
func OpenSimulated(o Options, s Simulation) (*Engine, error) {
	o.manual, o.salt, o.chunkBytes, o.stalled, o.syncWorkers = true, s.Random, s.ChunkBytes, s.Stalled, 1
	return Open(o)
}

// Step does what the shards' drivers do. It reports whether there is more to come, now or when the device is done.
func (e *Engine) Step() (busy bool) {
	for _, s := range e.shards {
		s.Poll()
		s.mu.Lock()
		busy = busy || !s.commits.idle()
		s.mu.Unlock()
	}
	return busy && e.failed.Load() == nil
}

// StepBackground does one step of each background thread: segments, checkpoints, WAL files, kept files, the cache.
func (e *Engine) StepBackground() {
	for _, s := range e.shards {
		s.moves.step()
		s.checkpointer.step()
		s.kept.step()
		s.stepCache()
	}
	if !e.reclaimers.puncher.step() {
		e.reclaimers.moveOut.step()
	}
	e.reclaimers.scrubber.step()
}

// stepCache does what tendSlabs does for the cache, without its pauses.
func (s *Shard) stepCache() {
	if s.e.o.Cache.Bytes > 0 {
		s.shrinkCache()
		for s.growCache() {
			continue
		}
	}
}

// StepClock does what has a deadline: Marks, the names of caching logs, and the check of the disk's room.
func (e *Engine) StepClock() {
	for _, s := range e.shards {
		s.housekeep(e.now())
	}
	e.checkSpace()
	e.noteUnflushed()
}

// Abandon frees the resources of a simulated engine whose process has died.
func (e *Engine) Abandon() { e.release() }
