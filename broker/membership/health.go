package membership

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sync"
	"time"

	"millrace/engine/dirs"
	"millrace/raft"
	"millrace/raft/transport"
)

// MethodHealth of the cluster port asks a node for what only that node knows about its health. The answer is a health in
// JSON.
const MethodHealth = raft.FirstFreeMethod + 20

// healthTimeout limits the wait for the answers to MethodHealth.
const healthTimeout = time.Second

// health is the answer to MethodHealth. A node of a version without that method counts as healthy.
type health struct {
	DiskFull bool `json:"disk_full,omitempty"`
	// Retreated: a disk is full, or was so a short time ago. Other nodes hand no roles to this one.
	Retreated bool `json:"retreated,omitempty"`
	// Certificates and Authorizer are as in NodeStatus.
	Certificates []Certificate `json:"certificates,omitempty"`
	Authorizer   *bool         `json:"authorizer,omitempty"`
	// TokenSecret is the node's tokenSecretMark.
	TokenSecret *string `json:"token_secret,omitempty"`
	// Dirs is as in NodeStatus.
	Dirs []dirs.Status `json:"dirs,omitempty"`
	// Stalls is as in NodeStatus. MovesVotes means that the node's version moves the votes of dead nodes.
	Stalls     []DiskStall `json:"disk_stalls,omitempty"`
	MovesVotes bool        `json:"moves_votes,omitempty"`
	Faults
	MirrorProblems []string `json:"mirror_problems,omitempty"`
}

func (c *clustered) health() health {
	h := c.ownHealth()
	h.Retreated, h.MovesVotes = slices.ContainsFunc(c.dirs.List(), c.retreated), true
	return h
}

// ownHealth is the part of the health that a standalone broker has too.
func (n *node) ownHealth() health {
	_, authorizes := n.o.Config.Authorizer()
	r := n.o.Report()
	return health{
		DiskFull: slices.ContainsFunc(n.dirs.List(), (*dirs.Dir).Full), Certificates: r.Certificates, Authorizer: &authorizes,
		Dirs: n.directories(), Faults: r.Faults, MirrorProblems: r.MirrorProblems, TokenSecret: n.tokenSecretMark(), Stalls: n.diskStalls(),
	}
}

func (c *clustered) serveHealth() {
	c.meta.Port().Serve(MethodHealth, func(context.Context, transport.Identity, []byte) ([]byte, error) { return json.Marshal(c.health()) })
}

// askHealth asks nodes concurrently, this one included. Nodes that do not answer are omitted.
func (c *clustered) askHealth(ctx context.Context, nodes []int32) map[int32]health {
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	answers := map[int32]health{}
	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, id := range nodes {
		asking.Go(func() {
			if h, err := c.healthOf(ctx, id); err == nil {
				mu.Lock()
				defer mu.Unlock()
				answers[id] = h
			}
		})
	}
	asking.Wait()
	return answers
}

func (c *clustered) healthOf(ctx context.Context, id int32) (h health, err error) {
	if id == c.o.NodeID {
		return c.health(), nil
	}
	to, known := c.meta.Target(id)
	if !known {
		return h, ErrNoAddress
	}
	answer, err := c.meta.Port().Call(ctx, to, MethodHealth, nil)
	if errors.Is(err, transport.ErrNoMethod) {
		return h, nil
	}
	if err != nil {
		return h, err
	}
	err = json.Unmarshal(answer, &h)
	return h, err
}
