package heal

import (
	"bytes"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"time"

	"millrace/broker/membership"
	"millrace/engine/dirs"
	"millrace/raft"
	"millrace/raft/transport"
)

// method of the cluster port carries a Request and its Response in gob, which matches fields by name.
const method = raft.FirstFreeMethod + 110

// Timeouts of calls. The brief one is for those of a handover, which consumers wait for.
const (
	callTimeout  = 20 * time.Second
	briefTimeout = 3 * time.Second
)

// The values of Request.Op.
const (
	opRead     = "read"     // returns intact batches of [From, To), without their first Skip bytes
	opServes   = "serves"   // fails if the replica has a finding, or cannot read one of Offsets
	opVouch    = "vouch"    // makes the leader of Epoch verify one step of [From, To)
	opDismiss  = "dismiss"  // makes the leader of Epoch remove the caller from the ISR and the ELR
	opDamaged  = "damaged"  // tells the controller that the caller's replicas of Keys should not get their lead back
	opVerify   = "verify"   // starts the check ID
	opProgress = "progress" // returns the state of the check ID
)

// Request is a call to the Healer of another node.
type Request struct {
	Op       string
	Key      dirs.Key
	From, To int64
	Skip     int
	Epoch    int32
	Offsets  []int64
	Keys     []dirs.Key
	ID       string
	Verify   membership.VerifyRequest
}

// Response is the result of a Request.
type Response struct {
	Batches []byte
	// More means that the batches go on, or that the dismissal is not complete.
	More bool
	// The leader's log is whole below Next, and ends at End. Holes are where it has lost records.
	Next, End int64
	Holes     []Hole
	Progress  membership.NodeVerification
}

// Hole is the offsets [From, To).
type Hole struct{ From, To int64 }

var errOlderVersion = errors.New("it is starting, or runs an older version and must be upgraded first")

// Respond handles a request of a node. It blocks.
func (h *Healer) Respond(ctx context.Context, from int32, q Request) (Response, error) {
	switch q.Op {
	case opDamaged:
		h.shun(from, q.Keys)
		return Response{}, nil
	case opVerify:
		return h.startCommand(ctx, q)
	case opProgress:
		return Response{Progress: h.progress(q.ID)}, nil
	}
	p := h.partition(q.Key)
	if p == nil {
		return Response{}, errors.New("its replica is offline or gone")
	}
	switch q.Op {
	case opRead:
		return h.serveBatches(p.Log(), q)
	case opServes:
		return Response{}, h.serves(p, q.Offsets)
	case opVouch:
		return h.vouch(p, q)
	case opDismiss:
		return h.dismiss(p, q.Epoch, from)
	}
	return Response{}, fmt.Errorf("it does not know the request %q", q.Op)
}

// call sends a request to a node, which may be this one.
func (h *Healer) call(ctx context.Context, node int32, q Request) (Response, error) {
	timeout := callTimeout
	if q.Op == opServes || q.Op == opDamaged {
		timeout = briefTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if node == h.o.NodeID {
		return h.Respond(ctx, node, q)
	}
	r, err := h.o.Call(ctx, node, q)
	if errors.Is(err, transport.ErrNoMethod) {
		err = errOlderVersion
	}
	return r, err
}

// Serve makes the Healer respond on a cluster port, which is nil on a standalone broker.
func (h *Healer) Serve(port *transport.Transport) {
	if port == nil {
		return
	}
	port.Serve(method, func(ctx context.Context, peer transport.Identity, body []byte) ([]byte, error) {
		if peer.ReplicaID == 0 {
			return nil, errors.New("the caller is no member of the cluster")
		}
		q, err := decode[Request](body)
		if err != nil {
			return nil, err
		}
		r, err := h.Respond(ctx, peer.NodeID, q)
		if err != nil {
			return nil, err
		}
		return encode(r)
	})
}

// OverPort returns Options.Call for the cluster port of a node.
func OverPort(meta *raft.Node) func(context.Context, int32, Request) (Response, error) {
	return func(ctx context.Context, node int32, q Request) (Response, error) {
		if meta.Port() == nil {
			return Response{}, membership.ErrAlone
		}
		to, known := meta.Target(node)
		if !known {
			return Response{}, membership.ErrNoAddress
		}
		body, err := encode(q)
		if err == nil {
			body, err = meta.Port().Call(ctx, to, method, body)
		}
		if err != nil {
			return Response{}, err
		}
		return decode[Response](body)
	}
}

func encode(v any) ([]byte, error) {
	var b bytes.Buffer
	err := gob.NewEncoder(&b).Encode(v)
	return b.Bytes(), err
}

func decode[T any](body []byte) (v T, err error) {
	err = gob.NewDecoder(bytes.NewReader(body)).Decode(&v)
	return v, err
}
