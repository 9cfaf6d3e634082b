package engine

// indexInterval is the distance of index entries in bytes: the topic's setting, but
// at most 16,384 entries a segment, because the active one is part of every checkpoint.
func indexInterval(c *LogConfig) int64 {
	return max(int64(c.IndexIntervalBytes), c.SegmentBytes/16384)
}

// SizeBytes is the size of the log: its segments and what is only in the ring.
func (l *Log) SizeBytes() int64 {
	l.mu.Lock()
	n := l.unmoved
	l.mu.Unlock()
	return n + l.stable.Bytes()
}

// hasRecords reports whether the log has an offset above its start. It takes no lock.
func (l *Log) hasRecords() bool { return l.appendedEnd.Load() > l.logStart.Load() }

// SegmentInfo describes one segment.
type SegmentInfo struct {
	BaseOffset, NextOffset int64
	Generation             uint64
	Bytes                  int64
	Sealed                 bool
	MaxTimestamp           int64
	Path                   string
}

// Segments lists the log's segments, oldest first.
func (l *Log) Segments() []SegmentInfo {
	all := l.stable.View().Segments
	list := make([]SegmentInfo, len(all))
	for i, g := range all {
		list[i] = SegmentInfo{BaseOffset: g.Base, NextOffset: g.Next, Generation: g.Generation, Bytes: g.Bytes, Sealed: g.Sealed, MaxTimestamp: g.MaxTime, Path: g.Path()}
	}
	return list
}

// Corrupt reports a bad batch that a reader has found at an offset, and returns the error. That names the file with the batch. Corrupt may block.
func (l *Log) Corrupt(offset int64, reason error) error { return l.stable.Corrupt(offset, reason) }

// askForCheckpoint asks for a round that covers this log.
func (l *Log) askForCheckpoint() {
	l.stable.SetCheckpointDue()
	l.s.checkpointer.urgent.Store(true)
	l.s.pressure()
}
