package compare

import (
	"slices"
	"sync/atomic"
	"time"

	"millrace/broker/replica"
	"millrace/engine"
	"millrace/engine/dirs"
	"millrace/raft"
)

// Responder describes the logs of one broker to elected replicas.
type Responder struct {
	NodeID  int32
	Replica func(topic raft.UUID, partition int32) Replica

	before atomic.Pointer[unregistered]
	epoch  atomic.Int64
}

// Replica is what a broker has of a partition.
type Replica struct {
	// Log is nil for a replica that is missing, stopped or offline.
	Log     *engine.Log
	Damage  []engine.Damage
	Offline bool
	// Newcomer is that of replica.Partition.Newcomer. A reassignment may have deleted an earlier log, which was eligible.
	Newcomer bool
}

// Find is Responder.Replica for a broker's directories and partitions. The partitions are nil until it has applied its first image.
func Find(d *dirs.Dirs, partitions *replica.Set, topic raft.UUID, partition int32) Replica {
	log := d.Log(topic, partition)
	if log == nil {
		return Replica{Offline: d.Has(dirs.Key{Topic: topic, Partition: partition})}
	}
	if partitions == nil {
		return Replica{Log: log}
	}
	var p *replica.Partition
	if t := partitions.TopicByID(topic); t != nil {
		p = t.Partition(partition)
	}
	switch {
	case p == nil: // a new log exists before its Partition
		return Replica{Log: log, Newcomer: log.AppendedEnd() == 0}
	case p.Stopped():
		return Replica{}
	}
	return Replica{Log: log, Damage: p.KnownDamage(), Newcomer: p.Newcomer()}
}

// unregistered is what the metadata had about this broker before the registration of this process.
type unregistered struct {
	img  *raft.Image
	at   time.Duration
	lost map[dirs.Key]bool
}

// Registering records in which partitions this broker is eligible before its registration changes that. The image must have every
// command that was committed at the given time, which is a reading of the clock of Respond.
func (r *Responder) Registering(img *raft.Image, at time.Duration, cmd *raft.RegisterBrokerV2) {
	if known := img.Broker(r.NodeID); known == nil || known.DirectoryID != cmd.DirectoryID {
		return // any of its replicas may lack records
	}
	before := &unregistered{img, at, map[dirs.Key]bool{}}
	for _, t := range cmd.Damaged {
		for _, index := range t.Partitions {
			before.lost[dirs.Key{Topic: t.TopicID, Partition: index}] = true
		}
	}
	r.before.Store(before)
}

// Registered records the broker epoch of this process.
func (r *Responder) Registered(epoch int64) { r.epoch.Store(epoch) }

// Respond returns the Response to the questions of one call.
func (r *Responder) Respond(questions []Question, now time.Duration) Response {
	resp, before := Response{Logs: make([]Log, len(questions)), BrokerEpoch: r.epoch.Load()}, r.before.Load()
	if before != nil {
		resp.Age = now - before.at
	}
	for i, q := range questions {
		own := r.Replica(q.Topic, q.Partition)
		log := own.Log
		// An empty newcomer counts as missing, because the image of the elected replica may still have the earlier log as eligible.
		if log == nil || log.Quarantined() != "" || own.Newcomer && log.AppendedEnd() == 0 {
			resp.Logs[i].Offline = own.Offline
			continue
		}
		l := &resp.Logs[i]
		*l = describe(log)
		l.SharedEpoch, l.SharedEnd = log.EndOffsetForEpoch(q.Epoch)
		l.endBefore(own.Damage, q.End)
		l.WasEligible = before != nil && !own.Newcomer && eligible(before.img.TopicByID(q.Topic).Partition(q.Partition), r.NodeID) &&
			!before.lost[dirs.Key{Topic: q.Topic, Partition: q.Partition}]
	}
	return resp
}

func describe(log *engine.Log) Log {
	end := log.AppendedEnd()
	return Log{Intact: true, InDoubt: log.InDoubt(), Epoch: log.LastEpoch(), Start: log.LogStartOffset(), HighWatermark: min(log.HighWatermarkHint(), end), End: end}
}

func eligible(p *raft.Partition, node int32) bool {
	return p != nil && (slices.Contains(p.ISR, node) || slices.Contains(p.ELR, node))
}

// endBefore ends a log at damage above its high watermark that the elected replica, which ends at electedEnd, cannot heal. No follower
// would get past it, so this replica would hand the lead back.
func (l *Log) endBefore(damage []engine.Damage, electedEnd int64) {
	for _, d := range damage {
		if d.From >= l.HighWatermark && d.To > electedEnd {
			l.End = min(l.End, d.From)
		}
	}
}
