package fetch

import (
	"context"
	"errors"

	"millrace/broker/errcode"
	"millrace/broker/replica"
	"millrace/broker/request"
	"millrace/broker/wire"
	"millrace/engine"
	"millrace/engine/disabledrules"
)

// missesMax is the number of partitions whose next batch does not fit into the rest of a response, after which the
// logs of the others are not searched for a smaller one.
const missesMax = 16

// read reads all partitions. enough reports whether the response can be sent now, cold that some records can only be read
// with mayBlock.
func (r *fetchRequest) read(mayBlock bool) (enough, cold bool) {
	r.spans, r.more, r.misses = r.spans[:0], false, 0
	r.downloads.Begin()
	left, total := int(r.h.MaxBytes), 0
	room := r.conn.Room()
	failed := false
	for i := range r.parts {
		p := &r.parts[i]
		if r.access.Rules != nil && i > 0 && p.may == Unknown && p.sameTopic(&r.parts[i-1].Place) {
			p.may = r.parts[i-1].may
		}
		n, err := r.readPart(p, min(left, room), total == 0, mayBlock)
		if errors.Is(err, engine.ErrWouldBlock) {
			return false, true
		}
		if err != nil {
			if p.out.ErrorCode = request.CodeOf(err); p.out.ErrorCode == errcode.UnknownServerError || isDamage(err) {
				r.env.Unreadable(err, "topic", p.part.Topic, "partition", p.part.Index, "offset", p.offset)
			}
			failed = true
		}
		if p.out.ErrorCode != 0 {
			p.out.PreferredReplica = r.sendBack(p)
		}
		failed = failed || p.out.ErrorCode != 0 || p.out.PreferredReplica >= 0
		if p.passed && min(left, room) < int(p.maxBytes) {
			if r.misses++; r.misses == missesMax {
				left = 0
			}
		}
		left -= n
		total += n
		for _, s := range r.spans[p.first:p.last] {
			if !s.Mapped {
				room -= len(s.Mem)
			}
		}
	}
	// A full response is sent even if it is below the client's min.bytes.
	full := total > 0 && r.more
	if r.starved = r.downloads.Waiting() && total == 0 && !failed && !r.expired; r.starved {
		return false, false
	}
	return failed || full || total >= int(r.h.MinBytes) || r.expired || r.h.MaxWaitMillis <= 0 || len(r.parts) == 0, false
}

func isDamage(err error) bool {
	_, is := errors.AsType[*engine.CorruptionError](err)
	return is
}

// readPart reads one partition into p.out and r.spans. It returns the number of bytes.
func (r *fetchRequest) readPart(p *visit, left int, minOne, mayBlock bool) (int, error) {
	p.out = wire.FetchResult{Partition: p.Partition, HighWatermark: -1, LastStableOffset: -1, LogStartOffset: -1, LeaderID: -1, PreferredReplica: -1}
	p.first, p.last, p.passed = len(r.spans), len(r.spans), false
	if found, err := r.findPart(p, mayBlock); !found {
		return 0, err
	}
	leads, err := r.checkReplica(p, mayBlock)
	if err != nil {
		return 0, err
	}
	upTo, err := r.readableEnd(p, leads)
	switch {
	case err != nil || p.out.PreferredReplica >= 0:
		return 0, err
	case p.offset >= upTo:
		// Not an error even if the client has read further: a new leader's high watermark may be behind that of the last
		// one (KIP-207).
		return 0, nil
	case left <= 0 && !minOne:
		r.more, p.passed = true, true
		return 0, nil
	}
	return r.readRecords(p, engine.ReadRequest{Offset: p.offset, UpTo: upTo, MaxBytes: min(left, int(p.maxBytes)), MinOne: minOne, MayBlock: mayBlock, MayMap: !r.client.Secure, Verified: true})
}

// findPart sets p.part, and reports whether the client may read it. If not, it returns an error or sets the error code in
// p.out.
func (r *fetchRequest) findPart(p *visit, mayBlock bool) (found bool, err error) {
	forbidden := r.forbidden(p)
	if !forbidden && p.part == nil {
		if code := r.resolve(p); code != errcode.None {
			if !mayBlock && r.catchUp(p) {
				return false, engine.ErrWouldBlock
			}
			p.out.ErrorCode = code
			return false, nil
		}
		forbidden = r.forbidden(p) // the topic may have been unknown at the first check
	}
	if forbidden {
		p.out.ErrorCode = errcode.TopicAuthorizationFailed
	}
	return !forbidden, nil
}

