package broker

import (
	"errors"
	"slices"

	"millrace/broker/errcode"
	"millrace/broker/replica/referral"
	"millrace/broker/wire"
	"millrace/raft"
)

// client returns the sender of the connection's requests.
func (s *session) client() referral.Client {
	return referral.Client{Connection: &s.referrals, Host: s.host, Software: s.software}
}

// topicIn finds a topic by its id, or by its name if the id is zero.
func topicIn(img *raft.Image, name string, id [16]byte) *raft.Topic {
	if id != ([16]byte{}) {
		return img.TopicByID(id)
	}
	return img.Topic(name)
}

var errOldMetadata = errors.New("this broker is fenced and has old metadata: the client must ask another one")

// disconnects reports whether an error for a partition must close the connection, so that the client asks another broker
// for metadata.
func (b *Broker) disconnects(code int16, name string, id [16]byte, index int32) bool {
	switch code {
	case errcode.NotLeaderOrFollower, errcode.UnknownLeaderEpoch, errcode.UnknownTopicOrPartition, errcode.UnknownTopicID:
		img := b.meta.Image()
		return b.view.Referrals().Disconnects(img, topicIn(img, name, id), index)
	default:
		return false
	}
}

// disconnects is Broker.disconnects for all results of a request.
func (p *produceRequest) disconnects() bool {
	if !p.b.view.Referrals().Active() {
		return false
	}
	results := p.results
	for _, t := range slices.Backward(p.topics) {
		if slices.ContainsFunc(results[t.first:], func(r wire.ProduceResult) bool { return p.b.disconnects(r.ErrorCode, t.name, t.id, r.Partition) }) {
			return true
		}
		results = results[:t.first]
	}
	return false
}
