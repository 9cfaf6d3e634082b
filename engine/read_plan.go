package engine

import "millrace/engine/internal/segments"

type (
	// WantedRead is the read of one log in a plan; see Shard.LoadKept.
	WantedRead = segments.Wanted
	// LoadedReads keeps the batches of a plan in memory until it is released.
	LoadedReads = segments.Loaded
)

// WantKept returns the part of a read in a plan. ok is false if the read would take nothing from kept files. It does not block.
func (l *Log) WantKept(r ReadRequest) (w WantedRead, ok bool) {
	l.mu.Lock()
	inRing, limit := l.tail.Find(r.Offset) >= 0, l.segmentLimit()
	l.mu.Unlock()
	w = WantedRead{List: l.stable, Offset: r.Offset, UpTo: r.UpTo, MaxBytes: r.MaxBytes}
	return w, !inRing && l.LocalStart() <= r.Offset && r.Offset < limit && l.stable.HasStubsAt(r.Offset)
}

// KeptRoom returns how many bytes of kept files a fetch should read now.
func (s *Shard) KeptRoom() int { return s.e.o.ReadMemory.Room() }

// LoadKept reads about so many bytes of kept files for some logs of the shard together, which takes far fewer requests than a read for
// each. It begins to read ahead as well. Each log must then be read with ReadRequest.Planned, up to its lowered WantedRead.UpTo. LoadKept
// blocks.
func (s *Shard) LoadKept(reads []WantedRead, bytes, ahead int) LoadedReads {
	return s.kept.files.Load(reads, bytes, ahead)
}
