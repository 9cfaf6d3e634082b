package calls

import (
	"context"
	"errors"
	"iter"
	"slices"
	"sync"
	"time"

	"millrace/raft/transport"
)

// ErrNoAddress is the error of a call to a node whose cluster port is not known.
var ErrNoAddress = errors.New("no address of its cluster port is known")

// Node is the node that serves or makes a call. *raft.Node implements it.
type Node interface {
	NodeID() int32
	// Port returns nil on a standalone broker, which knows no Target either.
	Port() *transport.Transport
	Target(node int32) (transport.Target, bool)
}

// Handler responds to a request. Its error reaches another node as a *transport.CallError. If a node calls itself, from has only the NodeID.
type Handler[Q, A any] func(ctx context.Context, from transport.Identity, request Q) (A, error)

// Method is a call of the table, with the Go types of its request and its response.
type Method[Q, A any] struct {
	Entry
	// Timeout limits the wait for one response, unless it is 0.
	Timeout time.Duration
	// Large is for a response that a slow link may need long for. It does not delay other calls, and Timeout, which must be
	// set, does not count the time in which it is arriving.
	Large bool
	// MembersOnly refuses a peer that has no replica of the metadata, before its request is decoded.
	MembersOnly bool

	local Handler[Q, A]
}

// Serve makes respond handle the requests of other nodes. It returns a Method by which the node also calls itself, without the
// port and without encoding. That works on a standalone broker too.
func (m Method[Q, A]) Serve(self Node, respond Handler[Q, A]) Method[Q, A] {
	m.local = respond
	if port := self.Port(); port != nil {
		port.Serve(m.Number, m.handle)
	}
	return m
}

func (m Method[Q, A]) handle(ctx context.Context, from transport.Identity, body []byte) ([]byte, error) {
	if m.MembersOnly && from.ReplicaID == 0 {
		return nil, errors.New("the caller is no member of the cluster")
	}
	request, err := Decode[Q](m.Request, body)
	if err != nil {
		return nil, err
	}
	response, err := m.local(ctx, from, request)
	if err != nil {
		return nil, err
	}
	return m.Response.Encode(response)
}

// Call sends a request to a node and waits for the response. The error is transport.ErrNoMethod if the node does not serve the
// call, because it is starting or the call is newer than its release.
func (m Method[Q, A]) Call(ctx context.Context, self Node, node int32, request Q) (none A, _ error) {
	if m.local != nil && node == self.NodeID() {
		ctx, cancel := m.limit(ctx)
		defer cancel()
		return m.local(ctx, transport.Identity{NodeID: node}, request)
	}
	to, known := self.Target(node)
	if !known {
		return none, ErrNoAddress
	}
	return m.CallAt(ctx, self.Port(), to, request)
}

// CallAt is Call for a peer that is known by its address or its replica. It always uses the port.
func (m Method[Q, A]) CallAt(ctx context.Context, port *transport.Transport, to transport.Target, request Q) (none A, _ error) {
	body, err := m.Request.Encode(request)
	switch {
	case err != nil:
	case m.Large:
		body, err = port.CallLarge(ctx, to, m.Number, body, m.Timeout)
	default:
		ctx, cancel := m.limit(ctx)
		defer cancel()
		body, err = port.Call(ctx, to, m.Number, body)
	}
	if err != nil {
		return none, err
	}
	return Decode[A](m.Response, body)
}

func (m Method[Q, A]) limit(ctx context.Context) (context.Context, context.CancelFunc) {
	if m.Timeout == 0 {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, m.Timeout)
}

// CallAll sends one request to several nodes concurrently. Each node is in one of the two results.
func (m Method[Q, A]) CallAll(ctx context.Context, self Node, nodes []int32, request Q) (responses map[int32]A, failed map[int32]error) {
	return Each(slices.Values(nodes), func(node int32) (A, error) { return m.Call(ctx, self, node, request) })
}

// Each is CallAll for requests that differ between the nodes, or that take several calls. It runs ask concurrently.
func Each[A any](nodes iter.Seq[int32], ask func(node int32) (A, error)) (responses map[int32]A, failed map[int32]error) {
	responses, failed = map[int32]A{}, map[int32]error{}
	var mu sync.Mutex // guards responses and failed
	var asking sync.WaitGroup
	for node := range nodes {
		asking.Go(func() {
			response, err := ask(node)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				failed[node] = err
			} else {
				responses[node] = response
			}
		})
	}
	asking.Wait()
	return responses, failed
}
