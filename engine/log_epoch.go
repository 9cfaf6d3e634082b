package engine

import "millrace/engine/format"

// EpochAt is the leader epoch in which the record at offset was written, -1 if it is unknown.
func (l *Log) EpochAt(offset int64) int32 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if e, ok := l.epochs.EpochAt(offset); ok {
		return e
	}
	return -1
}

// LastEpoch is the leader epoch of the newest batch, or the newest one that was begun since; -1 if there is none.
func (l *Log) LastEpoch() int32 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.newestEpoch()
}

// RaiseEpoch makes LeaderEpoch return at least epoch, also after a restart. Unlike BeginEpoch it claims no offset for that epoch.
// It is stored as a truncation at the end of the log, and so removes the epochs that begin there. It blocks, and the caller must not
// append meanwhile.
func (l *Log) RaiseEpoch(epoch int32) error {
	op := logOp{kind: format.RecordTruncate, base: l.AppendedEnd(), epoch: epoch}
	return l.change(op, func() (bool, error) { return epoch > l.leaderEpoch.Load(), nil })
}
