package engine

import (
	"slices"

	"millrace/engine/format"
)

// dropDuplicateLogs drops logs whose partition has a later log. That one was created after their Drop, but damage may have
// taken the record, and they would come back when the later log is dropped.
func (e *Engine) dropDuplicateLogs() {
	for _, s := range e.shards {
		for _, l := range e.logsOf(s) {
			if l.dropped || e.Log(l.topicID, l.partition) == l {
				continue
			}
			e.o.Warn("%s was dropped: its partition has a later log", l)
			l.dropWithoutRecord()
			e.report.Quarantined = slices.DeleteFunc(e.report.Quarantined, func(q QuarantinedLog) bool { return q.LogID == l.id })
		}
	}
}

// dropWithoutRecord brings a log to the state after a Drop record, for the next checkpoint. Only at the end of recovery.
func (l *Log) dropWithoutRecord() {
	l.stable.Lock()
	defer l.stable.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.changeHead(&logOp{kind: format.RecordDrop, lsn: l.s.durableLSN.Load()}) // no record of the log is above
	l.ops = nil
	l.stable.Drop()
	l.stable.Seq = l.seq
	l.stable.CheckpointDue.Store(true)
	l.s.checkpointer.urgent.Store(true)
}
