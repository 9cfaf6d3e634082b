package fetch

import (
	"millrace/broker/protocol/errcode"
	"millrace/broker/replica/referral"
)

// sendOn refuses the partitions in which the consumer of a broker that is cut off would wait for records in vain. It reports
// whether the response must be sent now.
func (r *fetchRequest) sendOn() (now bool) {
	if !r.env.CutOff() {
		return false
	}
	for i := range r.parts {
		p := &r.parts[i]
		if r.conn.Disconnect(p.out.ErrorCode, p.Place) {
			return true
		}
		if !p.atEnd(r.terms.isolation) {
			continue
		}
		switch r.conn.AtEnd(p.Place, p.offset) {
		case referral.Wait:
		case referral.AnswerNow:
			now = true
		case referral.SendOn:
			p.out.ErrorCode, p.out.PreferredReplica, now = errcode.NotLeaderOrFollower, r.sendBack(p), true
		}
	}
	return now
}

// atEnd reports whether the consumer has all that it may read here, or has read further on another broker.
func (p *visit) atEnd(isolation int8) bool {
	end := p.readableEnd(isolation)
	return p.out.ErrorCode == errcode.OffsetNotAvailable || p.out.ErrorCode == errcode.None && p.out.PreferredReplica < 0 && end >= 0 && p.offset >= end
}

// sendBack returns the leader for a consumer that reads from this follower and should stop doing so. It returns -1 for other
// clients. A client that sends the current epoch to a follower was redirected there by rack-aware reads. Its metadata is
// not old, so refreshing it would not help, and some clients would try the same follower for half an hour.
func (r *fetchRequest) sendBack(p *visit) int32 {
	leader, epoch, _ := r.env.Leader(p.Place, r.client.Listener, nil)
	if leader == r.handler.o.NodeID || epoch != p.leaderEpoch {
		return -1
	}
	return leader
}