// checkReplica returns an error if this replica cannot serve the client's leader epoch or version.
func (r *fetchRequest) checkReplica(p *visit, mayBlock bool) (leads bool, err error) {
	part := p.part
	if leads, err = part.CheckReader(p.leaderEpoch); err == nil && !leads && r.version < 11 {
		err = replica.ErrNotLeader // the first version with reads from followers (KIP-392)
	}
	if err == nil {
		return leads, nil
	}
	if errors.Is(err, replica.ErrNotLeader) && r.handler.o.Partitions.Get(part.Topic, part.Index) != part {
		p.part = nil // deleted, perhaps created again
	}
	if !mayBlock && (errors.Is(err, replica.ErrNotLeader) || errors.Is(err, replica.ErrUnknownEpoch)) && r.catchUp(p) {
		return false, engine.ErrWouldBlock
	}
	return false, err
}

// readableEnd sets the offsets in p.out, and returns the offset up to which the client may read. If the client should read
// from another replica, it sets p.out.PreferredReplica.
func (r *fetchRequest) readableEnd(p *visit, leads bool) (upTo int64, err error) {
	if !leads && p.part.OutOfSync() {
		if p.out.PreferredReplica = r.sendBack(p); p.out.PreferredReplica >= 0 {
			return 0, nil
		}
	}
	log := p.part.Log()
	p.seenHW = p.part.HighWatermark()
	p.out.HighWatermark, p.out.LogStartOffset = p.seenHW, log.LogStartOffset()
	p.out.LastStableOffset = log.LastStableOffset(p.seenHW)
	switch end := log.AppendedEnd(); {
	case p.offset > end && (!leads || !r.env.LeaseValid()):
		return 0, replica.ErrNotAvailable // the leader may have the offset, and without a lease another broker may lead now
	case p.offset > end && !p.part.AwaitsCopy() || p.offset < p.out.LogStartOffset:
		return 0, engine.ErrOffsetOutOfRange
	}
	if leads && r.rack != "" {
		p.out.PreferredReplica = r.env.Nearest(p.part, r.rack, r.client.Listener, p.offset)
	}
	if r.h.Isolation == 1 {
		return p.out.LastStableOffset, nil
	}
	return p.seenHW, nil
}

// readRecords appends the records of a partition to r.spans. It returns the number of bytes.
func (r *fetchRequest) readRecords(p *visit, q engine.ReadRequest) (int, error) {
	spans, found, downloading, err := r.readTiers(p, q)
	if err != nil || downloading {
		return 0, err
	}
	more := found.NextOffset < q.UpTo
	r.spans, r.more = spans, r.more || more
	p.last, p.passed = len(spans), found.Bytes == 0 && !q.MinOne && more
	p.out.RecordBytes = found.Bytes
	for _, a := range found.Aborted {
		p.out.Aborted = append(p.out.Aborted, wire.AbortedTxn{ProducerID: a.ProducerID, FirstOffset: a.FirstOffset})
	}
	return found.Bytes, nil
}

// forbidden reports whether the client may not read a partition. The partitions of a fetch session are checked for each
// request. Requests that claim to come from a broker are refused, because brokers do not replicate with Fetch.
func (r *fetchRequest) forbidden(p *visit) bool {
	switch {
	case r.access.Rules == nil, disabledrules.TrustedSessions && r.session != nil && !r.full:
		return false
	case r.follower:
		return true
	case p.may == Unknown:
		p.may = r.conn.MayRead(r.handler.o.Partitions.Find(p.Topic, p.TopicID), p.Topic, r.version >= 13)
	}
	return p.may == Denied
}

// catchUp reports whether the refusal of a partition may be due to old metadata. If so, readCold waits for newer metadata
// before it reads.
func (r *fetchRequest) catchUp(p *visit) bool {
	r.behind = r.env.Behind(&r.lag, p.Topic, p.TopicID, p.Partition)
	return r.behind != nil
}

// readCold reads on a worker, where reads may block.
func (r *fetchRequest) readCold(ctx context.Context) {
	if wait := r.behind; wait != nil {
		r.behind = nil
		r.handler.o.Workers.Waiting(ctx, func() { wait(ctx) })
	}
	r.read(true)
	r.ready = true // the response is sent, however little it has, unless it waits for a download
}

// resolve sets p.part to the partition, or returns the error code.
func (r *fetchRequest) resolve(p *visit) int16 {
	t := r.handler.o.Partitions.Topic(p.Topic)
	if r.version >= 13 {
		t = r.handler.o.Partitions.TopicByID(p.TopicID)
	}
	if t != nil {
		p.part = t.Partition(p.Partition)
	}
	if p.part == nil {
		return r.env.Absent(p.Topic, p.TopicID, r.version >= 13, p.Partition)
	}
	return 0
}

// readTiers reads a partition from its log or the store; see remote.Wait.
func (r *fetchRequest) readTiers(p *visit, q engine.ReadRequest) (spans []engine.Span, found replica.Records, downloading bool, err error) {
	if spans, found, downloading, err = r.downloads.Read(p.part, &p.download, q, r.h.Isolation == 1, r.spans); downloading {
		r.downloads.WaitUntil(r.handler.o.Clock.Now().Add(r.handler.o.Config.RemoteFetchMaxWait()))
	}
	return spans, found, downloading, err
}
