package fetch

import (
	"time"

	"millrace/broker/monitor/clients"
	"millrace/broker/protocol/errcode"
	"millrace/broker/protocol/wire"
	"millrace/engine"
)

// respondBare sends a response without partitions.
func (r *fetchRequest) respondBare(code int16, throttle time.Duration) {
	if code != errcode.None {
		r.meter.Failed(code)
	}
	resp := r.conn.NewResponse()
	b := wire.AppendResponseHeader(resp.Buffer(), r.corr, wire.FetchFlexible(r.terms.version))
	b = wire.AppendFetchStart(b, r.terms.version, int32(throttle.Milliseconds()), code, r.sid, 0)
	resp.Commit(wire.AppendNoTags(b, wire.FetchFlexible(r.terms.version)))
	r.end(resp, false)
}

// respond sends the response. Each partition has a header, its spans and a tail.
func (r *fetchRequest) respond() {
	topics, bytes := 0, 0
	var last *entry
	for i := range r.parts {
		p := &r.parts[i]
		if p.skip = !r.full && !p.changed(); p.skip {
			continue
		}
		if last == nil || !last.sameTopic(&p.Place) {
			topics++
			bytes += len(p.Topic)
		}
		last = p.entry
		bytes += PartitionBytes + p.out.RecordBytes
	}
	if r.payer != nil {
		if wait := r.payer.FetchedWithin(bytes, r.client.Turn, throttleMax, r.handler.o.Clock.Elapsed()); wait > 0 {
			r.throttle(wait)
			return
		}
	}
	resp := r.conn.NewResponse()
	flexible := wire.FetchFlexible(r.terms.version)
	b := wire.AppendResponseHeader(resp.Buffer(), r.corr, flexible)
	b = wire.AppendFetchStart(b, r.terms.version, 0, 0, r.sid, topics)
	last = nil
	var leaders []wire.NodeEndpoint
	for i := range r.parts {
		p := &r.parts[i]
		if p.skip {
			continue
		}
		if p.out.ErrorCode == errcode.NotLeaderOrFollower || p.out.ErrorCode == errcode.FencedLeaderEpoch {
			p.out.LeaderID, p.out.LeaderEpoch, leaders = r.env.Leader(p.Place, r.client.Listener, leaders)
		}
		if last == nil || !last.sameTopic(&p.Place) {
			if last != nil {
				b = wire.AppendNoTags(b, flexible)
			}
			b = wire.AppendFetchTopic(b, r.terms.version, p.Topic, p.TopicID, r.groupSize(i))
		}
		last = p.entry
		p.sent()
		r.count(p)
		b = wire.AppendFetchResult(b, r.terms.version, r.terms.isolation, &p.out)
		if spans := r.spansOf(p); len(spans) > 0 {
			resp.Commit(b)
			r.sendSpans(resp, spans)
			b = resp.Buffer()
		}
		if p.cold != nil {
			p.cold.spans = nil // the response has taken over their owners
		}
		b = wire.AppendFetchResultEnd(b, r.terms.version, &p.out)
	}
	if last != nil {
		b = wire.AppendNoTags(b, flexible)
	}
	resp.Commit(wire.AppendFetchEnd(b, r.terms.version, leaders))
	clear(r.spans) // the response has taken over their owners
	r.spans = r.spans[:0]
	r.noteLeftOut()
	r.client.keptUp = !r.more && !r.disks.waits
	r.end(resp, true)
}

// count counts a partition of the response. Nothing counts earlier, because a request may read its records many times.
func (r *fetchRequest) count(p *visit) {
	if p.out.ErrorCode != errcode.None {
		r.meter.Failed(p.out.ErrorCode)
	}
	if p.out.RecordBytes > 0 {
		p.found.CountSent(p.part)
		r.meter.Consumed(p.part.Topic, p.out.RecordBytes, p.found.Cold())
		if p.found.Held > 0 {
			r.meter.Delayed(clients.HeldBack, p.found.Held)
		}
	}
}

// groupSize returns how many partitions of the response, from r.parts[i] on, are in the same topic.
func (r *fetchRequest) groupSize(i int) int {
	n := 0
	for j := i; j < len(r.parts); j++ {
		q := &r.parts[j]
		if q.skip {
			continue
		}
		if !r.parts[i].sameTopic(&q.Place) {
			break
		}
		n++
	}
	return n
}

// sendSpans appends the spans to the response, which takes over their owners.
func (r *fetchRequest) sendSpans(resp Response, spans []engine.Span) {
	for i := range spans {
		s := &spans[i]
		switch {
		case s.Budgeted:
			resp.AppendBudgeted(s.Mem, s.Owner)
		case s.Mem != nil:
			resp.AppendMem(s.Mem, s.Owner)
		default:
			resp.AppendFile(s.FD, s.Pos, s.Len, s.Owner)
		}
	}
}

// PartitionBytes is the approximate size of a partition in a response to Fetch, without its records.
const PartitionBytes = 48

// throttleMax limits the throttle time in one response; a longer one is given in several. So no request times out behind it, and
// a client that waits by itself soon notices a new quota.
const throttleMax = 5 * time.Second

// throttle responds without records. The client sends the same request again after the throttle time.
func (r *fetchRequest) throttle(wait time.Duration) {
	r.release()
	if r.session != nil && r.full {
		// The client does not begin a session when the first response lacks partitions.
		r.handler.sessions.remove(r.sid)
		r.sid = 0
	}
	for i := range r.parts {
		p := &r.parts[i]
		p.out.RecordBytes, p.keepsTurn = 0, p.keepsTurn || p.out.RecordBytes > 0
	}
	r.pause = max(r.pause, wait)
	r.respondBare(errcode.None, wait)
}

// changed reports whether an incremental response must have this partition.
func (p *visit) changed() bool {
	return p.out.RecordBytes > 0 || p.out.ErrorCode != 0 || p.out.PreferredReplica >= 0 || p.out.HighWatermark != p.sentHW || p.out.LogStartOffset != p.sentLogStart
}

// sent records the offsets that the response has. After an error, changed remains true until a response without one.
func (p *visit) sent() {
	p.sentHW, p.sentLogStart = p.out.HighWatermark, p.out.LogStartOffset
	if p.out.ErrorCode != 0 {
		p.sentHW = -1
	}
}
