package group

import (
	"bytes"
	"slices"
	"time"

	"millrace/broker/coordinator/group/record"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// member is one member of a classic group.
type member struct {
	id         string
	instanceID *string // set for static members (KIP-345)
	client     Client
	arrival    uint64 // position in the order in which the members joined

	rebalanceTimeoutMs int32
	sessionTimeoutMs   int32
	protocols          []record.Protocol // in order of preference
	assignment         []byte
	bytes              int // what the member counts in group.bytes

	join *waiting // JoinGroup that waits for the next generation; nil if there is none
	sync *waiting // SyncGroup that waits for the leader's assignment; nil if there is none

	// epoch is the member's epoch in the group of KIP-848 that became this group. It is valid until the next generation;
	// 0 if there is none.
	epoch int32

	// fresh is set while the member was never part of a generation. session then limits the wait in JoinGroup.
	fresh   bool
	session *timer
}

// waiting is a request that is answered later.
type waiting struct {
	token   any
	version int16
}

func (m *member) static() bool { return m.instanceID != nil }

// alive reports whether an expired session must be ignored, because the member waits for an answer.
func (m *member) alive() bool {
	return !m.fresh && (m.join != nil || m.sync != nil)
}

func (m *member) sessionTimeout() time.Duration { return millis(m.sessionTimeoutMs) }

// metadata returns the member's metadata for a protocol, false if it does not support the protocol.
func (m *member) metadata(name string) ([]byte, bool) {
	for i := range m.protocols {
		if m.protocols[i].Name == name {
			return m.protocols[i].Metadata, true
		}
	}
	return nil, false
}

// offers reports whether a join has the same protocols and metadata as the last one.
func (m *member) offers(protocols []record.Protocol) bool {
	return slices.EqualFunc(m.protocols, protocols, func(a, b record.Protocol) bool {
		return a.Name == b.Name && bytes.Equal(a.Metadata, b.Metadata)
	})
}

// protocolsMax is the number of protocols in a JoinGroup. Clients send one for each assignor, a few at most.
const protocolsMax = 100

// protocolsOf copies the protocols of a request. As in Kafka, a repeated name counts once.
func protocolsOf(req *kmsg.JoinGroupRequest) []record.Protocol {
	protocols := make([]record.Protocol, 0, len(req.Protocols))
	for i := range req.Protocols {
		p := &req.Protocols[i]
		if slices.ContainsFunc(protocols, func(q record.Protocol) bool { return q.Name == p.Name }) {
			continue
		}
		protocols = append(protocols, record.Protocol{Name: p.Name, Metadata: bytes.Clone(p.Metadata)})
	}
	return protocols
}

func millis(n int32) time.Duration { return time.Duration(n) * time.Millisecond }
