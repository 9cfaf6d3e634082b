package heal

import (
	"context"
	"errors"
	"fmt"
	"time"

	"millrace/broker/cluster/membership"
	"millrace/engine/dirs"
	"millrace/raft"
	"millrace/raft/transport"
)

// Timeouts of calls. The brief one is for those of a handover, which consumers wait for.
const (
	callTimeout  = 20 * time.Second
	briefTimeout = 3 * time.Second
)

var (
	errStarting  = errors.New("it is starting")
	errNoReplica = errors.New("its replica is offline or gone")
)

// Respond handles a request of a node. It blocks.
func (h *Healer) Respond(ctx context.Context, from int32, q Request) (Response, error) {
	switch q.Op {
	case opDamaged:
		h.shun(from, q.Keys)
		return Response{}, nil
	case opVerify:
		return h.startCommand(ctx, q)
	case opInspect:
		return Response{Damaged: h.inspect(ctx, q.Keys, q.Patience)}, nil
	case opBounds:
		return h.bounds(q)
	case opProgress:
		return Response{Progress: h.progress(q.ID)}, nil
	}
	p := h.partition(q.Key)
	if p == nil {
		return Response{}, errNoReplica
	}
	switch q.Op {
	case opRead:
		return h.serveBatches(p.Log(), q)
	case opServes:
		return Response{}, h.serves(p, q.Offsets)
	case opCleaned:
		below, err := dirs.Call(h.o.Dirs.DirOf(p.Log()), func() (int64, error) { return p.Log().CompactedBelow(), nil })
		return Response{Next: below}, err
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
	switch q.Op {
	case opServes, opDamaged:
		timeout = briefTimeout
	case opInspect:
		timeout = briefTimeout + max(q.Patience, 0)
	}
	if q.Op != opRead || node == h.o.NodeID { // readMethod has a timeout that allows for a slow link
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	if node == h.o.NodeID {
		return h.Respond(ctx, node, q)
	}
	r, err := h.o.Call(ctx, node, q)
	if errors.Is(err, transport.ErrNoMethod) {
		err = errStarting
	}
	return r, err
}

// Serve makes the Healer respond to the other nodes.
func (h *Healer) Serve(meta *raft.Node) {
	method.Serve(meta, func(ctx context.Context, from transport.Identity, q Request) (Response, error) {
		return h.Respond(ctx, from.NodeID, q)
	})
}

// OverPort returns Options.Call for the cluster port of a node.
func OverPort(meta *raft.Node) func(context.Context, int32, Request) (Response, error) {
	return func(ctx context.Context, node int32, q Request) (Response, error) {
		if meta.Port() == nil {
			return Response{}, membership.ErrAlone
		}
		if q.Op == opRead {
			return readMethod.Call(ctx, meta, node, q)
		}
		return method.Call(ctx, meta, node, q)
	}
}
