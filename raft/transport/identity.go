package transport

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"

	"millrace/internal/varint"
)

// ID is the random 16-byte id of a data directory or a process.
type ID [16]byte

// String returns the id in base64url.
func (id ID) String() string { return base64.RawURLEncoding.EncodeToString(id[:]) }

// IsZero reports whether id is unset.
func (id ID) IsZero() bool { return id == ID{} }

// Identity describes the node at one end of a connection.
type Identity struct {
	ClusterID   string // empty until the cluster is formed or its id is known
	NodeID      int32
	ReplicaID   uint64 // raft replica; 0 while a joining node has none
	DirectoryID ID     // id of the data directory
	Incarnation ID     // id of the process
	BrokerEpoch int64  // 0 before the registration
	// Members is the list of first nodes with which the node was bootstrapped, in a canonical form. Two nodes of a
	// cluster that is not formed yet must have the same list.
	Members string
	// Addr is the advertised address of the node's cluster port.
	Addr string
}

// NoNode is a Target's NodeID that accepts any node.
const NoNode int32 = -1

func (i Identity) String() string {
	return fmt.Sprintf("node %d (replica %d, directory %s)", i.NodeID, i.ReplicaID, i.DirectoryID)
}

const (
	maxHelloBytes = 16 << 10
	maxTextBytes  = 4 << 10
)

// ErrHello is wrapped by the decoder's errors.
var ErrHello = errors.New("transport: malformed handshake")

// coder encodes and decodes a handshake: varints and length-prefixed texts.
type coder struct{ varint.Reader }

func (c *coder) putUint(v uint64)   { c.B = binary.AppendUvarint(c.B, v) }
func (c *coder) putInt(v int64)     { c.B = binary.AppendVarint(c.B, v) }
func (c *coder) putBytes(v []byte)  { c.B = append(c.B, v...) }
func (c *coder) putString(v string) { c.putUint(uint64(len(v))); c.B = append(c.B, v...) }

func (c *coder) string() string { return c.String(maxTextBytes) }

func (c *coder) putIdentity(i Identity) {
	c.putString(i.ClusterID)
	c.putInt(int64(i.NodeID))
	c.putUint(i.ReplicaID)
	c.putBytes(i.DirectoryID[:])
	c.putBytes(i.Incarnation[:])
	c.putInt(i.BrokerEpoch)
	c.putString(i.Members)
	c.putString(i.Addr)
}

func (c *coder) identity() (i Identity) {
	i.ClusterID = c.string()
	i.NodeID = c.Int32()
	i.ReplicaID = c.Uint()
	c.Fill(i.DirectoryID[:])
	c.Fill(i.Incarnation[:])
	i.BrokerEpoch = c.Int()
	i.Members = c.string()
	i.Addr = c.string()
	return i
}

// hello is the first frame of a connection. A higher wire version may add fields at its end.
type hello struct {
	wireMin, wireMax uint16
	kind             Kind
	self             Identity
	wantNode         int32  // NoNode: any
	wantReplica      uint64 // 0: any
	nonce            [32]byte
	hasSecret        bool
}

// welcome answers a hello. Any code but RefusedNot ends the connection.
type welcome struct {
	code   RefusalCode
	detail string
	wire   uint16
	self   Identity
	nonce  [32]byte
	mac    [32]byte
}

func (h *hello) encode() []byte {
	var c coder
	c.putUint(uint64(h.wireMin))
	c.putUint(uint64(h.wireMax))
	c.putUint(uint64(h.kind))
	c.putIdentity(h.self)
	c.putInt(int64(h.wantNode))
	c.putUint(h.wantReplica)
	c.putBytes(h.nonce[:])
	if h.hasSecret {
		c.putUint(1)
	} else {
		c.putUint(0)
	}
	return c.B
}

func decodeHello(b []byte) (*hello, error) {
	c := coder{varint.Reader{B: b}}
	h := &hello{wireMin: c.Uint16(), wireMax: c.Uint16(), kind: Kind(c.Uint16()), self: c.identity()}
	h.wantNode = c.Int32()
	h.wantReplica = c.Uint()
	c.Fill(h.nonce[:])
	h.hasSecret = c.Uint() == 1
	// A later version may append fields, which this one ignores.
	if c.Bad || len(c.B) != 0 && h.wireMax <= WireMax {
		return nil, ErrHello
	}
	return h, nil
}

func (w *welcome) encode() []byte {
	var c coder
	c.putUint(uint64(w.code))
	c.putString(w.detail[:min(len(w.detail), maxTextBytes)])
	c.putUint(uint64(w.wire))
	c.putIdentity(w.self)
	c.putBytes(w.nonce[:])
	c.putBytes(w.mac[:])
	return c.B
}

func decodeWelcome(b []byte) (*welcome, error) {
	c := coder{varint.Reader{B: b}}
	w := &welcome{code: RefusalCode(c.Uint16()), detail: c.string(), wire: c.Uint16(), self: c.identity()}
	c.Fill(w.nonce[:])
	c.Fill(w.mac[:])
	if c.Bad || len(c.B) != 0 {
		return nil, ErrHello
	}
	return w, nil
}
