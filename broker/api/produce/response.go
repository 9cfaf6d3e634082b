package produce

import (
	"errors"
	"slices"

	"millrace/broker/protocol/errcode"
	"millrace/broker/protocol/wire"
)

// finish answers the request and returns it to the pool. It must run on the connection's loop.
func (p *produceRequest) finish() {
	switch {
	case p.broken:
		p.conn.Reply(p.ticket, nil)
	case p.acks == 0:
		p.conn.Reply(p.ticket, nil)
		if p.failed {
			// The producer expects no answer, so this is the only signal.
			p.client.abandon(errAcksZero)
		}
	default:
		if p.payer.Timed() {
			late := p.payer.Overtime(p.h.clock.Elapsed())
			p.conn.Throttle(late)
			p.throttle = max(p.throttle, late)
		}
		resp := p.conn.NewResponse()
		resp.Commit(p.encode(resp.Buffer()))
		if p.conn.Reply(p.ticket, resp); p.h.env.CutOff() {
			p.disconnect()
		}
	}
	if p.trace != nil {
		p.endTrace()
	}
	p.book()
	if p.charged {
		p.repayCredit()
	}
	p.client.sharing.flow.Answered(p.bytes)
	p.conn.End()
	p.h, p.client, p.conn, p.payer, p.meter = nil, nil, nil, nil, nil
	for i := range p.topics {
		p.topics[i] = produceTopic{}
	}
	p.part, p.reader = wire.ProducePartition{}, wire.ProduceReader{}
	if cap(p.results) <= 4096 { // do not pool the memory of a rare, very large request
		producePool.Put(p)
	}
}

var errAcksZero = errors.New("a batch sent with acks=0 could not be appended")

func (p *produceRequest) encode(b []byte) []byte {
	flexible := wire.ProduceFlexible(p.version)
	b = wire.AppendResponseHeader(b, p.corr, flexible)
	b = wire.AppendCount(b, flexible, len(p.topics))
	var leaders []wire.NodeEndpoint
	for i := range p.topics {
		t := &p.topics[i]
		end := len(p.results)
		if i+1 < len(p.topics) {
			end = p.topics[i+1].first
		}
		b = wire.AppendProduceTopic(b, p.version, t.name, t.id, end-t.first)
		for j := t.first; j < end; j++ {
			r := &p.results[j]
			if r.ErrorCode != errcode.None {
				r.BaseOffset = -1
			}
			if r.ErrorCode == errcode.NotLeaderOrFollower {
				r.LeaderID, r.LeaderEpoch, leaders = p.conn.Leader(t.name, t.id, r.Partition, leaders)
			}
			b = wire.AppendProduceResult(b, p.version, r)
		}
		b = wire.AppendNoTags(b, flexible)
	}
	return wire.AppendProduceEnd(b, p.version, int32(p.throttle.Milliseconds()), leaders)
}

// disconnect closes the connection of a broker that is cut off, if one of the results calls for that.
func (p *produceRequest) disconnect() {
	results := p.results
	for _, t := range slices.Backward(p.topics) {
		if slices.ContainsFunc(results[t.first:], func(r wire.ProduceResult) bool { return p.conn.Disconnect(r.ErrorCode, t.name, t.id, r.Partition) }) {
			return
		}
		results = results[:t.first]
	}
}

// endTrace passes the results of a finished request to its trace.
func (p *produceRequest) endTrace() {
	at := -1
	for i := range p.results {
		for at+1 < len(p.topics) && p.topics[at+1].first <= i {
			at++
		}
		t, r := &p.topics[at], &p.results[i]
		p.trace.Result(i, t.name, t.parts, r.Partition, r.ErrorCode)
	}
	p.trace.End()
	p.trace = nil
}
