package transport

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
)

// RefusalCode is the reason why a handshake failed. The numbers are on the wire.
type RefusalCode uint16

// The reasons.
const (
	RefusedNot       RefusalCode = 0
	RefusedVersion   RefusalCode = 1  // no wire version in common
	RefusedCluster   RefusalCode = 2  // another cluster id
	RefusedNode      RefusalCode = 3  // another node answers than the one that was asked for
	RefusedDirectory RefusalCode = 4  // a known replica has another data directory: the old one was wiped
	RefusedRemoved   RefusalCode = 5  // the replica was removed from the cluster
	RefusedMembers   RefusalCode = 6  // the two nodes were bootstrapped with different lists of first members
	RefusedSecret    RefusalCode = 7  // the cluster secrets differ, or one side has none
	RefusedKind      RefusalCode = 8  // no handler is registered for this kind of stream
	RefusedUnknown   RefusalCode = 9  // the replica is no member of this cluster
	RefusedBusy      RefusalCode = 10 // too many connections
	RefusedSelf      RefusalCode = 11 // a node called itself, or two nodes have the same id
	RefusedClosing   RefusalCode = 12
)

var refusalNames = [...]string{
	"not refused", "no wire version in common", "another cluster", "another node responds at this address",
	"a known replica with another data directory", "the replica was removed from the cluster",
	"the lists of bootstrap members differ", "the cluster secrets differ", "starting or ending, this kind of stream is not served",
	"not a member of this cluster", "too many connections", "a node called itself", "shutting down",
}

func (c RefusalCode) String() string {
	if int(c) < len(refusalNames) {
		return refusalNames[c]
	}
	return fmt.Sprintf("refusal %d", uint16(c))
}

// Refusal is the error of a handshake that one side refused.
type Refusal struct {
	Code   RefusalCode
	Detail string
	// ByPeer: the peer refused this node.
	ByPeer bool
}

// Refuse returns a refusal, for Options.Admit.
func Refuse(code RefusalCode, format string, args ...any) *Refusal {
	return &Refusal{Code: code, Detail: fmt.Sprintf(format, args...)}
}

// refuseOlder returns the refusal of a peer that lacks WireMin. That peer logs the text too.
func refuseOlder(peer Identity) *Refusal {
	return Refuse(RefusedVersion, "node %d runs a release before %s, and the newer node cannot run beside it; "+
		"upgrade the cluster release by release, or with the whole cluster stopped", peer.NodeID, oldestRelease)
}

// explainVersion returns the error for a welcome with RefusedVersion. A peer checks the version first, so it may be a stranger at a
// reused address, whose release does not matter.
func explainVersion(w *welcome, to Target, self Identity) *Refusal {
	if to.NodeID != NoNode && w.self.NodeID != to.NodeID {
		return Refuse(RefusedNode, "%s answered", w.self)
	}
	if r := sameCluster(w.self, self); r != nil {
		return r
	}
	if w.wire < WireMin {
		w.detail = refuseOlder(w.self).Detail
	}
	return &Refusal{Code: RefusedVersion, Detail: w.detail, ByPeer: true}
}

// WrongRelease reports whether a handshake failed because the releases of two nodes are too far apart.
func WrongRelease(err error) bool {
	refused, ok := errors.AsType[*Refusal](err)
	return ok && refused.Code == RefusedVersion
}

// NotReady reports whether a node refused a connection because it is starting or ending. It can be reached, and a
// later attempt may succeed.
func NotReady(err error) bool {
	refused, ok := errors.AsType[*Refusal](err)
	return ok && refused.Code == RefusedKind
}

// Rejected reports whether a handshake failed because one end does not accept the other, as opposed to a node that is down,
// starting or busy. An operator must change a certificate or a setting then.
func Rejected(err error) bool {
	if r, ok := errors.AsType[*Refusal](err); ok {
		return r.Code != RefusedKind && r.Code != RefusedBusy && r.Code != RefusedClosing
	}
	_, unknown := errors.AsType[x509.UnknownAuthorityError](err)
	_, invalid := errors.AsType[x509.CertificateInvalidError](err)
	_, plain := errors.AsType[tls.RecordHeaderError](err)
	return unknown || invalid || plain || isAlert(err) || errors.Is(err, ErrExpired)
}

func (r *Refusal) Error() string {
	who := "refused"
	if r.ByPeer {
		who = "refused by the peer"
	}
	if r.Detail == "" {
		return fmt.Sprintf("transport: %s: %s", who, r.Code)
	}
	return fmt.Sprintf("transport: %s: %s: %s", who, r.Code, r.Detail)
}
