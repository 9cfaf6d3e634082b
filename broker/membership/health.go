package membership

import (
	"context"
	"errors"
	"slices"

	"millrace/engine/dirs"
	"millrace/raft/calls"
	"millrace/raft/transport"
)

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

// askHealth asks nodes concurrently, this one included. Nodes that do not respond are omitted.
func (c *clustered) askHealth(ctx context.Context, nodes []int32) map[int32]health {
	responses, _ := calls.Each(slices.Values(nodes), func(id int32) (health, error) {
		if id == c.o.NodeID {
			return c.health(), nil
		}
		h, err := healthMethod.Call(ctx, c.meta, id, calls.None{})
		if errors.Is(err, transport.ErrNoMethod) {
			err = nil
		}
		return h, err
	})
	return responses
}
