package cluster

import (
	"cmp"
	"context"
	"errors"
	"io"
	"time"

	"github.com/spf13/cobra"

	"millrace/broker/cluster/membership"
	"millrace/raft/controller/plan"
	"millrace/tools/millrace/admin"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/meter"
)

// StuckAfter is how many checks may have the same result before a hint is printed.
const StuckAfter = 30

// progress is the result of one check of an operation.
type progress struct {
	text string // state of the operation; printed when it changes
	note string // explains the state; printed once
	done bool
	// copies says that the operation copies replicas, so that its bytes are shown.
	copies bool
}

// wait checks the cluster until look reports that the operation is done, and shows its state and the bytes that it copies.
// Requests that fail are repeated for as long as the timeout, because nodes restart and controllers change. hint is
// printed if nothing changes for a while.
func (c *clusterClient) wait(ctx context.Context, w io.Writer, hint string, look func(membership.ClusterStatus) (progress, error)) error {
	return c.poll(ctx, w, hint, c.status, look)
}

// waitForMoves is wait for an operation that the state of the moves shows. It also works on a standalone broker.
func (c *clusterClient) waitForMoves(cmd *cobra.Command, look func(*plan.State) (progress, error)) error {
	get := func(ctx context.Context) (membership.ClusterStatus, error) {
		s, err := c.moveState(ctx)
		return membership.ClusterStatus{Balance: s, Partitions: membership.PartitionSummary{BytesToCopy: new(bytesLeft(s))}}, err
	}
	hint := "nothing has moved for a while: see millrace cluster moves"
	return c.poll(cmd.Context(), cmd.ErrOrStderr(), hint, get, func(s membership.ClusterStatus) (progress, error) { return look(s.Balance) })
}

func (c *clusterClient) poll(ctx context.Context, w io.Writer, hint string, get func(context.Context) (membership.ClusterStatus, error),
	look func(membership.ClusterStatus) (progress, error),
) error {
	last, noted, same, answered := "", "", 0, time.Now()
	m := meter.New(w, 0)
	defer m.Close()
	tick := time.NewTicker(max(time.Duration(c.interval), time.Millisecond))
	defer tick.Stop()
	for {
		s, err := get(ctx)
		switch {
		case ctx.Err() != nil:
			return cli.Interrupted(ctx)
		case err != nil && (isFinal(err) || time.Since(answered) > time.Duration(c.timeout)):
			return err
		case err == nil:
			answered = time.Now()
			p, err := look(s)
			if err != nil {
				return err
			}
			if p.note != "" && p.note != noted {
				noted = p.note
				m.Printf("%s", noted)
			}
			before := m.Remaining()
			switch bytes := s.Partitions.BytesToCopy; {
			case p.copies && bytes != nil:
				m.UpdateRemaining(p.text, *bytes)
			case p.done:
				m.UpdateRemaining(cmp.Or(p.text, last), 0)
			default: // the last known bytes stay
				m.UpdateRemaining(p.text, before)
			}
			if p.text != last || m.Remaining() < before {
				last, same = p.text, 0
			}
			if p.done {
				return nil
			}
			if same++; same == StuckAfter {
				m.Printf("%s", hint)
			}
		}
		select {
		case <-ctx.Done():
			return cli.Interrupted(ctx)
		case <-tick.C:
		}
	}
}

// isFinal reports whether repeating a request is useless: it is invalid, or the node belongs to no cluster.
func isFinal(err error) bool {
	var r *admin.Refusal
	return cli.IsUsage(err) || errors.As(err, &r) && r.Code >= 400 && r.Code < 500 && r.Code != 409
}
