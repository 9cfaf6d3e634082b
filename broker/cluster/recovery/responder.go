package recovery

import (
	"millrace/broker/replica"
	"millrace/engine"
	"millrace/engine/dirs"
)

// Respond returns a broker's Response to the questions of one call. partitions is nil until it has applied an image with its registration.
func Respond(d *dirs.Dirs, partitions *replica.Set, questions []Question) (resp Response) {
	if partitions != nil {
		resp.BrokerEpoch = partitions.BrokerEpoch()
	}
	for _, q := range questions {
		resp.Logs = append(resp.Logs, answer(d, partitions, q))
	}
	return resp
}

func answer(d *dirs.Dirs, partitions *replica.Set, q Question) Log {
	log := d.Log(q.Topic, q.Partition)
	if log == nil {
		return Log{Offline: d.Has(dirs.Key{Topic: q.Topic, Partition: q.Partition})}
	}
	var p *replica.Partition
	if partitions != nil {
		if t := partitions.TopicByID(q.Topic); t != nil {
			p = t.Partition(q.Partition)
		}
	}
	known, damage := replica.NoEpoch, []engine.Damage(nil)
	switch {
	case log.Quarantined() != "", p != nil && p.Stopped():
		return Log{}
	case !q.Confirms && log.AppendedEnd() == 0 && (p == nil || !p.Eligible()):
		return Log{} // a reassignment may have replaced the log that the asker's image has as eligible
	case p != nil:
		known, _ = p.LeaderEpoch() // comes first, because the log may change until the replica knows it
		damage = p.KnownDamage()
	}
	l := describe(log, p != nil && p.Eligible())
	l.LeaderEpoch = known
	l.SharedEpoch, l.SharedEnd = log.EndOffsetForEpoch(q.Epoch)
	l.endBefore(damage, q.End)
	return l
}

// describe counts unflushed records only in a log that is sure to have all acknowledged ones. The election of another log may end the
// eligibility of replicas that have flushed more, and a crash could then take the rest.
func describe(log *engine.Log, eligible bool) Log {
	end := log.AppendedEnd()
	if !eligible || log.InDoubt() {
		end = log.DurableEnd()
	}
	return Log{Intact: true, InDoubt: log.InDoubt(), Epoch: log.LastEpoch(), Start: log.LogStartOffset(), HighWatermark: min(log.HighWatermarkHint(), end), End: end}
}

// endBefore ends a log at damage above its high watermark that the candidate, which ends at candidateEnd, cannot heal. No follower
// would get past it, so this replica would hand the lead back.
func (l *Log) endBefore(damage []engine.Damage, candidateEnd int64) {
	for _, d := range damage {
		if d.From >= l.HighWatermark && d.To > candidateEnd {
			l.End = min(l.End, d.From)
		}
	}
}
