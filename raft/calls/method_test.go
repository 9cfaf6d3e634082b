package calls_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"testing"
	"time"

	"millrace/internal/testkit/must"
	"millrace/raft/calls"
	"millrace/raft/transport"
)

// node is a calls.Node. Without a port it is a standalone broker.
type node struct {
	id      int32
	port    *transport.Transport
	targets map[int32]transport.Target
}

func (n node) NodeID() int32              { return n.id }
func (n node) Port() *transport.Transport { return n.port }

func (n node) Target(id int32) (transport.Target, bool) {
	to, known := n.targets[id]
	return to, known
}

// start starts the nodes from 0 to count-1 on loopback. Node 0 has no replica.
func start(t *testing.T, count int32) (nodes []node) {
	targets := map[int32]transport.Target{}
	for id := range count {
		self := transport.Identity{ClusterID: "c", NodeID: id, ReplicaID: uint64(id), DirectoryID: transport.ID{1, byte(id)}}
		port := transport.New(transport.Options{
			Listener: must.Get(transport.Listen("127.0.0.1:0")), Self: func() transport.Identity { return self },
			HandshakeTimeout: time.Minute, SilenceTimeout: time.Minute,
		})
		port.Start()
		t.Cleanup(func() { must.OK(t, port.Close()) })
		targets[id] = transport.Target{Addr: port.Addr().String(), NodeID: id}
		nodes = append(nodes, node{id, port, targets})
	}
	return nodes
}

var greeting = calls.Method[string, string]{Entry: calls.Group}

func greet(_ context.Context, from transport.Identity, word string) (string, error) {
	return fmt.Sprint(word, " from ", from.NodeID), nil
}

func TestCallAllHasTheOutcomeOfEachNode(t *testing.T) {
	nodes := start(t, 4)
	m := greeting.Serve(nodes[1], greet)
	greeting.Serve(nodes[0], greet)
	greeting.Serve(nodes[2], func(context.Context, transport.Identity, string) (string, error) { return "half", errors.New("broken") })

	responses, failed := m.CallAll(t.Context(), nodes[1], []int32{0, 1, 2, 3, 4}, "hello")
	if !maps.Equal(responses, map[int32]string{0: "hello from 1", 1: "hello from 1"}) {
		t.Errorf("the responses are %v", responses)
	}
	refusal, _ := errors.AsType[*transport.CallError](failed[2])
	if len(failed) != 3 || refusal == nil || refusal.Text != "broken" ||
		!errors.Is(failed[3], transport.ErrNoMethod) || !errors.Is(failed[4], calls.ErrNoAddress) {
		t.Errorf("the errors are %v", failed)
	}
}

func TestStandaloneBrokerCallsItselfWithinTheTimeout(t *testing.T) {
	alone := node{id: 7}
	m := greeting.Serve(alone, func(ctx context.Context, _ transport.Identity, _ string) (string, error) {
		<-ctx.Done()
		return "", ctx.Err()
	})
	m.Timeout = time.Millisecond
	if _, err := m.Call(t.Context(), alone, 7, "hello"); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("the call ends with %v", err)
	}
}

func TestMembersOnlyRefusesANodeWithoutReplica(t *testing.T) {
	nodes, m := start(t, 3), greeting
	m.MembersOnly = true
	m.Serve(nodes[2], greet)
	must.Get(m.Call(t.Context(), nodes[1], 2, "hello"))
	if _, err := m.Call(t.Context(), nodes[0], 2, "hello"); err == nil || err.Error() != "the caller is no member of the cluster" {
		t.Errorf("the call ends with %v", err)
	}
}

func TestMalformedRequestIsRefused(t *testing.T) {
	nodes := start(t, 2)
	greeting.Serve(nodes[0], greet)
	_, err := nodes[1].port.Call(t.Context(), nodes[1].targets[0], greeting.Number, []byte("no gob"))
	if _, refused := errors.AsType[*transport.CallError](err); !refused {
		t.Errorf("the call ends with %v", err)
	}
}
