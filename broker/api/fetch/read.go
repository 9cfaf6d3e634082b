package fetch

import (
	"context"
	"errors"

	"millrace/broker/protocol/errcode"
	"millrace/broker/protocol/wire"
	"millrace/broker/replica"
	"millrace/broker/request"
	"millrace/engine"
)

// missesMax is the number of partitions whose next batch does not fit into the rest of a response, after which the
// logs of the others are not searched for a smaller one.
const missesMax = 16

// read reads the partitions that are not settled. enough reports whether the response can be sent now, cold that some records can
// only be read with mayBlock.
func (r *fetchRequest) read(mayBlock bool) (enough, cold bool) {
	r.borrowSpans()
	r.more, r.misses, r.cramped = false, 0, false
	r.downloads.Begin()
	left, room, total := int(r.h.MaxBytes), r.conn.Room(), 0
	failed := false
	fullAt := len(r.parts)
	if mayBlock {
		var plan replica.ReadPlan
		defer plan.Release()
		fullAt = r.plan(&plan, left, room)
	}
	ahead := aheadOf{r: r, active: mayBlock}
	defer ahead.stop()
	for i := range r.parts {
		p := r.inTurn(i)
		if p.settled {
			continue
		}
		if r.inheritPermission(i); i >= fullAt {
			left = 0
		}
		byPlan := p.planned || i >= fullAt
		ahead.before(i)
		n, err := r.readPart(p, min(left, room), total == 0, mayBlock)
		if errors.Is(err, engine.ErrWouldBlock) {
			return false, true
		}
		failed = r.noteFailure(p, err) || failed
		if p.more && total > 0 && r.noteShortage(p, left, room) {
			left = 0
		}
		if byPlan && p.more && n == 0 {
			p.keepsTurn, r.cramped = true, true
		}
		r.more = r.more || p.more
		left -= n
		total += n
		ahead.after(i, n, left)
		for _, s := range r.spans[p.first:p.last] {
			if !s.Budgeted {
				room -= len(s.Mem)
			}
		}
	}
	// A full response is sent even if it is below the client's min.bytes.
	full := total > 0 && r.more
	if r.starved = r.downloads.Waiting() && total == 0 && !failed && !r.expired; r.starved {
		return false, false
	}
	empty := len(r.parts) == 0 && (r.session == nil || len(r.session.entries) == 0)
	return failed || full || total >= int(r.h.MinBytes) || r.expired || r.h.MaxWaitMillis <= 0 || empty, false
}

// inheritPermission gives the partition of a turn the permission of the one before it, if they are in the same topic.
func (r *fetchRequest) inheritPermission(turn int) {
	if r.terms.access.Rules == nil || turn == 0 {
		return
	}
	if p, last := r.inTurn(turn), r.inTurn(turn-1); p.may == request.PermissionUnknown && p.sameTopic(&last.Place) {
		p.may = last.may
	}
}

// noteFailure puts the error of a read into p.out. It reports whether the client must act on the result, and so must not wait.
func (r *fetchRequest) noteFailure(p *visit, err error) bool {
	if err != nil {
		if p.out.ErrorCode = request.CodeOf(err); p.out.ErrorCode == errcode.UnknownServerError || isDamage(err) {
			r.env.Unreadable(err, "topic", p.part.Topic, "partition", p.part.Index, "offset", p.offset)
		}
	}
	if p.out.ErrorCode != 0 {
		p.out.PreferredReplica = r.sendBack(p)
	}
	return p.out.ErrorCode != 0 || p.out.PreferredReplica >= 0
}

// noteShortage records that a partition has records left, and that others were served before it. left and room are what remained
// of the client's limit and of the broker's. It reports whether the response counts as full.
func (r *fetchRequest) noteShortage(p *visit, left, room int) (full bool) {
	none, tight := p.out.RecordBytes == 0, min(left, room) < int(p.maxBytes)
	p.keepsTurn = none || tight
	r.cramped = r.cramped || tight && room < left
	if none && tight {
		r.misses++
	}
	return r.misses >= missesMax
}

func isDamage(err error) bool {
	_, is := errors.AsType[*engine.CorruptionError](err)
	return is
}

// readPart reads one partition into p.out and r.spans. It returns the number of bytes.
func (r *fetchRequest) readPart(p *visit, left int, minOne, mayBlock bool) (int, error) {
	planned := p.planned
	p.first, p.last = len(r.spans), len(r.spans)
	p.more, p.keepsTurn, p.registered, p.planned = false, false, false, false
	upTo, readable, err := r.beginPart(p, mayBlock)
	switch {
	case !readable:
		return 0, err
	case p.offset >= upTo:
		// Not an error even if the client has read further: a new leader's high watermark may be behind that of the last
		// one (KIP-207).
		p.settled = r.settles(p)
		return 0, nil
	case left <= 0 && !minOne:
		p.more = true
		return 0, nil
	}
	q := engine.ReadRequest{Offset: p.offset, UpTo: upTo, MaxBytes: min(left, int(p.maxBytes)), MinOne: minOne, MayBlock: mayBlock, Planned: planned, Verified: true}
	if planned {
		q.UpTo = min(upTo, p.plannedEnd)
	}
	return r.readRecords(p, q, upTo)
}

// beginPart sets p.out without records. It reports whether the client may read the partition here, and up to which offset.
func (r *fetchRequest) beginPart(p *visit, mayBlock bool) (upTo int64, readable bool, err error) {
	p.out = wire.FetchResult{Partition: p.Partition, HighWatermark: -1, LastStableOffset: -1, LogStartOffset: -1, LeaderID: -1, PreferredReplica: -1}
	if found, err := r.findPart(p, mayBlock); !found {
		return 0, false, err
	}
	if err := r.checkReplica(p, mayBlock); err != nil {
		return 0, false, err
	}
	upTo, err = r.readableEnd(p)
	return upTo, err == nil && p.out.PreferredReplica < 0, err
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

// checkReplica sets p.seen. It returns an error if this replica cannot serve the client's leader epoch or version.
func (r *fetchRequest) checkReplica(p *visit, mayBlock bool) (err error) {
	part := p.part
	if p.seen, err = part.BeginRead(p.leaderEpoch); err == nil && !p.seen.Leads && r.terms.version < 11 {
		err = replica.ErrNotLeader // the first version with reads from followers (KIP-392)
	}
	if err == nil {
		return nil
	}
	if errors.Is(err, replica.ErrNotLeader) && r.handler.o.Partitions.Get(part.Topic, part.Index) != part {
		p.part = nil // deleted, perhaps created again
	}
	if !mayBlock && (errors.Is(err, replica.ErrNotLeader) || errors.Is(err, replica.ErrUnknownEpoch)) && r.catchUp(p) {
		return engine.ErrWouldBlock
	}
	return err
}

// readableEnd sets the offsets in p.out, and returns the offset up to which the client may read. If the client should read
// from another replica, it sets p.out.PreferredReplica.
func (r *fetchRequest) readableEnd(p *visit) (upTo int64, err error) {
	leads := p.seen.Leads
	if !leads && p.seen.OutOfSync {
		if p.out.PreferredReplica = r.sendBack(p); p.out.PreferredReplica >= 0 {
			return 0, nil
		}
	}
	log := p.part.Log()
	p.out.HighWatermark, p.out.LogStartOffset = p.seen.HighWatermark, log.LogStartOffset()
	p.out.LastStableOffset = max(p.seen.LastStableOffset, p.out.LogStartOffset)
	switch end := log.AppendedEnd(); {
	case p.offset > end && (!leads || !r.env.LeaseValid()):
		return 0, replica.ErrNotAvailable // the leader may have the offset, and without a lease another broker may lead now
	case p.offset > end && !p.part.AwaitsCopy() || p.offset < p.out.LogStartOffset:
		return 0, engine.ErrOffsetOutOfRange
	}
	if leads && r.terms.rack != "" {
		p.inSyncHave = p.part.InSyncHave(p.offset) // first, because a follower may catch up between the two calls
		p.out.PreferredReplica = r.env.Nearest(p.part, r.terms.rack, r.client.Listener, p.offset)
	}
	if r.terms.isolation == 1 {
		return p.out.LastStableOffset, nil
	}
	return p.out.HighWatermark, nil
}

// readRecords appends the records of a partition to r.spans. end is where those end that the client may read. It returns the number
// of bytes.
func (r *fetchRequest) readRecords(p *visit, q engine.ReadRequest, end int64) (int, error) {
	spans, found, downloading, err := r.readTiers(p, q)
	if err != nil || downloading {
		return 0, err
	}
	r.spans, p.last, p.more = spans, len(spans), found.NextOffset < end
	if found.Bytes > 0 { // the first partition with records takes the wait of the plan
		found.Held, r.held = found.Held+r.held, 0
	}
	p.out.RecordBytes, p.found = found.Bytes, found
	for _, a := range found.Aborted {
		p.out.Aborted = append(p.out.Aborted, wire.AbortedTxn{ProducerID: a.ProducerID, FirstOffset: a.FirstOffset})
	}
	return found.Bytes, nil
}

// forbidden reports whether the client may not read a partition. The partitions of a session are checked again when the
// terms change. Requests that claim to come from a broker are refused, because brokers do not replicate with Fetch.
func (r *fetchRequest) forbidden(p *visit) bool {
	switch {
	case r.terms.access.Rules == nil:
		return false
	case r.terms.follower:
		return true
	case p.may == request.PermissionUnknown:
		p.may = r.conn.MayRead(r.handler.o.Partitions.Find(p.Topic, p.TopicID), p.Topic, r.terms.version >= 13)
	}
	return p.may == request.PermissionDenied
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
	if p.part = r.lookUp(p); p.part == nil {
		return r.env.Absent(p.Topic, p.TopicID, r.terms.version >= 13, p.Partition)
	}
	return 0
}

// lookUp returns the partition that the client has named, or nil if this broker lacks it.
func (r *fetchRequest) lookUp(p *visit) *replica.Partition {
	t := r.handler.o.Partitions.Topic(p.Topic)
	if r.terms.version >= 13 {
		t = r.handler.o.Partitions.TopicByID(p.TopicID)
	}
	if t == nil {
		return nil
	}
	return t.Partition(p.Partition)
}

// readTiers reads a partition from its log or the store; see remote.Wait.
func (r *fetchRequest) readTiers(p *visit, q engine.ReadRequest) (spans []engine.Span, found replica.Records, downloading bool, err error) {
	if spans, found, downloading, err = r.downloads.Read(p.part, &p.download, q, r.terms.isolation == 1, r.spans); downloading {
		r.downloads.WaitUntil(r.handler.o.Clock.Now().Add(r.handler.o.Config.RemoteFetchMaxWait()))
	}
	return spans, found, downloading, err
}
